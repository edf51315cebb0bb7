# Prometheus alert rules for Ottla. The thresholds are starting points.
#
# The nodes of a cluster must share the labels `job`, `namespace` and `service`, and two clusters must differ in one of them. Every node
# reports the groups and transactions of the whole cluster, so the rules for those use only the leader's series.
groups:
  - name: ottla
    rules:
      - alert: OttlaDown
        expr: up{job="ottla"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot reach the broker."
      - alert: OttlaNotScraped
        expr: absent(up{job="ottla"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus has no target in the job ottla. No broker is running, or none is monitored."
      # A pod that is gone has no series, so the rule looks for the clusters of the last day. Silence it after removing one.
      - alert: OttlaUnavailable
        expr: max by (job, namespace, service) (max_over_time(ottla_ready[1d])) unless on (job, namespace, service) ottla_ready * ottla_is_leader == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node can acknowledge writes. Check the bucket, the WAL or the disk; /ready gives the reason."
      # A broker exits when its log fails, and is usually restarted before the next scrape.
      - alert: OttlaRestarting
        expr: changes(process_start_time_seconds[1h]) >= 3 and on (job, instance) max_over_time(ottla_ready[1h])
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "The broker has restarted at least three times in the last hour. Its last message before each exit gives the reason."
      # A node is also not ready while it replays the log at startup.
      - alert: OttlaNodeNotReady
        expr: ottla_ready == 0 unless ottla_is_spare == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "This node is not serving clients. /ready gives the reason."
      # A node that keeps serving is still ready, as when its clock is wrong or when all nodes share the fault.
      - alert: OttlaNodeFault
        expr: ottla_node_fault == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "This node reports the fault {{ $labels.reason }}. Its log output gives the details."
      - alert: OttlaObjectsNotDeleted
        expr: ottla_bucket_undeleted_objects > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The bucket refuses to delete some objects. The leader's log output names one of them."
      # With service discovery, a node that is gone has no `up` series. Silence this for a day after scaling down.
      - alert: OttlaNodeMissing
        expr: max by (job, namespace, service) (kafka_brokers) < max by (job, namespace, service) (max_over_time(kafka_brokers[1d]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster has fewer nodes than it had at some point in the last day."
      - alert: OttlaSpareMissing
        expr: max by (job, namespace, service) (ottla_spares) < max by (job, namespace, service) (max_over_time(ottla_spares[1d]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster has fewer ready spares than it had at some point in the last day."
      - alert: OttlaWalStalled
        expr: ottla_wal_stall_seconds > 30
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "Writes have waited over 30 seconds for the WAL. Check the database and its synchronous standby."
      # If the lag exceeds the growth of the log over a period, it includes data from before that period.
      - alert: OttlaWalNotCopied
        expr: ottla_wal_bucket_lag_bytes > ottla_log_durable_bytes - ottla_log_durable_bytes offset 1m
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Data more than a minute old exists only in the WAL, and no node can take over. Check the bucket."
      - alert: OttlaArchiveBehind
        expr: ottla_archive_lag_bytes > ottla_log_durable_bytes - ottla_log_durable_bytes offset 2m
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Data more than two minutes old is not in the archive yet, and would be lost if the disk failed."
      - alert: OttlaArchiveIncomplete
        expr: ottla_archive_backfill_bytes > 0 and ottla_archive_backfill_bytes >= ottla_archive_backfill_bytes offset 30m
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The upload of older data to a new archive makes no progress. The archive cannot be restored yet."
      - alert: OttlaLogFailed
        expr: ottla_log_failed == 1
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "The log has failed and the broker is not acknowledging writes. /ready gives the reason."
      - alert: OttlaDiskAlmostFull
        expr: ottla_disk_free_bytes < 2 * 1024 ^ 3
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Less than 2 GiB of disk space is free. Lower the retention or add space."
      - alert: OttlaDiskFilling
        expr: predict_linear(ottla_disk_free_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "At this rate the disk will be full within six hours."
      - alert: OttlaTransactionStuck
        expr: ottla_oldest_transaction_age_seconds > 300 and on (instance) ottla_is_leader == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A transaction has been open for over five minutes. /transactions shows which partitions it is blocking."
      # The counter starts at 0 with each leader, and the refusals usually precede its first scrape, so increase() would miss them.
      - alert: OttlaCommitsRefused
        expr: ottla_early_ack_refused_commits_total > 0 unless ottla_early_ack_refused_commits_total == ottla_early_ack_refused_commits_total offset 1h
        labels: { severity: critical }
        annotations:
          summary: "Commits were refused after several nodes crashed. Some applications hang after that; `ottla doctor` names them."
      - alert: OttlaConsumerGroupBehind
        expr: max by (instance, consumergroup, topic) (ottla_consumergroup_lag_seconds{consumergroup!~"ottla-redrive[.].*"}) > 600 and on (instance) ottla_is_leader == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} is over ten minutes behind in {{ $labels.topic }}."
      # This also fires for a librdkafka consumer that starts at the end of a partition that then receives no records.
      - alert: OttlaConsumerGroupNeverCommitted
        expr: ottla_consumergroup_uncommitted_lag{consumergroup!~"ottla-redrive[.].*"} > 0 and on (instance) ottla_is_leader == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} has no committed offset for a non-empty partition of {{ $labels.topic }}."
      - alert: OttlaShareGroupBehind
        expr: max by (instance, sharegroup, topic) (ottla_sharegroup_lag_seconds) > 600 and on (instance) ottla_is_leader == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Share group {{ $labels.sharegroup }} is over ten minutes behind in {{ $labels.topic }}."
      - alert: OttlaSlowDisk
        expr: histogram_quantile(0.99, rate(ottla_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile of log sync latency is above 250 ms."
      - alert: OttlaProducersWaiting
        expr: rate(ottla_produce_waited_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The log tail is full, so producers are waiting for the disk."
      - alert: OttlaProducersThrottled
        expr: rate(ottla_produce_throttled_total[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Producers are being throttled because maintenance cannot keep up."
      # Debt rises and falls with each job, so the rule compares its low points. Less than 1 GiB is ignored.
      - alert: OttlaMaintenanceDebtGrowing
        expr: min_over_time(ottla_maintenance_debt_bytes[30m]) > min_over_time(ottla_maintenance_debt_bytes[30m] offset 30m) > 1024 ^ 3
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.kind }} debt has been growing for over an hour."
      - alert: OttlaRunQuarantined
        expr: ottla_quarantined_runs > 0
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "A run is damaged, and some of its records may be unreadable. The console's overview page identifies it."
      - alert: OttlaRewritesFailing
        expr: increase(ottla_rewrites_failed_total[15m]) > 0
        for: 0m
        labels: { severity: warning }
        annotations:
          summary: "Runs cannot be written. The broker's log output gives the reason."
      - alert: OttlaFilesAlmostExhausted
        expr: process_open_fds / process_max_fds > 0.8 and on (instance) ottla_build_info
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Over 80% of the file descriptors are in use."
      - alert: OttlaConnectionsTurnedAway
        expr: increase(ottla_connections_turned_away_total[10m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "New connections are closed because of a limit. The broker's log output names it."
      - alert: OttlaLimitReached
        expr: increase(ottla_limit_reached_total[10m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Clients have reached a limit: {{ $labels.limit }}."
      # Finished transactions give way at 75%, so they don't trigger this.
      - alert: OttlaStateAlmostFull
        expr: sum without (of) (ottla_state_bytes) > 0.8 * ottla_state_limit_bytes
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The stored state is near its limit. Delete unused topics or groups, or raise ottla.memory.limit.bytes."
      - alert: OttlaStateRejected
        expr: increase(ottla_state_refusals_total[10m]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "New topics, groups or transactional ids are rejected for lack of memory. The leader's log names the cause."
      - alert: OttlaSeriesLeftOut
        expr: ottla_series_left_out > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Some partitions or groups have no metrics. Raise ottla.metrics.series.max."
      - alert: OttlaCertificateExpiring
        expr: ottla_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A listener certificate expires within two weeks."
      - alert: OttlaOutboxStopped
        expr: sum by (job, namespace, service, outbox) (ottla_outbox_state{state=~"starting|waiting|blocked|stopped|unconfigured|paused"}) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "The outbox {{ $labels.outbox }} is not publishing. `ottla outbox describe` says why."
      - alert: OttlaOutboxLagging
        expr: ottla_outbox_lag_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The outbox {{ $labels.outbox }} is more than a minute behind its database."
      - alert: OttlaOutboxRetainsWal
        expr: ottla_outbox_retained_wal_bytes > 5e9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "An outbox's replication slot retains more than 5 GB of its database's WAL."
      - alert: OttlaOutboxWithholdsInput
        expr: ottla_outbox_withheld_inputs > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "A topic is not served, because the positions in the database of the outbox {{ $labels.outbox }} may not match it."
      - alert: OttlaOutboxRecovered
        expr: increase(ottla_outbox_recoveries_total[15m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The outbox {{ $labels.outbox }} has lost its replication slot, and has recovered from its table."
