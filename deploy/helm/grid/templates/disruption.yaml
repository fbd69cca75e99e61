# Node drains evict one silo at a time and wait until it is ready again.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "grid.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "grid.silos" . | nindent 6 }}
