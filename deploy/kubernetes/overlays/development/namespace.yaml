# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: v1
kind: Namespace
metadata:
  name: grid-development
  labels:
    pod-security.kubernetes.io/enforce: restricted
