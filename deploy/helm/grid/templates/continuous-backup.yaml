{{- with .Values.backup }}
{{- if .location }}
{{- $onVolume := eq .location "volume" }}
{{- $args := list "backup" (ternary "/var/backups/grid" .location $onVolume) "--continuous" "--retain" (.retain | default "7d") }}
{{- /* [::] accepts both families. */}}
{{- $args = concat $args (list "--metrics" "[::]:9464") (include "grid.backupFlags" $ | fromJsonArray) }}
{{- $pod := dict "root" $ "component" "continuous-backup" "args" $args "isService" true "usesStore" (not $onVolume) }}
{{- if $onVolume }}
{{- $_ := set $pod "claim" (include "grid.backupClaim" $) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "grid.metadata" (list $ "-backup") | nindent 2 }}
    app.kubernetes.io/component: continuous-backup
spec:
  replicas: 1
  # A location has one writer at a time. The new pod continues from the silos' backlogs.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{- include "grid.selector" (list $ "continuous-backup") | nindent 6 }}
  template:
    {{- include "grid.commandPod" $pod | nindent 4 }}
{{- with $.Values.monitoring.podMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ merge (include "grid.metadata" (list $ "-backup") | fromYaml) (dict "labels" .labels) | toJson }}
spec:
  selector:
    matchLabels:
      {{- include "grid.selector" (list $ "continuous-backup") | nindent 6 }}
  podMetricsEndpoints:
    - port: backup-metrics
      path: /metrics
      interval: {{ .interval }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
