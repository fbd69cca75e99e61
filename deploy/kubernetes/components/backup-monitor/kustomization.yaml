# Generated from deploy/helm by tests/generate-kustomize.
# Scrapes the metrics of the continuous backup. Requires the Prometheus operator.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - pod-monitor.yaml
