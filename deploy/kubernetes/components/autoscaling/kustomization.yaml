# Generated from deploy/helm by tests/generate-kustomize.
# Scales by memory, data and throughput. It is slow, because data moves. See "Autoscaling" in deploy/kubernetes/README.md.
# It removes the StatefulSet's replicas field, so list it last and do not set that field in an overlay patch.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - autoscaler.yaml
patches:
  - target:
      kind: StatefulSet
      name: grid
    patch: |
      - op: remove
        path: /spec/replicas
