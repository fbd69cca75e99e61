# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: grid
spec:
  template:
    spec:
      containers:
        - name: silo
          env:
            - name: GRID__Grid__DataDirectory
              value: /var/lib/grid
          volumeMounts:
            - name: records
              mountPath: /var/lib/grid
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    - metadata:
        name: records
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 32Gi
