# Generated from deploy/helm by tests/generate-kustomize.
# For silos that follow a Redis or Valkey server, or a cluster in another region. See 'grid follow'.
# Narrow the policy's peers and ports to your source.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - network.yaml
