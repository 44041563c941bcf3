# Made by `make golden` from the list of metrics. docs/guide/monitor.md says how to load it.
groups:
  - name: eggsfs
    rules:
      - record: eggsfs:disk_call_seconds
        expr: |-
          sum by (job, instance, disk, class) (rate(eggsfs_disk_call_seconds_total[10m]))
          /
          (sum by (job, instance, disk, class) (rate(eggsfs_disk_calls_total[10m])) > 0)
      - alert: EggsGroupStopped
        expr: |-
          max by (job, group, entry, function) (eggsfs_node_replica_stopped)
          and on (job) max by (job) (eggsfs_node_groups_stopped) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A bug has stopped group {{ $labels.group }} at entry {{ $labels.entry }}, in {{ $labels.function }}."
          runbook_url: docs/runbook/group-stopped.md
      - alert: EggsReplicaStopped
        expr: |-
          max by (job, group, entry, function) (eggsfs_node_replica_stopped)
          unless on (job) ALERTS{alertstate="firing", alertname="EggsGroupStopped"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A bug has stopped a replica of group {{ $labels.group }} at entry {{ $labels.entry }}, in {{ $labels.function }}."
          runbook_url: docs/runbook/group-stopped.md
      - alert: EggsBug
        expr: |-
          sum by (job) (increase(eggsfs_node_bugs_total[1h])) > 0
          unless on (job) ALERTS{alertstate="firing", alertname=~"Eggs(Group|Replica)Stopped"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Work has failed because of a bug: 'eggs status' names the function."
          runbook_url: docs/runbook/bug-report.md
      - alert: EggsNoMajority
        expr: |-
          ((sum by (job) (eggsfs_node_groups_led) < 257 and max by (job) (eggsfs_node_groups_leaderless) > 0)
          unless sum by (job) (eggsfs_node_groups_led) + max by (job) (eggsfs_node_groups_stopped) >= 257)
          or (count by (job) (up) and count by (job) (last_over_time(eggsfs_node_ready[1d]))
            unless count by (job) (eggsfs_node_ready))
          or max by (job) (up{job=~"eggs.*"}) == 0
          or on () absent(eggsfs_node_ready)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Directories can't be used: too few nodes are up, or none."
          runbook_url: docs/runbook/no-majority.md
      - alert: EggsFilesUnreadable
        expr: |-
          sum by (job) (eggsfs_unsafe_files{class=~"lost|unavailable"}) > 0
          unless on (job) ALERTS{alertstate="firing", alertname="EggsNoMajority"}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Files are lost or unavailable: {{ $value }}."
          runbook_url: docs/runbook/files-unsafe.md
      - alert: EggsSpansLost
        expr: |-
          sum by (job) (increase(eggsfs_upkeep_lost_spans_total[15m])) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "Files can't be read: a span has more unreachable blocks than parity blocks."
          runbook_url: docs/runbook/disk-dead.md
      - alert: EggsNodeDown
        expr: |-
          min by (job) (eggsfs_nodes_down) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Nodes of the cluster are down: {{ $value }}."
          runbook_url: docs/runbook/node-down.md
      - alert: EggsDiskFailed
        expr: |-
          eggsfs_disk_failed > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Disk {{ $labels.disk }} of {{ $labels.instance }} is out of service."
          runbook_url: docs/runbook/disk-dead.md
      - alert: EggsDiskSlow
        expr: |-
          eggsfs:disk_call_seconds > 0.1
          and
          eggsfs:disk_call_seconds > on (job, class) group_left () (5 * quantile by (job, class) (0.5, eggsfs:disk_call_seconds))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Disk {{ $labels.disk }} of {{ $labels.instance }} takes {{ $value | humanizeDuration }} per operation, much longer than the others."
          runbook_url: docs/runbook/disk-slow.md
      - alert: EggsLinkSlow
        expr: |-
          eggsfs_link_faulty > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The network link to the node at {{ $labels.peer }} is slow or loses packets."
          runbook_url: docs/runbook/link-slow.md
      - alert: EggsClockWrong
        expr: |-
          eggsfs_node_clock_wrong > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the others'."
          runbook_url: docs/runbook/clock-wrong.md
      - alert: EggsDataFolderFull
        expr: |-
          eggsfs_node_data_short > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The data directory of {{ $labels.instance }} is low on free space for metadata and small files."
          runbook_url: docs/runbook/disk-full.md
      - alert: EggsDataStalled
        expr: |-
          eggsfs_node_data_stalled > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The device of the data directory of {{ $labels.instance }} does not respond."
          runbook_url: docs/runbook/data-stalled.md
      - alert: EggsRequestsFail
        expr: |-
          sum by (job) (rate(eggsfs_request_failures_total[5m])) / sum by (job) (rate(eggsfs_request_seconds_count[5m])) > 0.01
          and sum by (job) (rate(eggsfs_request_failures_total[5m])) > 0.05
          unless (sum by (job) (eggsfs_node_groups_led) < 257 and max by (job) (eggsfs_node_groups_leaderless) > 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of metadata requests fail."
          runbook_url: docs/runbook/requests-fail.md
      - alert: EggsRepairStuck
        expr: |-
          sum by (job) (increase(eggsfs_upkeep_repair_failures_total[30m])) > 0
          and sum by (job) (increase(eggsfs_upkeep_repaired_blocks_total[1h])) == 0
          unless sum by (job) (increase(eggsfs_upkeep_lost_spans_total[30m])) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Lost blocks are not being rebuilt: every attempt in the last hour has failed."
          runbook_url: docs/runbook/repair-stuck.md
      - alert: EggsDisksFull
        expr: |-
          sum by (job) (eggsfs_disk_free_bytes) / sum by (job) (eggsfs_disk_capacity_bytes) < 0.05
          or avg by (job) (eggsfs_disk_free_bytes / (eggsfs_disk_capacity_bytes > 0) < bool 0.05) > 0.5
          and sum by (job) (eggsfs_disk_free_bytes / (eggsfs_disk_capacity_bytes > 0) >= bool 0.05) < 6
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "The disks are full, or too few of them have free space."
          runbook_url: docs/runbook/disk-full.md
      - alert: EggsDisksFillUp
        expr: |-
          ((max by (job) (eggsfs_cluster_safe_free_bytes) or sum by (job) (eggsfs_disk_free_bytes))
          / sum by (job) (-deriv(eggsfs_disk_free_bytes[6h])) > 0) < 3 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The safe space will be used up in {{ $value | humanizeDuration }}."
          runbook_url: docs/runbook/disk-full.md
      - alert: EggsSafeSpaceLow
        expr: |-
          max by (job) (eggsfs_cluster_safe_free_bytes / eggsfs_cluster_safe_capacity_bytes) <= 0.15
          unless on (job) ALERTS{alertstate="firing", alertname="EggsDisksFull"}
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Little space is left for files that survive the loss of a node: 'eggs status' says where to add disks."
          runbook_url: docs/runbook/disk-full.md
      - alert: EggsNodeLost
        expr: |-
          max by (job) (eggsfs_nodes_lost) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Nodes were declared lost, and their replicas are not replaced: {{ $value }}."
          runbook_url: docs/runbook/node-lost.md
      - alert: EggsNodeNotReady
        expr: |-
          eggsfs_node_ready == 0
          unless on (job) ALERTS{alertstate="firing", alertname="EggsNoMajority"}
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} has not become ready within an hour."
          runbook_url: docs/runbook/status-not-healthy.md
      - alert: EggsSpansNarrow
        expr: |-
          sum by (job) (eggsfs_narrow_spans) > 0
          unless on (job) ALERTS{alertstate="firing", alertname=~"Eggs(NoMajority|NodeDown|NodeLost|DiskFailed|DisksFull|RepairStuck)"}
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "Spans have had fewer blocks than their policy specifies for two hours: {{ $value }}."
          runbook_url: docs/runbook/status-not-healthy.md
      - alert: EggsFilesUnsafe
        expr: |-
          (sum by (job) (eggsfs_unsafe_files{class=~"degraded|below_policy"}) > 0
          or sum by (job) (eggsfs_unsafe_files{class=~"at_risk"}) > 0 and min by (job) (eggsfs_cluster_health) > 0)
          unless on (job) ALERTS{alertstate="firing", alertname=~"Eggs(NoMajority|FilesUnreadable|SpansLost|NodeDown|NodeLost|DiskFailed|DisksFull|RepairStuck)"}
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Files are degraded, below their policy, or would not survive the loss of a node: {{ $value }}."
          runbook_url: docs/runbook/files-unsafe.md
      - alert: EggsBackupFailing
        expr: |-
          eggsfs_backup_failing > 0
          unless on (job) ALERTS{alertstate="firing", alertname="EggsNoMajority"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Automatic backups of {{ $labels.instance }} fail or are overdue."
          runbook_url: docs/runbook/backup-failing.md
      - alert: EggsScrubOverdue
        expr: |-
          sum by (job, instance) (eggsfs_disk_scrub_overdue) > 0
          unless on (job) ALERTS{alertstate="firing", alertname="EggsNoMajority"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Disks of {{ $labels.instance }} have not verified their blocks in time: {{ $value }}."
          runbook_url: docs/runbook/scrub-overdue.md
      - alert: EggsBadBlocks
        expr: |-
          (sum by (job) (increase(eggsfs_upkeep_scrub_bad_blocks_total[6h])) > 0
          or sum by (job) (increase(eggsfs_disk_bad_reads_total[6h]) unless eggsfs_disk_failed > 0) > 0)
          unless on (job) ALERTS{alertstate="firing", alertname="EggsSpansLost"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Missing or corrupt blocks were found during the last six hours: a disk may be failing."
          runbook_url: docs/runbook/bad-blocks.md
      - alert: EggsMirrorLagging
        expr: |-
          max by (job, volume, path) (eggsfs_mirror_lag_seconds > eggsfs_mirror_max_lag_seconds)
          unless on (job) ALERTS{alertstate="firing", alertname="EggsNoMajority"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Replica {{ $labels.path }} is {{ $value | humanizeDuration }} behind its source."
          runbook_url: docs/runbook/mirror-lagging.md
      - alert: EggsMirrorAbandoned
        expr: |-
          max by (job) (eggsfs_mirror_abandoned_snapshots) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Snapshots of mirrors are older than seven days, and retain space: {{ $value }}."
          runbook_url: docs/runbook/mirror-abandoned.md
      - alert: EggsSnapshotOverdue
        expr: |-
          max by (job) (eggsfs_snapshot_schedules_overdue + eggsfs_snapshot_schedules_suspended) > 0
          unless on (job) ALERTS{alertstate="firing", alertname="EggsNoMajority"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Snapshot schedules have missed two periods, or their directory is removed: {{ $value }}."
          runbook_url: docs/runbook/snapshot-overdue.md
      - alert: EggsVolumeNearLimit
        expr: |-
          max by (job, volume, path) (label_replace(eggsfs_volume_bytes / eggsfs_volume_limit_bytes, "limit", "eggsfs_volume_limit_bytes", "", "") or label_replace(eggsfs_volume_files / eggsfs_volume_limit_files, "limit", "eggsfs_volume_limit_files", "", "") or label_replace(eggsfs_volume_stored_bytes / eggsfs_volume_limit_stored_bytes, "limit", "eggsfs_volume_limit_stored_bytes", "", "")) >= 0.9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Volume {{ $labels.path }} is at {{ $value | humanizePercentage }} of a limit."
          runbook_url: docs/runbook/volume-full.md
      - alert: EggsUnavailable
        expr: |-
          min by (job) (eggsfs_cluster_health) == 2
          unless on (job) ALERTS{alertstate="firing", alertname=~"Eggs.+", alertname!="EggsUnavailable", severity="critical"}
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "Some files can't be read or written: 'eggs status' says why."
          runbook_url: docs/runbook/status-not-healthy.md
      - alert: EggsDegraded
        expr: |-
          min by (job) (eggsfs_cluster_health) == 1
          unless on (job) ALERTS{alertstate="firing", alertname=~"Eggs.+", alertname!~"Eggs(Degraded|VolumeNearLimit|MirrorAbandoned)"}
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The cluster has been degraded for an hour: 'eggs status' says why."
          runbook_url: docs/runbook/status-not-healthy.md
