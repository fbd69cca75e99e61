{{- with .Values.tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "grid.metadata" (list $ "") | nindent 2 }}
spec:
  secretName: {{ include "grid.certificateSecret" $ | quote }}
  # Silos and Prometheus require the first name. The second is for the admin page through 'kubectl port-forward'.
  dnsNames: [{{ include "grid.name" $ }}-silos, localhost]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  issuerRef: {{ toJson . }}
{{- end }}
