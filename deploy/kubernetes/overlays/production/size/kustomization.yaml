# Generated from deploy/helm by tests/generate-kustomize.
# Two silos in each of three zones. After the loss of a silo or a zone, the rest have capacity for all copies.
# This is the overlay's first component, so that the autoscaling component can remove the count. An overlay patch would run last.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: StatefulSet
      name: grid
    patch: |
      - op: replace
        path: /spec/replicas
        value: 6
