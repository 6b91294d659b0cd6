<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Twinrail server</short>
  <description>The ports that a server needs on both rails.</description>
  <port protocol="udp" port="7403"/>
  <port protocol="udp" port="7405"/>
  <!-- IGMP keeps the multicast beacons flowing through snooping switches. ESP is for protect = "frames". -->
  <protocol value="2"/>
  <protocol value="50"/>
</service>
