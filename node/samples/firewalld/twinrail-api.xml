<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Twinrail API</short>
  <description>The API and the metrics of a director.</description>
  <port protocol="tcp" port="7400"/>
</service>
