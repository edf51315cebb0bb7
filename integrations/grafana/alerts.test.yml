# Failures that static targets cannot show. Run with `promtool test rules alerts.test.yml`.
rule_files: [alerts.yml]
tests:
  - name: all pods are gone
    interval: 1m
    input_series:
      - { series: 'up{job="ottla", service="shop", instance="a"}', values: 1x10 stale }
      - { series: 'ottla_ready{job="ottla", service="shop", instance="a"}', values: 1x10 stale }
      - { series: 'ottla_is_leader{job="ottla", service="shop", instance="a"}', values: 1x10 stale }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 10m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing", severity="critical"})
        eval_time: 1h
        exp_samples:
          - { labels: '{alertname="OttlaNotScraped"}', value: 1 }
          - { labels: '{alertname="OttlaUnavailable"}', value: 1 }

  - name: a healthy release hides neither an unready one nor one without pods
    interval: 1m
    input_series:
      - { series: 'up{job="ottla", namespace="events", service="healthy", instance="a"}', values: 1x20 }
      - { series: 'ottla_ready{job="ottla", namespace="events", service="healthy", instance="a"}', values: 1x20 }
      - { series: 'ottla_is_leader{job="ottla", namespace="events", service="healthy", instance="a"}', values: 1x20 }
      - { series: 'ottla_ready{job="ottla", namespace="events", service="unready", instance="b"}', values: 0x20 }
      - { series: 'ottla_is_leader{job="ottla", namespace="events", service="unready", instance="b"}', values: 1x20 }
      - { series: 'ottla_ready{job="ottla", namespace="events", service="gone", instance="c"}', values: 1x5 stale }
      - { series: 'ottla_is_leader{job="ottla", namespace="events", service="gone", instance="c"}', values: 1x5 stale }
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertstate="firing", severity="critical"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="OttlaUnavailable", service="unready"}', value: 1 }
          - { labels: '{alertname="OttlaUnavailable", service="gone"}', value: 1 }

  - name: repeated restarts of a broker count, but neither a single one nor those of other programs
    interval: 1m
    input_series:
      - { series: 'up{job="ottla", instance="a"}', values: 1x20 }
      - { series: 'ottla_ready{job="ottla", instance="a"}', values: 1x20 }
      - { series: 'ottla_is_leader{job="ottla", instance="a"}', values: 1x20 }
      - { series: 'process_start_time_seconds{job="ottla", instance="a"}', values: 0x4 300x4 600x4 900x5 }
      - { series: 'ottla_ready{job="ottla", instance="b"}', values: 1x20 }
      - { series: 'process_start_time_seconds{job="ottla", instance="b"}', values: 0x9 600x10 }
      - { series: 'process_start_time_seconds{job="other", instance="c"}', values: 0+60x20 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing", severity="critical"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="OttlaRestarting", instance="a"}', value: 1 }

  - name: a ready spare is healthy, but one that is no longer ready is missed
    interval: 1m
    input_series:
      - { series: 'up{job="ottla", instance="a"}', values: 1x30 }
      - { series: 'ottla_ready{job="ottla", instance="a"}', values: 1x30 }
      - { series: 'ottla_is_leader{job="ottla", instance="a"}', values: 1x30 }
      - { series: 'ottla_spares{job="ottla", instance="a"}', values: 1x15 0x14 }
      - { series: 'ottla_ready{job="ottla", instance="b"}', values: 0x30 }
      - { series: 'ottla_is_spare{job="ottla", instance="b"}', values: 1x15 0x14 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 15m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="OttlaNodeNotReady"}', value: 1 }
          - { labels: '{alertname="OttlaSpareMissing"}', value: 1 }

  - name: a slow upload to a new archive is healthy, but a stuck one is not
    interval: 1m
    input_series:
      - { series: 'up{job="ottla", instance="slow"}', values: 1x60 }
      - { series: 'ottla_archive_backfill_bytes{job="ottla", instance="slow"}', values: 1000-1x60 }
      - { series: 'ottla_archive_backfill_bytes{job="ottla", instance="stuck"}', values: 1000x60 }
      - { series: 'ottla_archive_backfill_bytes{job="ottla", instance="complete"}', values: 0x60 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - { labels: '{alertname="OttlaArchiveIncomplete", instance="stuck"}', value: 1 }
