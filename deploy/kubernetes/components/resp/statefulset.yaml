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
            - name: GRID__Grid__RespPort
              value: "6379"
            - name: GRID__Grid__RespAddress
              value: 0.0.0.0
          ports:
            - name: resp
              containerPort: 6379
