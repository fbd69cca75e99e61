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
            - name: GRID__Clustering__Provider
              value: Redis
            - name: GRID__Clustering__ConnectionString
              valueFrom:
                secretKeyRef:
                  name: grid-store
                  key: connection-string
                  optional: false
