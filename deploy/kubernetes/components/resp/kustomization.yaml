# Generated from deploy/helm by tests/generate-kustomize.
# Opens the port for Redis clients, at grid-resp:6379. See src/docs/reference/redis-port.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yaml
  - network.yaml
patches:
  - path: statefulset.yaml
