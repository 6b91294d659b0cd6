# Tests of alerts.yml: `promtool test rules alerts-test.yml`. Each scenario has its own `cluster` label.
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - interval: 30s
    input_series:
      # A healthy cluster: a restart, an election, and problems that are brief, acknowledged or intended.
      - { series: 'up{job="twinrail", cluster="well", instance="d1"}', values: 1x20 0x2 1x58 }
      - { series: 'twinrail_problems{cluster="well", instance="d1"}', values: 0x80 }
      - { series: 'twinrail_lease_seconds{cluster="well", instance="d1"}', values: 1.3x80 }
      - { series: 'twinrail_term{cluster="well", instance="d1"}', values: 1x30 2x50 }
      - series: 'twinrail_problem{cluster="well", acknowledged="false", severity="critical", reason="no_home"}'
        values: _x10 1 1 stale
      - series: 'twinrail_problem{cluster="well", acknowledged="true", severity="critical", reason="service_failed"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="well", acknowledged="false", severity="info", reason="cluster_open"}'
        values: 1x80
      # All directors are off; none has a quorum; only d2 has none; they are too old; an election every minute.
      - { series: 'up{job="twinrail", cluster="dark", instance="d1"}', values: 0x80 }
      - { series: 'up{job="twinrail", cluster="split", instance="d1"}', values: 1x80 }
      - { series: 'twinrail_lease_seconds{cluster="split", instance="d1"}', values: 0x80 }
      - { series: 'twinrail_lease_seconds{cluster="cut-off", instance="d1"}', values: 1.3x80 }
      - { series: 'twinrail_lease_seconds{cluster="cut-off", instance="d2"}', values: 0x80 }
      - { series: 'twinrail_problems{cluster="cut-off", instance="d1"}', values: 1x80 }
      - series: 'twinrail_problem{cluster="cut-off", acknowledged="false", severity="warning",
          reason="director_unreachable"}'
        values: 1x80
      - { series: 'twinrail_lease_seconds{cluster="old", instance="d1"}', values: 1.3x80 }
      - { series: 'twinrail_term{cluster="restless", instance="d1"}', values: 1+0.5x80 }
      # The cluster is stopped, and then powered off.
      - { series: 'up{job="twinrail", cluster="stopped", instance="d1"}', values: 1x4 0x75 }
      - { series: 'twinrail_problems{cluster="stopped", instance="d1"}', values: 1x4 stale }
      - series: 'twinrail_problem{cluster="stopped", acknowledged="false", severity="warning",
          reason="cluster_stopped"}'
        values: 1x4 stale
      # An application keeps failing in different ways.
      - series: 'twinrail_problem{cluster="loop", acknowledged="false", severity="critical", reason="service_failed"}'
        values: _x67 1 stale 1 stale
      - series: 'twinrail_problem{cluster="loop", acknowledged="false", severity="critical", reason="check_failed"}'
        values: _x68 1 stale 1
      # A problem for each specific rule.
      - { series: 'up{job="twinrail", cluster="all", instance="d1"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="all", instance="d2"}', values: 1x80 }
      - { series: 'up{job="twinrail", cluster="all", instance="d3"}', values: 1x80 }
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="critical", reason="no_home"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="critical", reason="server_offline"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="critical",
          reason="san_session_failed"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="quorum_at_risk"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="no_successor"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="rail_down"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="path_down"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="store_disk_full"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="no_lease"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="director_behind"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="no_spare"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="uplink_down",
          part="lans/prod"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="uplink_down",
          subject="sans/fast"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="qos_foreign_qdisc"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="cluster_open"}'
        values: 1x80
      - series: 'twinrail_problem{cluster="all", acknowledged="false", severity="warning", reason="ca_expires"}'
        values: 1x80
    promql_expr_test:
      # Every alert that fires in the end, and how often.
      - expr: count by (alertname, cluster, severity) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="TwinrailClusterDown", cluster="dark", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailDirectorDown", cluster="dark", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailClusterDown", cluster="split", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailProblem", cluster="cut-off", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailProblem", cluster="stopped", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailNoProblemList", cluster="old", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailElections", cluster="restless", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailOutage", cluster="loop", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailAdaptersWithoutHome", cluster="all", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailServerUnreachable", cluster="all", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailDiskHeld", cluster="all", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailNoDirectorToSpare", cluster="all", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailAdaptersWithoutSuccessor", cluster="all", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailRailDown", cluster="all", severity="critical"}', value: 1 }
          - { labels: '{alertname="TwinrailOneRailLeft", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailStoreDiskNearlyFull", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailDirectorWithoutLease", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailDirectorBehind", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailProfilesUncovered", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailLanPortUnplugged", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailSanNotReached", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailQosNotEnforced", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailInsecure", cluster="all", severity="warning"}', value: 1 }
          - { labels: '{alertname="TwinrailCaEnds", cluster="all", severity="warning"}', value: 1 }
      # Nothing ever fires here.
      - expr: max_over_time(ALERTS{alertstate="firing", cluster="well"}[35m])
        eval_time: 35m
        exp_samples: []

  # No director has the list from 3 to 10 minutes. Then d2 has it, with another adapter, until the problem clears.
  - interval: 30s
    input_series:
      - { series: 'up{job="twinrail", cluster="c", instance="d1"}', values: 1x30 }
      - { series: 'twinrail_problems{cluster="c", instance="d1"}', values: 1x5 stale }
      - { series: 'twinrail_problems{cluster="c", instance="d2"}', values: _x20 1x4 0x5 }
      - series: 'twinrail_problem{cluster="c", instance="d1", acknowledged="false", severity="critical",
          reason="disk_stalled", subject="sans/fast", affected="db/hba0"}'
        values: 1x5 stale
      - series: 'twinrail_problem{cluster="c", instance="d2", acknowledged="false", severity="critical",
          reason="disk_stalled", subject="sans/fast", affected="db/hba0, web/hba0"}'
        values: _x20 1x4 stale
      - series: 'twinrail_problem{cluster="c", instance="d1", acknowledged="false", severity="critical",
          reason="service_failed", subject="profiles/app", affected="app"}'
        values: 1x5 stale
    alert_rule_test:
      - alertname: TwinrailOutage
        eval_time: 2m
        exp_alerts:
          - exp_labels: { cluster: c, severity: critical, subject: profiles/app }
            exp_annotations:
              summary: "profiles/app: SERVICE_FAILED affects app"
              description: &advice >-
                Run `twinrail problem list` for the cause and the next step. Acknowledging it ends this alert.
      - alertname: TwinrailDiskHeld
        eval_time: 9m30s
        exp_alerts:
          - exp_labels: &stalled { cluster: c, severity: critical, subject: sans/fast, reason: disk_stalled }
            exp_annotations: { summary: "sans/fast: DISK_STALLED affects db/hba0", description: *advice }
      - alertname: TwinrailDiskHeld
        eval_time: 10m
        exp_alerts:
          - exp_labels: *stalled
            exp_annotations: { summary: "sans/fast: DISK_STALLED affects db/hba0, web/hba0", description: *advice }
      - { alertname: TwinrailDiskHeld, eval_time: 12m30s, exp_alerts: [] }
