{{/* The name of the StatefulSet, and the prefix of all other names. */}}
{{- define "grid.name" -}}
{{- .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-grid" .Release.Name) (contains "grid" .Release.Name)) -}}
{{- end -}}

{{/* The labels that select this release's pods of one component. Takes (list $ COMPONENT). */}}
{{- define "grid.selector" -}}
app.kubernetes.io/name: grid
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{- define "grid.silos" -}}
{{ include "grid.selector" (list . "silo") }}
{{- end -}}

{{/* The name, namespace and labels of an object. Takes (list $ SUFFIX). Labels come last, so that the caller can add more. */}}
{{- define "grid.metadata" -}}
{{- $ := first . -}}
name: {{ printf "%s%s" (include "grid.name" $) (last .) | quote }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  app.kubernetes.io/name: grid
  app.kubernetes.io/instance: {{ $.Release.Name | quote }}
  app.kubernetes.io/part-of: grid
  app.kubernetes.io/managed-by: {{ $.Release.Service | quote }}
  helm.sh/chart: {{ printf "%s-%s" $.Chart.Name $.Chart.Version | replace "+" "_" | quote }}
{{- end -}}

{{- define "grid.image" -}}
{{- with .Values.image -}}
{{- .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end -}}
{{- end -}}
{{- end -}}

{{- define "grid.certificateSecret" -}}
{{- .Values.tls.secretName | default (printf "%s-certificates" (include "grid.name" .)) -}}
{{- end -}}
