# Prometheus alert rules for Ottla. The thresholds are starting points.
groups:
  - name: ottla
    rules:
      - alert: OttlaDown
        expr: up{job="ottla"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot reach the broker."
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
        expr: ottla_oldest_transaction_age_seconds > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A transaction has been open for over five minutes. /transactions shows what it holds back."
      - alert: OttlaConsumerGroupBehind
        expr: max by (instance, consumergroup, topic) (ottla_consumergroup_lag_seconds) > 600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} is over ten minutes behind in {{ $labels.topic }}."
      # It also fires for a librdkafka consumer that starts at the end of a partition which then stays silent.
      - alert: OttlaConsumerGroupNeverCommitted
        expr: ottla_consumergroup_uncommitted_lag > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} has committed nothing in a partition of {{ $labels.topic }} that has records."
      - alert: OttlaShareGroupBehind
        expr: max by (instance, sharegroup, topic) (ottla_sharegroup_lag_seconds) > 600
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
