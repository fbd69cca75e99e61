# promtool test rules grid.recording.test.yml
rule_files:
  - ../grid.recording.yml

evaluation_interval: 15s

tests:
  - name: rates and shares of two silos together
    interval: 15s
    input_series:
      - series: 'grid_operations_total{job="grid", instance="a", grid_keyspace="k", grid_operation="get", grid_outcome="ok"}'
        values: '0+180x40'
      - series: 'grid_operations_total{job="grid", instance="b", grid_keyspace="k", grid_operation="set", grid_outcome="overloaded"}'
        values: '0+60x40'
      - series: 'grid_keyspace_hits_total{job="grid", instance="a", grid_keyspace="k"}'
        values: '0+75x40'
      - series: 'grid_keyspace_misses_total{job="grid", instance="a", grid_keyspace="k"}'
        values: '0+25x40'
      - series: 'grid_replication_lag_time_seconds{job="grid", instance="a", grid_shard="1"}'
        values: '0.2x40'
      - series: 'grid_replication_lag_time_seconds{job="grid", instance="b", grid_shard="2"}'
        values: '7x40'
      - series: 'grid_shard_wanted{job="grid", instance="a", grid_shard="1"}'
        values: '3x40'
      - series: 'grid_shard_in_sync{job="grid", instance="a", grid_shard="1"}'
        values: '2x40'
    promql_expr_test:
      - expr: job:grid_operations:rate1m
        eval_time: 8m
        exp_samples:
          - labels: 'job:grid_operations:rate1m{job="grid"}'
            value: 16
      - expr: job:grid_operations_failed:rate1m
        eval_time: 8m
        exp_samples:
          - labels: 'job:grid_operations_failed:rate1m{job="grid"}'
            value: 4
      - expr: job:grid_operations_failed:ratio_rate5m
        eval_time: 8m
        exp_samples:
          - labels: 'job:grid_operations_failed:ratio_rate5m{job="grid"}'
            value: 0.25
      - expr: job:grid_replication_lag_time_seconds:max
        eval_time: 8m
        exp_samples:
          - labels: 'job:grid_replication_lag_time_seconds:max{job="grid"}'
            value: 7
      - expr: job_shard:grid_shard_missing:max
        eval_time: 8m
        exp_samples:
          - labels: 'job_shard:grid_shard_missing:max{job="grid", grid_shard="1"}'
            value: 1
      - expr: job_keyspace:grid_keyspace_hits:ratio_rate5m
        eval_time: 8m
        exp_samples:
          - labels: 'job_keyspace:grid_keyspace_hits:ratio_rate5m{job="grid", grid_keyspace="k"}'
            value: 0.75

  - name: a percentile by operation
    interval: 15s
    input_series:
      - series: 'grid_operation_duration_seconds_bucket{job="grid", instance="a", grid_operation="get", le="0.001"}'
        values: '0+50x40'
      - series: 'grid_operation_duration_seconds_bucket{job="grid", instance="a", grid_operation="get", le="0.0025"}'
        values: '0+100x40'
      - series: 'grid_operation_duration_seconds_bucket{job="grid", instance="a", grid_operation="get", le="+Inf"}'
        values: '0+100x40'
    promql_expr_test:
      - expr: job_operation:grid_operation_duration_seconds:p99_5m
        eval_time: 8m
        exp_samples:
          - labels: 'job_operation:grid_operation_duration_seconds:p99_5m{job="grid", grid_operation="get"}'
            value: 0.00247

  - name: the rate of a silo that pushes its metrics each minute
    interval: 1m
    input_series:
      - series: 'grid_operations_total{job="grid", instance="a", grid_outcome="ok"}'
        values: '0+600x5'
    promql_expr_test:
      - expr: job:grid_operations:rate1m
        eval_time: 3m30s
        exp_samples:
          - labels: 'job:grid_operations:rate1m{job="grid"}'
            value: 10

  - name: the series of a job match other results by job, whatever labels its clusters have
    interval: 15s
    input_series:
      - series: 'grid_operations_total{job="grid", namespace="a", grid_cluster="shop", grid_outcome="ok"}'
        values: '0+135x40'
      - series: 'grid_operations_total{job="grid", namespace="b", grid_cluster="shop", grid_outcome="timeout"}'
        values: '0+15x40'
      - series: 'grid_shard_in_sync{job="grid", namespace="a", grid_cluster="shop", grid_shard="0"}'
        values: '2x40'
      - series: 'grid_shard_wanted{job="grid", namespace="a", grid_cluster="shop", grid_shard="0"}'
        values: '3x40'
    promql_expr_test:
      - expr: job:grid_operations_failed:rate1m / sum by (job) (rate(grid_operations_total[1m]))
        eval_time: 6m
        exp_samples:
          - labels: '{job="grid"}'
            value: 0.1
      - expr: job:grid_operations_failed:ratio_rate5m * job:grid_operations:rate1m
        eval_time: 6m
        exp_samples:
          - labels: '{job="grid"}'
            value: 1
      - expr: max by (job, grid_shard) (grid_shard_wanted) - job_shard:grid_shard_in_sync:max + job_shard:grid_shard_missing:max
        eval_time: 6m
        exp_samples:
          - labels: '{job="grid", grid_shard="0"}'
            value: 2
      - expr: cluster:grid_operations:rate1m
        eval_time: 6m
        exp_samples:
          - labels: 'cluster:grid_operations:rate1m{job="grid", namespace="a", grid_cluster="shop"}'
            value: 9
          - labels: 'cluster:grid_operations:rate1m{job="grid", namespace="b", grid_cluster="shop"}'
            value: 1
