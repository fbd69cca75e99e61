# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: grid-backups
spec:
  accessModes:
    - ReadWriteOnce
  resources:
    requests:
      storage: 100Gi
