# Changes the example's manifest for pods that share one emulated CPU. The settings are those of values.yaml.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: carts
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 150
      containers:
        - name: carts
          resources:
            requests:
              cpu: 100m
          startupProbe:
            periodSeconds: 10
          livenessProbe:
            timeoutSeconds: 30
          readinessProbe:
            periodSeconds: 10
            timeoutSeconds: 10
          env:
            - {name: DOTNET_SHUTDOWNTIMEOUTSECONDS, value: "120"}
            - {name: Logging__LogLevel__Orleans, value: Error}
            - {name: Grid__DrainMs, value: "90000"}
            - {name: Grid__LeaseMs, value: "5000"}
            - {name: Grid__PollTimeoutMs, value: "5000"}
            - {name: Grid__ProbeTimeoutMs, value: "10000"}
            - {name: Grid__ReplicaTimeoutMs, value: "20000"}
            - {name: Grid__MaxPauseMs, value: "120000"}
            - {name: Grid__DemoteSlowSilos, value: "false"}
