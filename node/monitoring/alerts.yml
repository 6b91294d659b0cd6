# Alerts of a Twinrail cluster, for Prometheus (`rule_files`). The job that scrapes the directors is called `twinrail`; who has several
# clusters gives each target the label `cluster`. Critical: somebody is woken. Warning: on the next working day.
groups:
  - name: twinrail
    rules:
      - alert: TwinrailClusterDown
        expr: (max by (cluster) (twinrail_lease_seconds) or max by (cluster) (up{job="twinrail"})) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No director may carry, or none answers
          description: >-
            Where Prometheus reaches the directors, no majority of them reaches each other: none holds a lease, and no server has its network
            cards and disks. Where it reaches none, all are off, or it is cut off itself. `twinrail cluster show` says who is missing. Start those
            directors, or mend the rails between them. Where most have lost their stores, see "Most directors have lost their stores" in
            node/docs/recovery.md.

      - alert: TwinrailNoDirectorToSpare
        expr: >-
          max by (cluster) (twinrail_losses_tolerated) == 0
          and count by (cluster) (up{job="twinrail"}) > 2
          and on (cluster) max by (cluster) (twinrail_lease_seconds) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: One more director lost stops all traffic
          description: >-
            No more than a majority of the directors can vote. `twinrail cluster show` says who cannot, and why. Bring those back, or take a
            machine that is gone for good out of the cluster: `twinrail director remove NAME`, then add another one.

      - alert: TwinrailAdaptersWithoutHome
        expr: max by (cluster) (twinrail_adapters_without_home) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Nobody carries {{ $value }} network cards or disks
          description: >-
            No director that lives, and may carry, has a working port to their LAN or SAN. `twinrail profile list` and `twinrail profile show
            PROFILE` say which ones, what keeps each director from them, and what to do.

      - alert: TwinrailAdaptersWithoutSuccessor
        expr: max by (cluster) (twinrail_adapters_without_successor) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: One more director lost stops {{ $value }} network cards or disks
          description: >-
            Only their home could carry them now. The other directors with a port to their LAN or SAN are off, drained, or their ports do not
            work: `twinrail cluster show` says which. Bring one of them back: `twinrail director resume NAME` ends a drain.

      - alert: TwinrailStoreDiskNearlyFull
        expr: max by (cluster, instance) (twinrail_disk_used_ratio) >= 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk with the store of director {{ $labels.instance }} is nearly full
          description: >-
            {{ $value | humanizePercentage }} are used. A director that cannot write stops. Make room where its `data_dir` is.

      - alert: TwinrailDirectorDown
        expr: up{job="twinrail"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} does not answer
          description: >-
            Its adapters have moved to others that have a port for them. Look at its log and start it again. If its store is damaged, the log has the way back. If it
            was removed from the cluster, take it out of Prometheus' targets.

      - alert: TwinrailDirectorWithoutLease
        expr: >-
          max_over_time(twinrail_lease_seconds[1m]) == 0
          unless on (cluster) max by (cluster) (twinrail_lease_seconds) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} runs and may carry nothing
          description: >-
            It does not reach the majority, or that does not know it. Its log says why; `twinrail cluster paths`, asked of it, shows which
            rails are down.

      - alert: TwinrailDirectorBehind
        expr: twinrail_applied_revision < on (cluster) group_left () max by (cluster) (twinrail_applied_revision offset 5m)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} does not follow the others
          description: >-
            It lacks changes that others had five minutes ago, and cannot stand in for them. Look at its disk and its log and start it again.
            If it stays behind, replace it: "One director has lost its store" in node/docs/recovery.md.

      - alert: TwinrailElections
        expr: max by (cluster) (changes(twinrail_term[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: The directors elect a leader again and again
          description: >-
            {{ $value }} elections in 15 minutes, each of which holds changes up. Either a machine is overloaded, or a rail loses messages:
            compare load and disks of the directors, and see `twinrail cluster paths`.

      - alert: TwinrailRailDown
        expr: >-
          max by (cluster, rail) (twinrail_path_up) == 0
          and on (cluster) max by (cluster) (twinrail_path_up) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Rail {{ $labels.rail }} is down for everybody
          description: >-
            All traffic goes by the other rail, and nothing is left should that fail. Look at the switch of this rail and at its power.

      - alert: TwinrailServerUnreachable
        expr: max by (cluster, peer) (twinrail_path_up{peer=~"servers/.*"}) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No director reaches {{ $labels.peer }} on any rail
          description: >-
            The machine is off, its agent does not run, or both its cables are out. `twinrail profile list` shows what is deployed there; to have
            another server stand in: `twinrail profile move PROFILE --server SPARE`. Silence it for a server that is off on purpose.

      - alert: TwinrailOneRailLeft
        expr: >-
          max by (cluster, peer, rail) (twinrail_path_up) == 0
          unless on (cluster, peer) max by (cluster, peer) (twinrail_path_up) == 0
          unless on (cluster, rail) max by (cluster, rail) (twinrail_path_up) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is not reached on rail {{ $labels.rail }}"
          description: >-
            It works by the other rail alone. Look at its cable, its port and its address on this rail; `twinrail cluster paths --peer
            {{ $labels.peer }}` shows when it is back.

      - alert: TwinrailDiskHeld
        expr: max by (cluster, adapter) (twinrail_vhba_admitted) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disks of vHBA {{ $labels.adapter }} stand still
          description: >-
            Its director is not logged in to the SAN, so the server's reads and writes wait. `twinrail vhba list --output json` has the vHBA's name
            by its adapterId; `twinrail vhba show PROFILE/VHBA` says what stands in the way.

      - alert: TwinrailLanPortUnplugged
        expr: min by (cluster, instance, lan, port) (twinrail_uplink_up) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Port {{ $labels.port }} of director {{ $labels.instance }} does not reach LAN {{ $labels.lan }}
          description: >-
            Other directors carry the LAN's network cards, as long as one of them has a port that works. `twinrail cluster show` says what is wrong
            with this one: look at its cable and its name (`twinrail lan show {{ $labels.lan }}`).

      - alert: TwinrailSanNotReached
        expr: min by (cluster, instance, san, port) (twinrail_san_up) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} does not reach SAN {{ $labels.san }}
          description: >-
            The array's portal {{ $labels.port }} takes no connection from there. Other directors carry the SAN's vHBAs, as long as one of them reaches the
            array. Look at this one's cable, and at the portal's address (`twinrail san show {{ $labels.san }}`).

      - alert: TwinrailLanPortDown
        expr: sum by (cluster, instance) (rate(twinrail_frames_dropped_total{cause=~"no_uplink|uplink_refused"}[2m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Director {{ $labels.instance }} cannot send to a LAN
          description: >-
            Frames of servers are dropped, since a port on a LAN is closed and no other director has a better one. `twinrail cluster show`
            says which: look at its cable and its name (`twinrail lan show LAN`).

      - alert: TwinrailInsecure
        expr: max by (cluster, instance) (twinrail_insecure{why!="on_purpose"}) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Director {{ $labels.instance }} answers everybody
          description: >-
            Whoever reaches its ports can change everything. See "From open to secure" in node/docs/security.md. Where it shall stay open,
            write `insecure = true` into `[security]` of its configuration.

      - alert: TwinrailCaEnds
        expr: min by (cluster) (twinrail_certificate_seconds_left{holder="ca"}) < 90 * 86400
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The certificate of the cluster's CA ends within 90 days
          description: >-
            Standard clients will refuse the directors then. Have the same key certified again, replace `ca.crt` in `security/` of each director's
            `data_dir` and in each user's folder, and restart the directors one after the other.
