# Run with "promtool test rules". Each fault starts at minute 10. The alert is silent before its `for` has passed, and then fires.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'holdfast_cluster_quorum{job="holdfast", instance="h1"}'
        values: 1x9 0x90
    alert_rule_test:
      - {alertname: HoldfastNoQuorum, eval_time: 10m}
      - alertname: HoldfastNoQuorum
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast}
            exp_annotations:
              summary: The metadata has no quorum. All requests fail.
              runbook_url: docs/operations/runbook.md#holdfastnoquorum

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="data_lost"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastDataLost, eval_time: 9m}
      - alertname: HoldfastDataLost
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast}
            exp_annotations:
              summary: Some data has too few intact shards to be read.
              runbook_url: docs/operations/runbook.md#holdfastdatalost

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="groups_unreadable"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastDataUnavailable, eval_time: 10m}
      - alertname: HoldfastDataUnavailable
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast}
            exp_annotations:
              summary: Some data cannot be read while devices are down.
              runbook_url: docs/operations/runbook.md#holdfastdataunavailable

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="writes_refused"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastWritesRefused, eval_time: 10m}
      - alertname: HoldfastWritesRefused
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast}
            exp_annotations:
              summary: The cluster refuses writes.
              runbook_url: docs/operations/runbook.md#holdfastwritesrefused

  - interval: 1m
    input_series:
      - series: 'holdfast_health_level{job="holdfast", instance="h1"}'
        values: 1x9 2x90
    alert_rule_test:
      - {alertname: HoldfastCritical, eval_time: 14m}
      - alertname: HoldfastCritical
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast}
            exp_annotations:
              summary: A host reports critical cluster health.
              runbook_url: docs/operations/runbook.md#holdfastcritical

  - interval: 1m
    input_series:
      - series: 'up{job="holdfast", instance="h1"}'
        values: 1x9 0x90
    alert_rule_test:
      - {alertname: HoldfastMetricsMissing, eval_time: 14m}
      - alertname: HoldfastMetricsMissing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus can scrape no Holdfast host.
              runbook_url: docs/operations/runbook.md#holdfastmetricsmissing

  - interval: 1m
    input_series:
      - series: 'holdfast_cluster_hosts{job="holdfast", instance="h1", state="down"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastHostDown, eval_time: 14m}
      - alertname: HoldfastHostDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: A host is down.
              runbook_url: docs/operations/runbook.md#holdfasthostdown

  - interval: 1m
    input_series:
      - series: 'up{job="holdfast", instance="h1"}'
        values: 1x9 0x90
    alert_rule_test:
      - {alertname: HoldfastScrapeFailed, eval_time: 14m}
      - alertname: HoldfastScrapeFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, instance: h1}
            exp_annotations:
              summary: Prometheus cannot scrape h1.
              runbook_url: docs/operations/runbook.md#holdfastscrapefailed

  - interval: 1m
    input_series:
      - series: 'holdfast_ready{job="holdfast", instance="h1"}'
        values: 1x9 0x90
    alert_rule_test:
      - {alertname: HoldfastHostNotReady, eval_time: 19m}
      - alertname: HoldfastHostNotReady
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, instance: h1}
            exp_annotations:
              summary: h1 runs but is not ready.
              runbook_url: docs/operations/runbook.md#holdfasthostnotready

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="device_down"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastDeviceDown, eval_time: 14m}
      - alertname: HoldfastDeviceDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: A disk is out of service on a host that is up.
              runbook_url: docs/operations/runbook.md#holdfastdevicedown

  - interval: 1m
    input_series:
      - series: 'holdfast_device_fault{job="holdfast", instance="h1", code="device_slow", device="7", host="h2", path="/d"}'
        values: 1x90
    alert_rule_test:
      - {alertname: HoldfastDeviceSick, eval_time: 4m}
      - alertname: HoldfastDeviceSick
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, code: device_slow, host: h2, path: /d}
            exp_annotations:
              summary: "The disk h2:/d is sick: device_slow."
              runbook_url: docs/operations/runbook.md#holdfastdevicesick

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="packs_degraded"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastRedundancyLow, eval_time: 39m}
      - alertname: HoldfastRedundancyLow
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: Some data has had reduced redundancy for 30 minutes.
              runbook_url: docs/operations/runbook.md#holdfastredundancylow

  - interval: 1m
    input_series:
      - series: 'holdfast_pool_usable_free_bytes{job="holdfast", instance="h1", pool="0"}'
        values: 21x9 19x90
      - series: 'holdfast_pool_usable_bytes{job="holdfast", instance="h1", pool="0"}'
        values: 100x100
    alert_rule_test:
      - {alertname: HoldfastPoolNearlyFull, eval_time: 24m}
      - alertname: HoldfastPoolNearlyFull
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, pool: "0"}
            exp_annotations:
              summary: Pool 0 has less than 20% free space.
              runbook_url: docs/operations/runbook.md#holdfastpoolnearlyfull

  - interval: 1m
    input_series:
      - series: 'holdfast_bad_shards_total{job="holdfast", instance="h1"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBadShards, eval_time: 9m}
      - alertname: HoldfastBadShards
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, instance: h1}
            exp_annotations:
              summary: h1 read missing or damaged shards in the last hour.
              runbook_url: docs/operations/runbook.md#holdfastbadshards

  - interval: 1m
    input_series:
      - series: 'holdfast_cluster_scrub_age_seconds{job="holdfast", instance="h1"}'
        values: 2419200x9 2419201x90
    alert_rule_test:
      - {alertname: HoldfastScrubOverdue, eval_time: 69m}
      - alertname: HoldfastScrubOverdue
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: A device has not been fully scrubbed for 28 days.
              runbook_url: docs/operations/runbook.md#holdfastscruboverdue

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="archive_behind"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastArchiveBehind, eval_time: 24m}
      - alertname: HoldfastArchiveBehind
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: The metadata archive is behind.
              runbook_url: docs/operations/runbook.md#holdfastarchivebehind

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="collection_stopped"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastCollectionStopped, eval_time: 9m}
      - alertname: HoldfastCollectionStopped
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: Garbage collection stopped after a failed audit.
              runbook_url: docs/operations/runbook.md#holdfastcollectionstopped

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="certificate_expiring"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastCertificateExpiring, eval_time: 24m}
      - alertname: HoldfastCertificateExpiring
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: A certificate cannot be renewed, expires soon or has expired.
              runbook_url: docs/operations/runbook.md#holdfastcertificateexpiring

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="clock_skew"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastClockSkew, eval_time: 14m}
      - alertname: HoldfastClockSkew
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: A host's clock differs from the others by more than 30 seconds.
              runbook_url: docs/operations/runbook.md#holdfastclockskew

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="clock_jump"}'
        values: 1x90
    alert_rule_test:
      - {alertname: HoldfastClockJump, eval_time: 4m}
      - alertname: HoldfastClockJump
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast}
            exp_annotations:
              summary: The time has jumped, and will be accepted unless it is corrected.
              runbook_url: docs/operations/runbook.md#holdfastclockjump

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="member_stalled"}'
        values: 1x90
    alert_rule_test:
      - {alertname: HoldfastMemberSick, eval_time: 4m}
      - alertname: HoldfastMemberSick
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: A metadata member's log does not advance, or its disk is slow.
              runbook_url: docs/operations/runbook.md#holdfastmembersick

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="sync_connections_near_limit"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastNearLimit, eval_time: 24m}
      - alertname: HoldfastNearLimit
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, code: sync_connections_near_limit}
            exp_annotations:
              summary: "The cluster is near a limit: sync_connections_near_limit."
              runbook_url: docs/operations/runbook.md#holdfastnearlimit

  - interval: 1m
    input_series:
      - series: 'holdfast_s3_requests_total{job="holdfast", instance="h1", status="503"}'
        values: 0x9 60+60x90
      - series: 'holdfast_s3_requests_total{job="holdfast", instance="h1", status="200"}'
        values: 0+60x100
    alert_rule_test:
      - {alertname: HoldfastRequestErrors, eval_time: 19m}
      - alertname: HoldfastRequestErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: More than 5% of S3 requests fail with a server error.
              runbook_url: docs/operations/runbook.md#holdfastrequesterrors

  - interval: 1m
    input_series:
      - series: 'holdfast_raft_commit_seconds_bucket{job="holdfast", instance="h1", le="0.4096"}'
        values: 0+60x9 540x90
      - series: 'holdfast_raft_commit_seconds_bucket{job="holdfast", instance="h1", le="0.8192"}'
        values: 0+60x100
      - series: 'holdfast_raft_commit_seconds_bucket{job="holdfast", instance="h1", le="+Inf"}'
        values: 0+60x100
    alert_rule_test:
      - {alertname: HoldfastMetadataSlow, eval_time: 24m}
      - alertname: HoldfastMetadataSlow
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: More than 1% of metadata commits take over half a second.
              runbook_url: docs/operations/runbook.md#holdfastmetadataslow

  - interval: 1m
    input_series:
      - series: 'holdfast_journal_unread_changes{job="holdfast", instance="h1", bucket="photos", reader="webhook a"}'
        values: 1000x9 1001x90
    alert_rule_test:
      - {alertname: HoldfastDeliveryBehind, eval_time: 39m}
      - alertname: HoldfastDeliveryBehind
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, bucket: photos, reader: webhook a}
            exp_annotations:
              summary: webhook a is over 1000 changes behind on bucket photos.
              runbook_url: docs/operations/runbook.md#holdfastdeliverybehind

  - interval: 1m
    input_series:
      - series: 'holdfast_delivery_delay_seconds{job="holdfast", instance="h1", kind="replication"}'
        values: 300x9 301x90
    alert_rule_test:
      - {alertname: HoldfastDeliveryDelayed, eval_time: 14m}
      - alertname: HoldfastDeliveryDelayed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, kind: replication}
            exp_annotations:
              summary: A target of replication is failing or lagging.
              runbook_url: docs/operations/runbook.md#holdfastdeliverydelayed

  - interval: 1m
    input_series:
      - series: 'holdfast_health_level{job="holdfast", instance="h1"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastWarning, eval_time: 69m}
      - alertname: HoldfastWarning
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: The cluster's health has not been ok for an hour.
              runbook_url: docs/operations/runbook.md#holdfastwarning

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_superseded"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupSuperseded, eval_time: 9m}
      - alertname: HoldfastBackupSuperseded
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast}
            exp_annotations:
              summary: Another site has taken over the backup, and this site is read-only.
              runbook_url: docs/operations/runbook.md#holdfastbackupsuperseded

  - interval: 1m
    input_series:
      - series: 'holdfast_standby_ready{job="holdfast-west", instance="h1"}'
        values: 1x9 0x90
    alert_rule_test:
      - {alertname: HoldfastStandbyBehind, eval_time: 14m}
      - alertname: HoldfastStandbyBehind
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast-west}
            exp_annotations:
              summary: A standby is behind or failing.
              runbook_url: docs/operations/runbook.md#holdfaststandbybehind

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_failing"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupFailing, eval_time: 14m}
      - alertname: HoldfastBackupFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: The backup's target is failing.
              runbook_url: docs/operations/runbook.md#holdfastbackupfailing

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_behind"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupBehind, eval_time: 19m}
      - alertname: HoldfastBackupBehind
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: The backup's recovery point is more than 5 minutes old, or does not advance.
              runbook_url: docs/operations/runbook.md#holdfastbackupbehind

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_reseeding"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupBehind, eval_time: 19m}
      - alertname: HoldfastBackupBehind
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: The backup's recovery point is more than 5 minutes old, or does not advance.
              runbook_url: docs/operations/runbook.md#holdfastbackupbehind

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_damaged"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupDamaged, eval_time: 14m}
      - alertname: HoldfastBackupDamaged
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: The backup lacks data that a restore needs.
              runbook_url: docs/operations/runbook.md#holdfastbackupdamaged

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_packs_lost"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupDamaged, eval_time: 14m}
      - alertname: HoldfastBackupDamaged
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: The backup lacks data that a restore needs.
              runbook_url: docs/operations/runbook.md#holdfastbackupdamaged

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_unverified"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupUnverified, eval_time: 69m}
      - alertname: HoldfastBackupUnverified
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: The backup has not been verified for 3 days, or its drill failed or is overdue.
              runbook_url: docs/operations/runbook.md#holdfastbackupunverified

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_not_pruned"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupAttention, eval_time: 69m}
      - alertname: HoldfastBackupAttention
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: Expired backup objects cannot be deleted, or jobs are paused after a restore.
              runbook_url: docs/operations/runbook.md#holdfastbackupattention

  - interval: 1m
    input_series:
      - series: 'holdfast_health_reasons{job="holdfast", instance="h1", code="backup_jobs_paused"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastBackupAttention, eval_time: 69m}
      - alertname: HoldfastBackupAttention
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast}
            exp_annotations:
              summary: Expired backup objects cannot be deleted, or jobs are paused after a restore.
              runbook_url: docs/operations/runbook.md#holdfastbackupattention

  - interval: 1m
    input_series:
      - series: 'holdfast_search_state{job="holdfast", instance="h1", state="failing"}'
        values: 0x9 1x30
      - series: 'holdfast_search_state{job="holdfast", instance="h2", state="building"}'
        values: 1x40
    alert_rule_test:
      - {alertname: HoldfastSearchFailing, eval_time: 24m}
      - alertname: HoldfastSearchFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, instance: h1}
            exp_annotations:
              summary: The search index of h1 is failing.
              runbook_url: docs/operations/runbook.md#holdfastsearchfailing

  - interval: 1m
    input_series:
      - series: 'holdfast_partition_up{job="holdfast", instance="h1", partition="0"}'
        values: 1x100
      - series: 'holdfast_partition_up{job="holdfast", instance="h1", partition="1"}'
        values: 1x9 0x90
    alert_rule_test:
      - {alertname: HoldfastPartitionUnavailable, eval_time: 10m}
      - alertname: HoldfastPartitionUnavailable
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast, partition: "1"}
            exp_annotations:
              summary: Partition 1 is unavailable. Requests for its buckets fail.
              runbook_url: docs/operations/runbook.md#holdfastpartitionunavailable

  - interval: 1m
    input_series:
      - series: 'holdfast_partition_members_down{job="holdfast", instance="h1", partition="0"}'
        values: 0x100
      - series: 'holdfast_partition_members_down{job="holdfast", instance="h1", partition="1"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: HoldfastPartitionDegraded, eval_time: 24m}
      - alertname: HoldfastPartitionDegraded
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, partition: "1"}
            exp_annotations:
              summary: Partition 1 has a member down.
              runbook_url: docs/operations/runbook.md#holdfastpartitiondegraded

  - interval: 1m
    input_series:
      - series: 'holdfast_partition_busy_percent{job="holdfast", instance="h1", partition="0"}'
        values: 59x100
      - series: 'holdfast_partition_busy_percent{job="holdfast", instance="h1", partition="1"}'
        values: 59x9 60x90
    alert_rule_test:
      - {alertname: HoldfastPartitionBusy, eval_time: 39m}
      - alertname: HoldfastPartitionBusy
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast, partition: "1"}
            exp_annotations:
              summary: Partition 1 has a saturated leader.
              runbook_url: docs/operations/runbook.md#holdfastpartitionbusy
