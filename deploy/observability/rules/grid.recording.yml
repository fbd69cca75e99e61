# Series that the dashboard and the alerts query repeatedly. Names follow level:metric:operations.
# See grid.alerts.yml for the labels that identify a cluster, and for the purpose of last_over_time(...[150s]).
groups:
  - name: grid.recording
    rules:
      # A silo that pushes its metrics has only one sample in a minute.
      - record: cluster:grid_operations:rate1m
        expr: |
          sum by (grid_cluster, cluster, namespace, job) (
            rate(grid_operations_total[1m]) or (irate(grid_operations_total[150s]) and grid_operations_total)
          )

      # Rejected or indeterminate operations. A missing key or a failed condition is not a failure. Neither is the series without an
      # outcome, into which OpenTelemetry merges the series beyond its limit.
      - record: cluster:grid_operations_failed:rate1m
        expr: |
          sum by (grid_cluster, cluster, namespace, job) (
            rate(grid_operations_total{grid_outcome!~"ok|not_found|condition_failed|"}[1m])
              or (irate(grid_operations_total{grid_outcome!~"ok|not_found|condition_failed|"}[150s]) and grid_operations_total)
          )

      - record: cluster:grid_operations_failed:ratio_rate5m
        expr: |
          sum by (grid_cluster, cluster, namespace, job) (rate(grid_operations_total{grid_outcome!~"ok|not_found|condition_failed|"}[5m]))
            / (sum by (grid_cluster, cluster, namespace, job) (rate(grid_operations_total[5m])) > 0)

      - record: cluster_operation:grid_operation_duration_seconds:p99_5m
        expr: |
          histogram_quantile(0.99, sum by (grid_cluster, cluster, namespace, job, grid_operation, le) (
            rate(grid_operation_duration_seconds_bucket[5m])
          ))

      - record: cluster:grid_replication_lag_time_seconds:max
        expr: max by (grid_cluster, cluster, namespace, job) (grid_replication_lag_time_seconds)

      # Without its lease, a primary serves nothing, and its in-sync set can list lost copies. If two primaries briefly report the same
      # shard, use the larger set.
      - record: cluster_shard:grid_shard_in_sync:max
        expr: |
          max by (grid_cluster, cluster, namespace, job, grid_shard) (
            (grid_shard_in_sync and last_over_time(grid_shard_in_sync[150s])) unless grid_shard_leased == 0
          )

      - record: cluster_shard:grid_shard_missing:max
        expr: |
          clamp_min(max by (grid_cluster, cluster, namespace, job, grid_shard) (grid_shard_wanted) - cluster_shard:grid_shard_in_sync:max, 0)

      # A current replica proves that its primary works, even if Prometheus cannot reach that silo.
      - record: job_shard:grid_shard_online:group
        expr: |
          group by (grid_cluster, cluster, namespace, job, grid_shard) (
            cluster_shard:grid_shard_in_sync:max
              or (grid_replication_lag_time_seconds < 10 and last_over_time(grid_replication_lag_time_seconds[150s]))
          )

      # Lost silos report nothing, so subtract the online shards from the configured ones.
      - record: job:grid_shards_offline:count
        expr: |
          max by (grid_cluster, cluster, namespace, job) (grid_cluster_shards)
            - count by (grid_cluster, cluster, namespace, job) (job_shard:grid_shard_online:group)
            or max by (grid_cluster, cluster, namespace, job) (grid_cluster_shards)

      - record: cluster_keyspace:grid_keyspace_hits:ratio_rate5m
        expr: |
          sum by (grid_cluster, cluster, namespace, job, grid_keyspace) (rate(grid_keyspace_hits_total[5m]))
            / (sum by (grid_cluster, cluster, namespace, job, grid_keyspace) (
              rate(grid_keyspace_hits_total[5m]) + rate(grid_keyspace_misses_total[5m])
            ) > 0)

      # The series below are for your own queries. They combine the clusters of a job, and so match any other result of "by (job)".
      - record: job:grid_operations:rate1m
        expr: sum by (job) (cluster:grid_operations:rate1m)

      - record: job:grid_operations_failed:rate1m
        expr: sum by (job) (cluster:grid_operations_failed:rate1m)

      - record: job:grid_operations_failed:ratio_rate5m
        expr: |
          sum by (job) (rate(grid_operations_total{grid_outcome!~"ok|not_found|condition_failed|"}[5m]))
            / (sum by (job) (rate(grid_operations_total[5m])) > 0)

      - record: job_operation:grid_operation_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, grid_operation, le) (rate(grid_operation_duration_seconds_bucket[5m])))

      - record: job:grid_replication_lag_time_seconds:max
        expr: max by (job) (cluster:grid_replication_lag_time_seconds:max)

      - record: job_shard:grid_shard_in_sync:max
        expr: max by (job, grid_shard) (cluster_shard:grid_shard_in_sync:max)

      - record: job_shard:grid_shard_missing:max
        expr: max by (job, grid_shard) (cluster_shard:grid_shard_missing:max)

      - record: job_keyspace:grid_keyspace_hits:ratio_rate5m
        expr: |
          sum by (job, grid_keyspace) (rate(grid_keyspace_hits_total[5m]))
            / (sum by (job, grid_keyspace) (rate(grid_keyspace_hits_total[5m]) + rate(grid_keyspace_misses_total[5m])) > 0)
