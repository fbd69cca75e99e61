# Six silos in three zones: helm install grid deploy/helm/grid -f deploy/helm/production.yaml
replicas: 6
memory: 16Gi
cpu: 4
preStopSeconds: 10
zones:
  required: true
settings:
  Grid:
    MemoryMax: 85%
    # An updated or rescheduled pod returns with its copies on its volume, so wait before replacing them.
    NodeLeftDelayMs: 300000
    # Syncs leave half of a 10 Gbit/s network for clients.
    SyncBytesPerSecondMax: 625000000
