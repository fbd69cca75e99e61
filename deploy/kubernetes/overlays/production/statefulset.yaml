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
          # 64 shards x 3 copies / 6 silos = 32 copies each, 48 while a zone is down.
          resources:
            requests:
              cpu: "4"
              memory: 16Gi
            limits:
              memory: 16Gi
