# Prometheus alerting rules for Twinrail; list this file in `rule_files`. Name the scrape job `twinrail`. With several
# clusters, give each target a `cluster` label. Critical alerts should page; warnings can wait for working hours.
# docs/how-to/runbook.md has an entry for each alert.
groups:
  - name: twinrail
    rules:
      # What only Prometheus can know. After `twinrail cluster stop`, the directors may be off.

      - record: twinrail:cluster:stopped
        expr: >-
          max by (cluster) (twinrail_problem{reason="cluster_stopped"})
          or (twinrail:cluster:stopped and on (cluster) up{job="twinrail"} unless on (cluster) twinrail_problems)

      - alert: TwinrailClusterDown
        expr: >-
          (max by (cluster) (twinrail_lease_seconds) or max by (cluster) (up{job="twinrail"})) == 0
          unless on (cluster) twinrail:cluster:stopped
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cluster has no quorum, or no director is reachable
          description: >-
            If Prometheus can scrape the directors, they have lost quorum: none holds a quorum lease, and only
            profiles with a quorum grace still have vNICs and disks. Otherwise all directors are down, or Prometheus is
            disconnected. Run `twinrail cluster show` to find the missing directors, then start them or repair the
            rails. If their data is lost, see "Most directors have lost their stores" in docs/how-to/recovery.md.

      - alert: TwinrailDirectorDown
        expr: up{job="twinrail"} == 0 unless on (cluster) twinrail:cluster:stopped
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} is not responding
          description: >-
            If the director is down, its adapters have failed over to directors with a suitable port. Check its log and
            restart it. If its store is damaged, the log gives the recovery steps. If it was removed from the cluster,
            remove it from the Prometheus targets.

      - alert: TwinrailElections
        expr: max by (cluster) (changes(twinrail_term[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: Leader elections are frequent
          description: >-
            There were {{ $value }} elections in 15 minutes, and each one delays changes. A director is overloaded or a
            rail is losing packets. Check the CPU and disk load of the directors, and run `twinrail cluster paths`.

      - alert: TwinrailNoProblemList
        expr: max by (cluster) (twinrail_lease_seconds) > 0 unless on (cluster) twinrail_problems
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No director exports the list of problems, so most alerts cannot fire
          description: Check that Prometheus scrapes all directors.

      # The directors' list of problems. While no director exports it, as during an election, the last list is kept.
      # TwinrailClusterDown reports a lost quorum.

      - record: twinrail:problem:unacknowledged
        expr: >-
          max by (cluster, severity, reason, subject, part)
          (twinrail_problem{acknowledged="false", reason!="no_quorum"})
          or (twinrail:problem:unacknowledged and on (cluster) up{job="twinrail"} unless on (cluster) twinrail_problems)

      # An alert has its problem's severity, unless the rule sets another. The first two rules cover all reasons that
      # have no rule of their own. The affected names are not a label, because a change would restart the alert.

      - alert: TwinrailOutage
        # Without the reason, which keeps changing if an application fails repeatedly.
        expr: >-
          max by (cluster, severity, subject) (twinrail:problem:unacknowledged{severity="critical",
          reason!~"no_home|server_offline|agent_not_attached|san_session_failed|disk_stalled"})
        for: 1m
        annotations: &problem
          summary: >-
            {{ $series := printf "twinrail_problem{cluster=%q, subject=%q" $labels.cluster $labels.subject -}}
            {{ if $labels.reason -}}
            {{ $series = printf "%s, reason=%q, part=%q}" $series $labels.reason $labels.part -}}
            {{ else }}{{ $series = printf "%s, severity='critical', acknowledged='false'}" $series }}{{ end -}}
            {{ $labels.subject }}{{ with $labels.part }} ({{ . }}){{ end -}}
            {{ with printf "%s or on () last_over_time(%s[1h])" $series $series | query -}}
            : {{ first . | label "reason" | toUpper }}{{ with first . | label "affected" }} affects {{ . }}{{ end -}}
            {{ end }}
          description: Run `twinrail problem list` for the cause and the next step. Acknowledging it ends this alert.

      - alert: TwinrailProblem
        expr: >-
          twinrail:problem:unacknowledged{severity="warning",
          reason!~"quorum_at_risk|no_successor|rail_down|path_down|store_disk_full|no_lease|vote_refused",
          reason!~"director_behind|no_spare|uplink_down|qos_foreign_qdisc|qos_setup_failed|qos_speed_unknown",
          reason!~"qos_device_daemon_outdated|guarantee_suspended|cluster_open|ca_expires"}
        for: 5m
        annotations: *problem

      - alert: TwinrailAdaptersWithoutHome
        expr: twinrail:problem:unacknowledged{severity="critical", reason="no_home"}
        for: 1m
        annotations: *problem

      - alert: TwinrailServerUnreachable
        expr: twinrail:problem:unacknowledged{severity="critical", reason=~"server_offline|agent_not_attached"}
        for: 1m
        annotations: *problem

      - alert: TwinrailDiskHeld
        expr: twinrail:problem:unacknowledged{severity="critical", reason=~"san_session_failed|disk_stalled"}
        for: 1m
        annotations: *problem

      - alert: TwinrailNoDirectorToSpare
        expr: >-
          twinrail:problem:unacknowledged{severity="warning", reason="quorum_at_risk"}
          and on (cluster) count by (cluster) (up{job="twinrail"}) > 2
        for: 5m
        labels:
          severity: critical
        annotations: *problem

      - alert: TwinrailAdaptersWithoutSuccessor
        expr: twinrail:problem:unacknowledged{severity="warning", reason="no_successor"}
        for: 5m
        labels:
          severity: critical
        annotations: *problem

      - alert: TwinrailRailDown
        expr: twinrail:problem:unacknowledged{severity="warning", reason="rail_down"}
        for: 1m
        labels:
          severity: critical
        annotations: *problem

      - alert: TwinrailOneRailLeft
        expr: twinrail:problem:unacknowledged{severity="warning", reason="path_down"}
        for: 5m
        annotations: *problem

      - alert: TwinrailStoreDiskNearlyFull
        expr: twinrail:problem:unacknowledged{severity="warning", reason="store_disk_full"}
        for: 5m
        annotations: *problem

      - alert: TwinrailDirectorWithoutLease
        expr: twinrail:problem:unacknowledged{severity="warning", reason=~"no_lease|vote_refused"}
        for: 5m
        annotations: *problem

      - alert: TwinrailDirectorBehind
        expr: twinrail:problem:unacknowledged{severity="warning", reason="director_behind"}
        for: 10m
        annotations: *problem

      - alert: TwinrailProfilesUncovered
        expr: twinrail:problem:unacknowledged{severity="warning", reason="no_spare"}
        for: 15m
        annotations: *problem

      - alert: TwinrailLanPortUnplugged
        expr: >-
          twinrail:problem:unacknowledged{severity="warning", reason="uplink_down", part=~"lans/.*"}
          or twinrail:problem:unacknowledged{severity="warning", reason="uplink_down", subject=~"lans/.*"}
        for: 5m
        annotations: *problem

      - alert: TwinrailSanNotReached
        expr: >-
          twinrail:problem:unacknowledged{severity="warning", reason="uplink_down", part=~"sans/.*"}
          or twinrail:problem:unacknowledged{severity="warning", reason="uplink_down", subject=~"sans/.*"}
        for: 5m
        annotations: *problem

      - alert: TwinrailQosNotEnforced
        expr: >-
          twinrail:problem:unacknowledged{severity="warning",
          reason=~"qos_foreign_qdisc|qos_setup_failed|qos_speed_unknown|qos_device_daemon_outdated|guarantee_suspended"}
        for: 10m
        annotations: *problem

      - alert: TwinrailInsecure
        expr: twinrail:problem:unacknowledged{severity="warning", reason="cluster_open"}
        for: 30m
        annotations: *problem

      - alert: TwinrailCaEnds
        expr: twinrail:problem:unacknowledged{severity="warning", reason="ca_expires"}
        for: 30m
        annotations: *problem

      # Alerts of release 0.3, for the routes and silences that name them. They repeat a part of
      # TwinrailServerUnreachable and TwinrailOutage, and acknowledging a problem does not end them.

      - alert: TwinrailProfilesStranded
        expr: max by (cluster) (twinrail_profiles_stranded) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} profiles cannot leave their lost servers"
          description: >-
            No spare server fits, or too many servers vanished together. `twinrail profile show PROFILE` gives the
            reason. Bring the servers back, add a suitable spare, or run `twinrail profile move PROFILE --server SERVER`.

      - alert: TwinrailLanPortDown
        expr: sum by (cluster, instance) (rate(twinrail_frames_dropped_total{cause=~"no_uplink|uplink_refused"}[2m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Director {{ $labels.instance }} cannot send to a LAN
          description: >-
            Frames from servers are dropped because a LAN port has failed and no other director has a working one. Find
            the port with `twinrail cluster show`. Check its cable, and its name in `twinrail lan show LAN`.
