# Prometheus alerting rules for Twinrail; list this file in `rule_files`. Name the scrape job `twinrail`. With several
# clusters, give each target a `cluster` label. Critical alerts should page; warnings can wait for working hours.
groups:
  - name: twinrail
    rules:
      - alert: TwinrailClusterDown
        expr: (max by (cluster) (twinrail_lease_seconds) or max by (cluster) (up{job="twinrail"})) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cluster has no quorum, or no director is reachable
          description: >-
            If Prometheus can scrape the directors, they have lost quorum: none holds a lease, and all vNICs and disks
            have stopped. Otherwise all directors are down, or Prometheus is disconnected. Run `twinrail cluster show`
            to find the missing directors, then start them or repair the rails. If their data is lost, see "Most
            directors have lost their stores" in docs/how-to/recovery.md.

      - alert: TwinrailNoDirectorToSpare
        expr: >-
          max by (cluster) (twinrail_losses_tolerated) == 0
          and count by (cluster) (up{job="twinrail"}) > 2
          and on (cluster) max by (cluster) (twinrail_lease_seconds) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Losing one more director will stop all traffic
          description: >-
            Only a bare majority of the directors can vote. `twinrail cluster show` lists the others with the cause.
            Bring them back. If a machine is permanently lost, run `twinrail director remove NAME` and add a
            replacement.

      - alert: TwinrailAdaptersWithoutHome
        expr: max by (cluster) (twinrail_adapters_without_home) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No director serves {{ $value }} vNICs or vHBAs
          description: >-
            No available director has a working port on their LAN or SAN. `twinrail profile list` and `twinrail profile
            show PROFILE` show the affected adapters and why each director cannot serve them.

      - alert: TwinrailAdaptersWithoutSuccessor
        expr: max by (cluster) (twinrail_adapters_without_successor) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Losing one more director can stop {{ $value }} vNICs or vHBAs
          description: >-
            These adapters cannot fail over. The other directors on their LAN or SAN are down, are drained, or have
            failed ports. Find them with `twinrail cluster show` and bring one back. To end a drain, run `twinrail
            director resume NAME`.

      - alert: TwinrailStoreDiskNearlyFull
        expr: max by (cluster, instance) (twinrail_disk_used_ratio) >= 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The data disk of director {{ $labels.instance }} is nearly full
          description: >-
            The disk is {{ $value | humanizePercentage }} full. A director stops if it cannot write to its store. Free
            space on the file system that holds its `data_dir`.

      - alert: TwinrailDirectorDown
        expr: up{job="twinrail"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} is not responding
          description: >-
            If the director is down, its adapters have failed over to directors with a suitable port. Check its log and
            restart it. If its store is damaged, the log gives the recovery steps. If it was removed from the cluster,
            remove it from the Prometheus targets.

      - alert: TwinrailDirectorWithoutLease
        expr: >-
          max_over_time(twinrail_lease_seconds[1m]) == 0
          unless on (cluster) max by (cluster) (twinrail_lease_seconds) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} has no lease and cannot serve adapters
          description: >-
            The director is running, but it cannot reach a quorum or the other directors reject it. Check its log, and
            run `twinrail cluster paths` against it to see which rails are down.

      - alert: TwinrailDirectorBehind
        expr: twinrail_applied_revision < on (cluster) group_left () max by (cluster) (twinrail_applied_revision offset 5m)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Replication to director {{ $labels.instance }} is lagging
          description: >-
            The director lacks changes that others applied five minutes ago, so it cannot take over from them. Check its
            disk and its log, and restart it. If it does not catch up, replace it: see "One director has lost its store"
            in docs/how-to/recovery.md.

      - alert: TwinrailElections
        expr: max by (cluster) (changes(twinrail_term[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: Leader elections are frequent
          description: >-
            There were {{ $value }} elections in 15 minutes, and each one delays changes. A director is overloaded or a
            rail is losing packets. Check the CPU and disk load of the directors, and run `twinrail cluster paths`.

      - alert: TwinrailRailDown
        expr: >-
          max by (cluster, rail) (twinrail_path_up) == 0
          and on (cluster) max by (cluster) (twinrail_path_up) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Rail {{ $labels.rail }} is down for all machines
          description: >-
            All traffic uses the other rail, with no redundancy. Check this rail's switch and its power supply.

      - alert: TwinrailServerUnreachable
        expr: max by (cluster, peer) (twinrail_path_up{peer=~"servers/.*"}) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No director can reach {{ $labels.peer }} on either rail
          description: >-
            The server is off, its agent is not running, or both cables are disconnected. `twinrail profile list` shows
            its profiles. To move one, run `twinrail profile move PROFILE --server SPARE`. Silence this alert for
            planned downtime.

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

      - alert: TwinrailProfilesUncovered
        expr: max by (cluster) (twinrail_profiles_uncovered) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: No spare server could take {{ $value }} profiles
          description: >-
            These profiles ask for a spare, but would stay on their server if it were lost. `twinrail cluster show`
            lists them with the reasons. Add or repair a spare, or free one with `twinrail server evacuate SPARE --to
            SERVER`.

      - alert: TwinrailOneRailLeft
        expr: >-
          max by (cluster, peer, rail) (twinrail_path_up) == 0
          unless on (cluster, peer) max by (cluster, peer) (twinrail_path_up) == 0
          unless on (cluster, rail) max by (cluster, rail) (twinrail_path_up) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is unreachable on rail {{ $labels.rail }}"
          description: >-
            The machine uses only the other rail. Check its cable, switch port and address on this rail, then verify
            with `twinrail cluster paths --peer {{ $labels.peer }}`.

      - alert: TwinrailDiskHeld
        expr: max by (cluster, adapter) (twinrail_vhba_admitted) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: I/O on vHBA {{ $labels.adapter }} is stalled
          description: >-
            The vHBA's director is not logged in to the SAN, so reads and writes are waiting. Find the vHBA by its
            adapterId in `twinrail vhba list --output json`, then run `twinrail vhba show PROFILE/VHBA` for the cause.

      - alert: TwinrailLanPortUnplugged
        expr: min by (cluster, instance, lan, port) (twinrail_uplink_up) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Port {{ $labels.port }} of director {{ $labels.instance }} cannot reach LAN {{ $labels.lan }}
          description: >-
            Other directors serve the LAN's vNICs if they have a working port. `twinrail cluster show` reports the
            port's state. Check its cable, and its name in `twinrail lan show {{ $labels.lan }}`.

      - alert: TwinrailSanNotReached
        expr: min by (cluster, instance, san, port) (twinrail_san_up) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} cannot reach SAN {{ $labels.san }}
          description: >-
            The director cannot connect to the array's portal {{ $labels.port }}. Other directors serve the SAN's vHBAs
            if they can reach the array. Check this director's cable, and the portal address in `twinrail san show
            {{ $labels.san }}`.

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

      - alert: TwinrailQosNotEnforced
        expr: sum by (cluster, reason) (twinrail_adapter_qos_not_enforced{reason!="qos_rdma_rail"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The QoS policies of {{ $value }} adapters are not enforced
          description: >-
            A rail device or LAN port cannot apply guarantees or limits ({{ $labels.reason }}). `twinrail cluster show`
            names the machine, the device and the cause.

      - alert: TwinrailInsecure
        expr: max by (cluster, instance) (twinrail_insecure{why!="on_purpose"}) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} accepts unauthenticated requests
          description: >-
            Anyone who can reach its ports has full control of the cluster. To enable security, see
            docs/how-to/security.md. If this is intended, set `insecure = true` in the `[security]` section of its
            configuration.

      - alert: TwinrailCaEnds
        expr: min by (cluster) (twinrail_certificate_seconds_left{holder="ca"}) < 90 * 86400
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The cluster's CA certificate expires within 90 days
          description: >-
            After it expires, standard TLS clients will reject the directors. Obtain a new certificate for the same key.
            Replace `ca.crt` in `security/` under each director's `data_dir` and in each user's credentials directory,
            then restart the directors one at a time.
