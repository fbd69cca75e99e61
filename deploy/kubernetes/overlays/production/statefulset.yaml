# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: grid
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 340
      containers:
        - name: silo
          lifecycle:
            preStop:
              sleep:
                seconds: 10
          resources:
            requests:
              cpu: "4"
              memory: 16Gi
            limits:
              memory: 16Gi
