# Generated from deploy/helm by tests/generate-kustomize.
# Requires the Prometheus operator. The rules and the dashboard are in deploy/observability.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - pod-monitor.yaml
