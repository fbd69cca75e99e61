# Generated from deploy/helm by tests/generate-kustomize.
# Enables mutual TLS with the secret grid-certificates, in cert-manager's format (tls.crt, tls.key, ca.crt). If the secret
# grid-administrator exists, it defines the first administrator. See "Encryption" in deploy/kubernetes/README.md.
# List this component after the backups and pod-monitor, because it patches them.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: statefulset.yaml
  - path: backup.yaml
    target:
      kind: CronJob
      name: grid-backup
  - path: continuous-backup.yaml
    target:
      kind: Deployment
      name: grid-backup
      labelSelector: app.kubernetes.io/component=continuous-backup
  - target:
      kind: PodMonitor
      name: grid
    patch: |
      - op: add
        path: /spec/podMetricsEndpoints/0/scheme
        value: https
      - op: add
        path: /spec/podMetricsEndpoints/0/tlsConfig
        value:
          serverName: grid-silos
          ca:
            secret:
              name: grid-certificates
              key: ca.crt
