{{- $installed := dig "spec" "replicas" 0 (include "grid.installed" . | fromJson) | int }}
{{- if and (not .Values.autoscaling.enabled) (lt (int .Values.replicas) $installed) (not .Values.forceScaleIn) }}
{{- $args := list "drain" }}
{{- range untilStep (int .Values.replicas) $installed 1 }}
{{- $args = append $args (printf "%s-%d" (include "grid.name" $) .) }}
{{- end }}
{{- $args = concat $args (list "--dry-run" "--timeout" "30") }}
# Fails the upgrade, before it changes anything, unless it confirms that the remaining silos can take the data. Its log has the reason.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "grid.metadata" (list . "-scale-in") | nindent 2 }}
    app.kubernetes.io/component: scale-in
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 300
  template:
    {{- include "grid.commandPod" (dict "root" . "component" "scale-in" "args" $args) | nindent 4 }}
{{- end }}
