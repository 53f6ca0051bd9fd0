# Alert rules for Prometheus. A job is one cluster. docs/operating/runbooks.md says what to do about each alert.
# Each `runbook_url` is a path in Vivarium's source. To make it a link: docs/operating/monitoring.md#alerts-and-the-dashboard
groups:
  - name: vivarium
    rules:
      - alert: VivariumNodeDown
        expr: up{job=~"vivarium.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          runbook_url: docs/operating/runbooks.md#vivariumnodedown

      - alert: VivariumClusterDown
        # The other critical alerts need the metrics of at least one node.
        expr: max by (job) (up{job=~"vivarium.*"}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus can scrape no node of {{ $labels.job }}"
          runbook_url: docs/operating/runbooks.md#vivariumclusterdown

      - alert: VivariumNoLeader
        expr: max by (job) (vivarium_raft_leader_known) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} knows a leader: writes and strong reads fail"
          runbook_url: docs/operating/runbooks.md#vivariumnoleader

      - alert: VivariumPeerUnreachable
        expr: max by (job) (vivarium_raft_peers - vivarium_raft_peers_connected) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Some nodes of {{ $labels.job }} cannot reach each other"
          runbook_url: docs/operating/runbooks.md#vivariumpeerunreachable

      - alert: VivariumShardsUnavailable
        expr: min by (job) (vivarium_shards_unavailable) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards of {{ $labels.job }} have no reachable replica"
          runbook_url: docs/operating/runbooks.md#vivariumshardsunavailable

      - alert: VivariumShardsUnderReplicated
        expr: min by (job) (vivarium_shards_under_replicated) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} shards of {{ $labels.job }} are missing replicas"
          runbook_url: docs/operating/runbooks.md#vivariumshardsunderreplicated

      - alert: VivariumClockWrong
        expr: abs(vivarium_node_clock_offset_seconds) > 60 or vivarium_node_clocks_disagree == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The clock of {{ $labels.instance }} is not within a minute of most voters' clocks"
          runbook_url: docs/operating/runbooks.md#vivariumclockwrong

      - alert: VivariumClockSetBack
        expr: min by (job) (vivarium_node_version_ahead_seconds) > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The newest commit of {{ $labels.job }} is {{ $value | humanizeDuration }} in the future"
          runbook_url: docs/operating/runbooks.md#vivariumclocksetback

      - alert: VivariumDiskStalled
        # Over a range, because the node exits after a minute.
        expr: max_over_time(vivarium_disk_stalled[5m]) == 1
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.disk }} of {{ $labels.instance }} has stalled"
          runbook_url: docs/operating/runbooks.md#vivariumdiskstalled

      - alert: VivariumDiskSlow
        expr: |
          rate(vivarium_disk_sync_seconds_sum{disk="log"}[5m])
            / rate(vivarium_disk_sync_seconds_count{disk="log"}[5m]) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A sync of the log of {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          runbook_url: docs/operating/runbooks.md#vivariumdiskslow

      - alert: VivariumDiskFilling
        expr: vivarium_disk_free_bytes < 2 * vivarium_disk_reserve_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free, less than twice its reserve"
          runbook_url: docs/operating/runbooks.md#vivariumdiskfilling

      - alert: VivariumDiskFull
        expr: max by (job) (vivarium_disk_full_nodes) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} rejects writes that add data, because a disk is below its reserve"
          runbook_url: docs/operating/runbooks.md#vivariumdiskfull

      - alert: VivariumBackgroundTaskFailing
        expr: sum by (job, task) (rate(vivarium_background_failures_total[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The background task {{ $labels.task }} of {{ $labels.job }} keeps failing"
          runbook_url: docs/operating/runbooks.md#vivariumbackgroundtaskfailing

      - alert: VivariumExpiryLagging
        expr: max by (job) (vivarium_expiry_lag_seconds) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Expired data of {{ $labels.job }} has waited {{ $value | humanizeDuration }} for its deletion"
          runbook_url: docs/operating/runbooks.md#vivariumexpirylagging

      - alert: VivariumMasterKeyMissing
        expr: vivarium_master_keys_missing > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The key source of {{ $labels.instance }} is missing a master key that its data needs"
          runbook_url: docs/operating/runbooks.md#vivariummasterkeymissing

      - alert: VivariumCertificateExpiring
        expr: vivarium_certificate_expiry_timestamp_seconds - time() < 7 * 24 * 3600
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.audience }} expires within a week, or has expired"
          runbook_url: docs/operating/runbooks.md#vivariumcertificateexpiring

      - alert: VivariumJobsLagging
        expr: |
          max by (job, database) (vivarium_jobs_lag_seconds) > 300
          unless max by (job, database) (vivarium_jobs_paused) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A job of the database {{ $labels.database }} has been due for {{ $value | humanizeDuration }}"
          runbook_url: docs/operating/runbooks.md#vivariumjobslagging

      - alert: VivariumJobsGivenUp
        expr: max by (job, database) (vivarium_jobs_failed) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The database {{ $labels.database }} has given up {{ $value }} jobs or deliveries"
          runbook_url: docs/operating/runbooks.md#vivariumjobsgivenup

      - alert: VivariumJobsPaused
        expr: max by (job, database) (vivarium_jobs_paused) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The database {{ $labels.database }} runs no jobs and sends no requests"
          runbook_url: docs/operating/runbooks.md#vivariumjobspaused

      - alert: VivariumMailsGivenUp
        expr: sum by (job, database) (increase(vivarium_account_mails_total{outcome="given_up"}[1h])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The database {{ $labels.database }} has given up on account emails within the last hour"
          runbook_url: docs/operating/runbooks.md#vivariummailsgivenup

      - alert: VivariumBackupOld
        expr: |
          time() - max by (job) (max_over_time(vivarium_backup_last_success_timestamp_seconds[2d])) > 26 * 3600
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has had no backup of all databases for more than a day"
          runbook_url: docs/operating/runbooks.md#vivariumbackupold

      - alert: VivariumContinuousBackupBehind
        # From the newest time that any node has reported as covered, because a node forgets it when it restarts.
        # A backup that the configuration asks for is also missed if it never began, and for longer than a day.
        expr: |
          time() - max by (job) (max_over_time((time() - (vivarium_backup_follow_lag_seconds >= 0))[1d:1m]))
            > 300 < 24 * 3600
          or time() - max by (job) (vivarium_backup_restorable_timestamp_seconds >= 0) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup of {{ $labels.job }} is {{ $value | humanizeDuration }} behind"
          runbook_url: docs/operating/runbooks.md#vivariumcontinuousbackupbehind

      - alert: VivariumBackupFailing
        expr: max by (job, step) (vivarium_backup_failing) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The step {{ $labels.step }} of the backup of {{ $labels.job }} keeps failing"
          runbook_url: docs/operating/runbooks.md#vivariumbackupfailing

      - alert: VivariumBackupGap
        # A gap stays until its generations are deleted, so the alert ends a day after it was found.
        expr: |
          max by (job) (vivarium_backup_gap_timestamp_seconds > 0)
          unless max by (job) (vivarium_backup_gap_timestamp_seconds)
            <= max by (job) (max_over_time(vivarium_backup_gap_timestamp_seconds[1h] offset 1d))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The backup of {{ $labels.job }} has a gap before {{ $value | humanizeTimestamp }}"
          runbook_url: docs/operating/runbooks.md#vivariumbackupgap

      - alert: VivariumRequestsFailing
        expr: |
          sum by (job) (
            rate(vivarium_request_errors_total{code=~"UNAVAILABLE|DEADLINE_EXCEEDED|INTERNAL_SERVER_ERROR"}[5m])
            or rate(vivarium_sql_errors_total{sqlstate=~"57P03|08007|XX000"}[5m])
          ) > 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} fails {{ $value | humanize }} requests a second"
          runbook_url: docs/operating/runbooks.md#vivariumrequestsfailing

      - alert: VivariumOperationsSlow
        expr: |
          histogram_quantile(0.99, sum by (job, le) (rate(vivarium_request_duration_seconds_bucket[5m]))) > 1
          or histogram_quantile(0.99, sum by (job, le) (rate(vivarium_sql_statement_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile of {{ $labels.job }} is {{ $value | humanizeDuration }}"
          runbook_url: docs/operating/runbooks.md#vivariumoperationsslow

      - alert: VivariumManyConflicts
        expr: |
          sum by (job, database) (rate(vivarium_database_conflicts_total[5m])) > 1
          and sum by (job, database) (rate(vivarium_database_conflicts_total[5m]))
            / sum by (job, database) (rate(vivarium_database_operations_total[5m])) > 0.25
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The database {{ $labels.database }} has {{ $value | humanize }} conflicts a second"
          runbook_url: docs/operating/runbooks.md#vivariummanyconflicts
