# Tests of alerts.yml: `promtool test rules alerts-test.yml`. Each scenario has its own `cluster` label.
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - interval: 30s
    input_series:
      # A healthy cluster, with occasional elections and drops.
      - { series: 'up{job="twinrail", cluster="well", instance="d1"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="well", instance="d2"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="well", instance="d3"}', values: 1x80 }
      - { series: 'twinrail_lease_seconds{cluster="well", instance="d1"}', values: 1.3x80 }
      - { series: 'twinrail_lease_seconds{cluster="well", instance="d2"}', values: 1.3x80 }
      - { series: 'twinrail_lease_seconds{cluster="well", instance="d3"}', values: 1.3x80 }
      - { series: 'twinrail_losses_tolerated{cluster="well", instance="d1"}', values: 0x2 1x78 }
      - { series: 'twinrail_disk_used_ratio{cluster="well", instance="d1"}', values: 0.89x80 }
      - { series: 'twinrail_applied_revision{cluster="well", instance="d1"}', values: 0+9x80 }
      - { series: 'twinrail_applied_revision{cluster="well", instance="d2"}', values: 0+9x80 }
      - { series: 'twinrail_term{cluster="well", instance="d1"}', values: 1x30 2x50 }
      - { series: 'twinrail_path_up{cluster="well", instance="d1", peer="servers/s1", rail="A"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="well", instance="d1", peer="servers/s1", rail="B"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="well", instance="d1", peer="directors/d2", rail="A"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="well", instance="d1", peer="directors/d2", rail="B"}', values: 1x80 }
      - { series: 'twinrail_vhba_admitted{cluster="well", instance="d1", adapter="7"}', values: 1x80 }
      - { series: 'twinrail_frames_dropped_total{cluster="well", instance="d1", cause="unknown_unicast"}', values: 0+5x80 }
      # A failover and a restart are over within a minute, so no alert fires.
      - { series: 'up{job="twinrail", cluster="restart", instance="d1"}', values: 1x20 0x2 1x58 }
      - { series: 'up{job="twinrail", cluster="restart", instance="d2"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="restart", instance="d3"}', values: 1x80 }
      - { series: 'twinrail_lease_seconds{cluster="restart", instance="d1"}', values: 1.3x20 0x2 1.3x58 }
      - { series: 'twinrail_lease_seconds{cluster="restart", instance="d2"}', values: 1.3x80 }
      - { series: 'twinrail_path_up{cluster="restart", instance="d1", peer="servers/s1", rail="A"}', values: 1x20 0x2 1x58 }
      - { series: 'twinrail_path_up{cluster="restart", instance="d1", peer="servers/s1", rail="B"}', values: 1x20 0x2 1x58 }
      - { series: 'twinrail_vhba_admitted{cluster="restart", instance="d1", adapter="7"}', values: 1x20 0 1x59 }
      - { series: 'twinrail_frames_dropped_total{cluster="restart", instance="d1", cause="no_uplink"}', values: 0x20 40x60 }
      # One of three directors is off, and one of five.
      - { series: 'up{job="twinrail", cluster="one-off", instance="d1"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="one-off", instance="d2"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="one-off", instance="d3"}', values: 0x80 }
      - { series: 'twinrail_lease_seconds{cluster="one-off", instance="d1"}', values: 1.3x80 }
      - { series: 'twinrail_losses_tolerated{cluster="one-off", instance="d1"}', values: 0x80 }
      - { series: 'twinrail_losses_tolerated{cluster="one-off", instance="d2"}', values: 0x80 }
      - { series: 'twinrail_path_up{cluster="one-off", instance="d1", peer="directors/d3", rail="A"}', values: 0x80 }
      - { series: 'twinrail_path_up{cluster="one-off", instance="d1", peer="directors/d3", rail="B"}', values: 0x80 }
      - { series: 'twinrail_path_up{cluster="one-off", instance="d1", peer="servers/s1", rail="A"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="one-off", instance="d1", peer="servers/s1", rail="B"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="one-of-five", instance="d1"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="one-of-five", instance="d2"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="one-of-five", instance="d3"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="one-of-five", instance="d4"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="one-of-five", instance="d5"}', values: 0x80 }
      - { series: 'twinrail_lease_seconds{cluster="one-of-five", instance="d1"}', values: 1.3x80 }
      - { series: 'twinrail_losses_tolerated{cluster="one-of-five", instance="d1"}', values: 1x80 }
      - { series: 'twinrail_disk_used_ratio{cluster="one-of-five", instance="d2"}', values: 0.9x80 }
      # All directors are off; all are running, but without a quorum.
      - { series: 'up{job="twinrail", cluster="dark", instance="d1"}', values: 0x80 }
      - { series: 'up{job="twinrail", cluster="dark", instance="d2"}', values: 0x80 }
      - { series: 'up{job="twinrail", cluster="dark", instance="d3"}', values: 0x80 }
      - { series: 'up{job="twinrail", cluster="split", instance="d1"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="split", instance="d2"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="split", instance="d3"}', values: 1x80 }
      - { series: 'twinrail_lease_seconds{cluster="split", instance="d1"}', values: 0x80 }
      - { series: 'twinrail_lease_seconds{cluster="split", instance="d2"}', values: 0x80 }
      - { series: 'twinrail_lease_seconds{cluster="split", instance="d3"}', values: 0x80 }
      # d2 is cut off from the others; d2 lacks their changes.
      - { series: 'twinrail_lease_seconds{cluster="cut-off", instance="d1"}', values: 1.3x80 }
      - { series: 'twinrail_lease_seconds{cluster="cut-off", instance="d2"}', values: 0x80 }
      - { series: 'twinrail_applied_revision{cluster="behind", instance="d1"}', values: 100+9x80 }
      - { series: 'twinrail_applied_revision{cluster="behind", instance="d2"}', values: 100x80 }
      # An election every minute.
      - { series: 'twinrail_term{cluster="restless", instance="d1"}', values: 1+0.5x80 }
      # A rail, a server, and one cable of a server.
      - { series: 'twinrail_path_up{cluster="rail", instance="d1", peer="servers/s1", rail="A"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="rail", instance="d1", peer="servers/s1", rail="B"}', values: 0x80 }
      - { series: 'twinrail_path_up{cluster="rail", instance="d1", peer="directors/d2", rail="A"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="rail", instance="d1", peer="directors/d2", rail="B"}', values: 0x80 }
      - { series: 'twinrail_path_up{cluster="server", instance="d1", peer="servers/s1", rail="A"}', values: 0x80 }
      - { series: 'twinrail_path_up{cluster="server", instance="d1", peer="servers/s1", rail="B"}', values: 0x80 }
      - { series: 'twinrail_path_up{cluster="server", instance="d1", peer="servers/s2", rail="A"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="server", instance="d1", peer="servers/s2", rail="B"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="cable", instance="d1", peer="servers/s1", rail="A"}', values: 0x80 }
      - { series: 'twinrail_path_up{cluster="cable", instance="d1", peer="servers/s1", rail="B"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="cable", instance="d1", peer="servers/s2", rail="A"}', values: 1x80 }
      - { series: 'twinrail_path_up{cluster="cable", instance="d1", peer="servers/s2", rail="B"}', values: 1x80 }
      # A disk that waits for its SAN, and a LAN that no director reaches.
      - { series: 'twinrail_vhba_admitted{cluster="disk", instance="d1", adapter="7"}', values: 0x80 }
      - { series: 'twinrail_frames_dropped_total{cluster="lan", instance="d1", cause="no_uplink"}', values: 0+30x80 }
      # One port's cable is out.
      - { series: 'twinrail_uplink_up{cluster="port", instance="d1", lan="prod", port="lan0"}', values: 0x80 }
      - { series: 'twinrail_uplink_up{cluster="port", instance="d2", lan="prod", port="lan0"}', values: 1x80 }
      - { series: 'twinrail_uplink_up{cluster="well", instance="d1", lan="prod", port="lan0"}', values: 1x10 0x4 1x65 }
      - { series: 'twinrail_san_up{cluster="san", instance="d1", san="disks", port="192.0.2.7:3260"}', values: 0x80 }
      - { series: 'twinrail_san_up{cluster="san", instance="d2", san="disks", port="192.0.2.7:3260"}', values: 1x80 }
      # Adapters without a home, and adapters that cannot fail over.
      - { series: 'twinrail_adapters_without_home{cluster="homeless", instance="d1"}', values: 0x80 }
      - { series: 'twinrail_adapters_without_home{cluster="homeless", instance="d2"}', values: 4x80 }
      - { series: 'twinrail_adapters_without_successor{cluster="last-home", instance="d2"}', values: 9x80 }
      - { series: 'twinrail_adapters_without_home{cluster="well", instance="d1"}', values: 0x10 4 0x69 }
      - { series: 'twinrail_adapters_without_successor{cluster="well", instance="d1"}', values: 0x10 9x4 0x66 }
      # Profiles on a lost server, and profiles without a spare.
      - { series: 'twinrail_profiles_stranded{cluster="stranded", instance="d1"}', values: 2x80 }
      - { series: 'twinrail_profiles_stranded{cluster="stranded", instance="d2"}', values: 0x80 }
      - { series: 'twinrail_profiles_uncovered{cluster="no-spare", instance="d1"}', values: 1x80 }
      - { series: 'twinrail_profiles_uncovered{cluster="restart", instance="d2"}', values: 0x20 1x10 0x49 }
      # Security.
      - { series: 'twinrail_adapter_qos_not_enforced{cluster="qos", adapter="1", reason="qos_foreign_qdisc"}', values: 1x80 }
      - { series: 'twinrail_adapter_qos_not_enforced{cluster="well", adapter="1", reason="qos_rdma_rail"}', values: 1x80 }
      - { series: 'twinrail_insecure{cluster="open", instance="d1", why="no_security_section"}', values: 1x80 }
      - { series: 'twinrail_insecure{cluster="well", instance="d1", why="on_purpose"}', values: 1x80 }
      - { series: 'twinrail_certificate_seconds_left{cluster="old-ca", instance="d1", holder="ca"}', values: 86400x80 }
      - { series: 'twinrail_certificate_seconds_left{cluster="well", instance="d1", holder="servers/s1"}', values: 86400x80 }
    promql_expr_test:
      # Every alert that fires in the end, and how often.
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="TwinrailClusterDown", cluster="dark"}', value: 1 }
          - { labels: '{alertname="TwinrailClusterDown", cluster="split"}', value: 1 }
          - { labels: '{alertname="TwinrailNoDirectorToSpare", cluster="one-off"}', value: 1 }
          - { labels: '{alertname="TwinrailAdaptersWithoutHome", cluster="homeless"}', value: 1 }
          - { labels: '{alertname="TwinrailAdaptersWithoutSuccessor", cluster="last-home"}', value: 1 }
          - { labels: '{alertname="TwinrailStoreDiskNearlyFull", cluster="one-of-five"}', value: 1 }
          - { labels: '{alertname="TwinrailDirectorDown", cluster="dark"}', value: 3 }
          - { labels: '{alertname="TwinrailDirectorDown", cluster="one-off"}', value: 1 }
          - { labels: '{alertname="TwinrailDirectorDown", cluster="one-of-five"}', value: 1 }
          - { labels: '{alertname="TwinrailDirectorWithoutLease", cluster="cut-off"}', value: 1 }
          - { labels: '{alertname="TwinrailDirectorBehind", cluster="behind"}', value: 1 }
          - { labels: '{alertname="TwinrailElections", cluster="restless"}', value: 1 }
          - { labels: '{alertname="TwinrailRailDown", cluster="rail"}', value: 1 }
          - { labels: '{alertname="TwinrailServerUnreachable", cluster="server"}', value: 1 }
          - { labels: '{alertname="TwinrailProfilesStranded", cluster="stranded"}', value: 1 }
          - { labels: '{alertname="TwinrailProfilesUncovered", cluster="no-spare"}', value: 1 }
          - { labels: '{alertname="TwinrailOneRailLeft", cluster="cable"}', value: 1 }
          - { labels: '{alertname="TwinrailDiskHeld", cluster="disk"}', value: 1 }
          - { labels: '{alertname="TwinrailLanPortUnplugged", cluster="port"}', value: 1 }
          - { labels: '{alertname="TwinrailSanNotReached", cluster="san"}', value: 1 }
          - { labels: '{alertname="TwinrailLanPortDown", cluster="lan"}', value: 1 }
          - { labels: '{alertname="TwinrailQosNotEnforced", cluster="qos"}', value: 1 }
          - { labels: '{alertname="TwinrailInsecure", cluster="open"}', value: 1 }
          - { labels: '{alertname="TwinrailCaEnds", cluster="old-ca"}', value: 1 }
      # Nothing ever fires here.
      - expr: max_over_time(ALERTS{alertstate="firing", cluster=~"well|restart"}[35m])
        eval_time: 35m
        exp_samples: []
