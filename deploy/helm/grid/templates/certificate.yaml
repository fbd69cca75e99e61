{{- with .Values.tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "grid.metadata" (list $ "") | nindent 2 }}
spec:
  secretName: {{ include "grid.certificateSecret" $ | quote }}
  dnsNames:
    # Silos and Prometheus require this name.
    - {{ include "grid.name" $ }}-silos
    # For 'kubectl port-forward'.
    - localhost
    {{- if $.Values.resp.enabled }}
    # Redis clients verify the name that they connect to.
    {{- $service := printf "%s-resp" (include "grid.name" $) }}
    - {{ $service }}
    - {{ $service }}.{{ $.Release.Namespace }}
    - {{ $service }}.{{ $.Release.Namespace }}.svc
    - {{ $service }}.{{ $.Release.Namespace }}.svc.{{ $.Values.tls.clusterDomain | default "cluster.local" }}
    {{- end }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  issuerRef: {{ toJson . }}
{{- end }}
