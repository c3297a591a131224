# Prometheus alert rules. Each cluster is one job, whose name starts with "holdfast".
# The Helm chart narrows the job matcher to its own release, so write the matcher the same way in every rule.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoQuorum
        expr: max by (job) (holdfast_cluster_quorum{job=~"holdfast.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The metadata has no quorum. All requests fail.
          runbook_url: docs/operations/runbook.md#holdfastnoquorum

      - alert: HoldfastPartitionUnavailable
        expr: max by (job, partition) (holdfast_partition_up{job=~"holdfast.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partition {{ $labels.partition }} is unavailable. Requests for its buckets fail."
          runbook_url: docs/operations/runbook.md#holdfastpartitionunavailable

      - alert: HoldfastDataLost
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code="data_lost"}) > 0
        labels: {severity: critical}
        annotations:
          summary: Some data has too few intact shards to be read.
          runbook_url: docs/operations/runbook.md#holdfastdatalost

      - alert: HoldfastDataUnavailable
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"groups_unreadable|packs_unreadable"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Some data cannot be read while devices are down.
          runbook_url: docs/operations/runbook.md#holdfastdataunavailable

      - alert: HoldfastWritesRefused
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"writes_refused|metadata_full"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster refuses writes.
          runbook_url: docs/operations/runbook.md#holdfastwritesrefused

      - alert: HoldfastCritical
        expr: max by (job) (holdfast_health_level{job=~"holdfast.*"}) == 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A host reports critical cluster health.
          runbook_url: docs/operations/runbook.md#holdfastcritical

      - alert: HoldfastMetricsMissing
        expr: absent(up{job=~"holdfast.*"} == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus can scrape no Holdfast host.
          runbook_url: docs/operations/runbook.md#holdfastmetricsmissing

      - alert: HoldfastHostDown
        expr: max by (job) (holdfast_cluster_hosts{job=~"holdfast.*", state="down"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A host is down.
          runbook_url: docs/operations/runbook.md#holdfasthostdown

      - alert: HoldfastScrapeFailed
        expr: up{job=~"holdfast.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook_url: docs/operations/runbook.md#holdfastscrapefailed

      - alert: HoldfastHostNotReady
        expr: holdfast_ready{job=~"holdfast.*"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs but is not ready."
          runbook_url: docs/operations/runbook.md#holdfasthostnotready

      - alert: HoldfastPartitionDegraded
        expr: max by (job, partition) (holdfast_partition_members_down{job=~"holdfast.*"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Partition {{ $labels.partition }} has a member down."
          runbook_url: docs/operations/runbook.md#holdfastpartitiondegraded

      - alert: HoldfastDeviceDown
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"device_down|device_hung"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A disk is out of service on a host that is up.
          runbook_url: docs/operations/runbook.md#holdfastdevicedown

      - alert: HoldfastDeviceSick
        expr: max by (job, code, host, path) (holdfast_device_fault{job=~"holdfast.*", code=~"device_slow|device_read_errors"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk {{ $labels.host }}:{{ $labels.path }} is sick: {{ $labels.code }}."
          runbook_url: docs/operations/runbook.md#holdfastdevicesick

      - alert: HoldfastRedundancyLow
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"groups_at_risk|groups_degraded|packs_degraded|placement_stuck|rebuild_held"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Some data has had reduced redundancy for 30 minutes.
          runbook_url: docs/operations/runbook.md#holdfastredundancylow

      - alert: HoldfastPoolNearlyFull
        expr: min by (job, pool) (holdfast_pool_usable_free_bytes{job=~"holdfast.*"} / holdfast_pool_usable_bytes{job=~"holdfast.*"}) < 0.2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Pool {{ $labels.pool }} has less than 20% free space."
          runbook_url: docs/operations/runbook.md#holdfastpoolnearlyfull

      - alert: HoldfastBadShards
        expr: increase(holdfast_bad_shards_total{job=~"holdfast.*"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} read missing or damaged shards in the last hour."
          runbook_url: docs/operations/runbook.md#holdfastbadshards

      - alert: HoldfastScrubOverdue
        expr: max by (job) (holdfast_cluster_scrub_age_seconds{job=~"holdfast.*"}) > 28 * 86400
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: A device has not been fully scrubbed for 28 days.
          runbook_url: docs/operations/runbook.md#holdfastscruboverdue

      - alert: HoldfastArchiveBehind
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code="archive_behind"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The metadata archive is behind.
          runbook_url: docs/operations/runbook.md#holdfastarchivebehind

      - alert: HoldfastBackupSuperseded
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code="backup_superseded"}) > 0
        labels: {severity: critical}
        annotations:
          summary: Another site has taken over the backup, and this site is read-only.
          runbook_url: docs/operations/runbook.md#holdfastbackupsuperseded

      - alert: HoldfastStandbyBehind
        expr: >-
          max by (job) (1 - holdfast_standby_ready{job=~"holdfast.*"}) > 0
          or max by (job) (holdfast_health_reasons{job=~"holdfast.*", code="standby_behind"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A standby is behind or failing.
          runbook_url: docs/operations/runbook.md#holdfaststandbybehind

      - alert: HoldfastBackupFailing
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"backup_failing|backup_stopped|backup_diverged"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The backup's target is failing.
          runbook_url: docs/operations/runbook.md#holdfastbackupfailing

      - alert: HoldfastBackupBehind
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"backup_behind|backup_reseeding"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The backup's recovery point is more than 5 minutes old, or does not advance.
          runbook_url: docs/operations/runbook.md#holdfastbackupbehind

      - alert: HoldfastBackupDamaged
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"backup_damaged|backup_packs_lost|backup_history_lost"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The backup lacks data that a restore needs.
          runbook_url: docs/operations/runbook.md#holdfastbackupdamaged

      - alert: HoldfastBackupUnverified
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"backup_unverified|backup_drill_failed|backup_drill_overdue"}) > 0
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: The backup has not been verified for 3 days, or its drill failed or is overdue.
          runbook_url: docs/operations/runbook.md#holdfastbackupunverified

      - alert: HoldfastBackupAttention
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"backup_not_pruned|backup_jobs_paused"}) > 0
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: Expired backup objects cannot be deleted, or jobs are paused after a restore.
          runbook_url: docs/operations/runbook.md#holdfastbackupattention

      - alert: HoldfastCollectionStopped
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code="collection_stopped"}) > 0
        labels: {severity: warning}
        annotations:
          summary: Garbage collection stopped after a failed audit.
          runbook_url: docs/operations/runbook.md#holdfastcollectionstopped

      - alert: HoldfastClockSkew
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code="clock_skew"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A host's clock differs from the others by more than 30 seconds.
          runbook_url: docs/operations/runbook.md#holdfastclockskew

      - alert: HoldfastClockJump
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code="clock_jump"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The time has jumped, and will be accepted unless it is corrected.
          runbook_url: docs/operations/runbook.md#holdfastclockjump

      - alert: HoldfastMemberSick
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"member_stalled|metadata_disk_slow"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A metadata member's log does not advance, or its disk is slow.
          runbook_url: docs/operations/runbook.md#holdfastmembersick

      - alert: HoldfastCertificateExpiring
        expr: max by (job) (holdfast_health_reasons{job=~"holdfast.*", code=~"certificate_expiring|certificate_expired|acme_failing|acme_overdue"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A certificate cannot be renewed, expires soon or has expired.
          runbook_url: docs/operations/runbook.md#holdfastcertificateexpiring

      - alert: HoldfastNearLimit
        expr: max by (job, code) (holdfast_health_reasons{job=~"holdfast.*", code=~"metadata_disk_nearly_full|sync_connections_near_limit|spool_full|hosts_near_limit|devices_near_limit|metadata_near_limit|partition_advised"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster is near a limit: {{ $labels.code }}."
          runbook_url: docs/operations/runbook.md#holdfastnearlimit

      - alert: HoldfastPartitionBusy
        expr: max by (job, partition) (holdfast_partition_busy_percent{job=~"holdfast.*"}) >= 60
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Partition {{ $labels.partition }} has a saturated leader."
          runbook_url: docs/operations/runbook.md#holdfastpartitionbusy

      - alert: HoldfastRequestErrors
        expr: |-
          sum by (job) (rate(holdfast_s3_requests_total{job=~"holdfast.*", status=~"5.."}[5m]))
            / sum by (job) (rate(holdfast_s3_requests_total{job=~"holdfast.*"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than 5% of S3 requests fail with a server error.
          runbook_url: docs/operations/runbook.md#holdfastrequesterrors

      - alert: HoldfastMetadataSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(holdfast_raft_commit_seconds_bucket{job=~"holdfast.*"}[5m]))) > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: More than 1% of metadata commits take over half a second.
          runbook_url: docs/operations/runbook.md#holdfastmetadataslow

      - alert: HoldfastDeliveryDelayed
        expr: max by (job, kind) (holdfast_delivery_delay_seconds{job=~"holdfast.*"}) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A target of {{ $labels.kind }} is failing or lagging."
          runbook_url: docs/operations/runbook.md#holdfastdeliverydelayed

      - alert: HoldfastDeliveryBehind
        expr: max by (job, bucket, reader) (holdfast_journal_unread_changes{job=~"holdfast.*"}) > 1000
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.reader }} is over 1000 changes behind on bucket {{ $labels.bucket }}."
          runbook_url: docs/operations/runbook.md#holdfastdeliverybehind

      - alert: HoldfastSearchFailing
        expr: max by (job, instance) (holdfast_search_state{job=~"holdfast.*", state="failing"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The search index of {{ $labels.instance }} is failing."
          runbook_url: docs/operations/runbook.md#holdfastsearchfailing

      - alert: HoldfastWarning
        expr: max by (job) (holdfast_health_level{job=~"holdfast.*"}) >= 1
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: The cluster's health has not been ok for an hour.
          runbook_url: docs/operations/runbook.md#holdfastwarning
