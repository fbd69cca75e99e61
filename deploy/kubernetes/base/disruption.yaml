# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: grid
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: grid
      app.kubernetes.io/component: silo
