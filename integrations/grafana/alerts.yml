# Prometheus alert rules for Ottla. The thresholds are starting points.
#
# The nodes of a cluster must share the labels `job` and, if there is one, `namespace`. Every node knows the groups and
# transactions of the whole cluster, so the rules about them use the leader's series alone.
groups:
  - name: ottla
    rules:
      - alert: OttlaDown
        expr: up{job="ottla"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot reach the broker."
      - alert: OttlaUnavailable
        expr: max by (job, namespace) (ottla_ready * ottla_is_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node can acknowledge writes. Check the bucket, the WAL or the disk; /ready gives the reason."
      # A node is also not ready while it replays the log after a start.
      - alert: OttlaNodeNotReady
        expr: ottla_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "This node serves no clients. /ready gives the reason."
      # With service discovery, a node that is gone has no `up` series. Silence this for a day after scaling down.
      - alert: OttlaNodeMissing
        expr: max by (job, namespace) (kafka_brokers) < max by (job, namespace) (max_over_time(kafka_brokers[1d]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster has fewer nodes than it had within the last day."
      - alert: OttlaWalStalled
        expr: ottla_wal_stall_seconds > 30
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "Writes have waited over 30 seconds for the WAL. Check the database and its synchronous standby."
      # A lag that exceeds the growth of the log in some period includes data from before that period.
      - alert: OttlaWalNotCopied
        expr: ottla_wal_bucket_lag_bytes > ottla_log_durable_bytes - ottla_log_durable_bytes offset 1m
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Data that is over a minute old is only in the WAL, and no node can take over. Check the bucket."
      - alert: OttlaArchiveBehind
        expr: ottla_archive_lag_bytes > ottla_log_durable_bytes - ottla_log_durable_bytes offset 2m
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The archive lacks data that is over two minutes old, which would be lost with the disk."
      - alert: OttlaLogFailed
        expr: ottla_log_failed == 1
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "The log has failed and the broker acknowledges nothing. /ready gives the reason."
      - alert: OttlaDiskAlmostFull
        expr: ottla_disk_free_bytes < 2 * 1024 ^ 3
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Less than 2 GiB is free. Lower the retention or add space."
      - alert: OttlaDiskFilling
        expr: predict_linear(ottla_disk_free_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "At this rate the disk is full within six hours."
      - alert: OttlaTransactionStuck
        expr: ottla_oldest_transaction_age_seconds > 300 and on (instance) ottla_is_leader == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A transaction has been open for over five minutes. /transactions shows what it holds back."
      - alert: OttlaConsumerGroupBehind
        expr: max by (instance, consumergroup, topic) (ottla_consumergroup_lag_seconds) > 600 and on (instance) ottla_is_leader == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} is over ten minutes behind in {{ $labels.topic }}."
      # It also fires for a librdkafka consumer that starts at the end of a partition which then stays silent.
      - alert: OttlaConsumerGroupNeverCommitted
        expr: ottla_consumergroup_uncommitted_lag > 0 and on (instance) ottla_is_leader == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} has committed nothing in a partition of {{ $labels.topic }} that has records."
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
          summary: "One in a hundred syncs of the log takes over 250 ms."
      - alert: OttlaProducersWaiting
        expr: rate(ottla_produce_waited_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The tail of the log is full, so producers wait for the disk."
      - alert: OttlaProducersThrottled
        expr: rate(ottla_produce_throttled_total[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Producers are slowed down because maintenance cannot keep up."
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
          summary: "A run is damaged, and some of its records may be unreadable. The console's overview names it."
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
          summary: "Over 80 % of the file descriptors are in use."
      - alert: OttlaCertificateExpiring
        expr: ottla_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A certificate of a listener expires within two weeks."
