{{- with .Values.autoscaling }}
{{- if .enabled }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "grid.metadata" (list $ "") | nindent 2 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: {{ include "grid.name" $ | quote }}
  minReplicas: {{ int .minReplicas }}
  maxReplicas: {{ int .maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: memory
        target:
          type: Utilization
          averageUtilization: {{ int .memoryPercent }}
    {{- with .dataPercent }}
    - type: Pods
      pods:
        metric:
          name: grid_silo_data_utilization
        target:
          type: AverageValue
          averageValue: {{ mul . 10 }}m
    {{- end }}
    {{- with .operationsPerSecond }}
    - type: Pods
      pods:
        metric:
          name: grid_operations_per_second
        target:
          type: AverageValue
          averageValue: {{ quote . }}
    {{- end }}
  # Each change moves data, so scale slowly.
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 300
      policies:
        - {type: Pods, value: 2, periodSeconds: 600}
    scaleDown:
      stabilizationWindowSeconds: 1800
      selectPolicy: Min
      policies:
        - {type: Pods, value: 1, periodSeconds: 900}
{{- end }}
{{- end }}
