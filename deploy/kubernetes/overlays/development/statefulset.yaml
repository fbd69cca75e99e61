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
          resources:
            requests:
              cpu: 100m
              memory: 1Gi
            limits:
              memory: 1Gi
          imagePullPolicy: IfNotPresent
  replicas: 3
