# Three small silos without volumes on one node (kind, minikube, k3d). Anyone who can reach the pods has full access.
memory: 1Gi
cpu: 100m
drainSeconds: 25
spreadOverHosts: false
allowUnsafe: true
disk:
  enabled: false
settings:
  Security:
    AllowInsecure: true
  Grid:
    ShardCount: 16
    Replicas: 1
    MinInSync: 0
