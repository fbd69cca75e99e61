{{- $args := list "doctor" "--timeout" "30" }}
{{- if not .Values.test.failOnWarnings }}
{{- $args = append $args "--allow-warnings" }}
{{- end }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "grid.metadata" (list . "-doctor") | nindent 2 }}
    app.kubernetes.io/component: doctor
    grid.client: "true"
  annotations:
    helm.sh/hook: test
spec:
  {{- include "grid.commandPodSpec" (dict "root" . "component" "doctor" "args" $args) | nindent 2 }}
