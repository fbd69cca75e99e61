# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: grid
automountServiceAccountToken: false
