# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: grid
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: grid
  minReplicas: 6
  maxReplicas: 24
  metrics:
    - type: Resource
      resource:
        name: memory
        target:
          type: Utilization
          averageUtilization: 50
    - type: Pods
      pods:
        metric:
          name: grid_silo_data_utilization
        target:
          type: AverageValue
          averageValue: 500m
    - type: Pods
      pods:
        metric:
          name: grid_operations_per_second
        target:
          type: AverageValue
          averageValue: 100k
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 300
      policies:
        - type: Pods
          value: 2
          periodSeconds: 600
    scaleDown:
      stabilizationWindowSeconds: 1800
      selectPolicy: Min
      policies:
        - type: Pods
          value: 1
          periodSeconds: 900
