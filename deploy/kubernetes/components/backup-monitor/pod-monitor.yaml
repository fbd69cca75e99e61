# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: grid-backup
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: grid
      app.kubernetes.io/component: continuous-backup
  podMetricsEndpoints:
    - port: backup-metrics
      path: /metrics
      interval: 15s
