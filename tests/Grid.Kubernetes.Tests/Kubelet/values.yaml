# The chart's values for silos that share one emulated CPU, which is more than ten times slower than a real one.
cpu: 50m
memory: 1Gi
disk:
  storageClass: guest
settings:
  # Orleans warns of every slow task, and the warnings would use more CPU time than the tasks.
  Logging:
    LogLevel:
      Orleans: Error
  Grid:
    ShardCount: 6
    LeaseMs: 5000
    PollTimeoutMs: 5000
    ProbeTimeoutMs: 10000
    ReplicaTimeoutMs: 20000
    MaxPauseMs: 120000
    DemoteSlowSilos: false
