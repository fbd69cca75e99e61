# Size this for 15 full backups: the 14 that the job keeps, and the next one.
# It is separate from the silos' claims, so that backups outlive them.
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
