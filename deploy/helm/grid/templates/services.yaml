# Provides the DNS names with which silos find each other, so it includes pods that are not ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "grid.metadata" (list . "-silos") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "grid.silos" . | nindent 4 }}
  ports:
    - {name: silo, port: 11111, targetPort: silo}
    - {name: gateway, port: 30000, targetPort: gateway}
    - {name: http, port: 8080, targetPort: http}
---
# Resolves to the ready silos, for clients. It is headless because a gateway accepts connections only at its pod's address.
apiVersion: v1
kind: Service
metadata:
  {{- include "grid.metadata" (list . "") | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "grid.silos" . | nindent 4 }}
  ports:
    - {name: gateway, port: 30000, targetPort: gateway}
{{- if .Values.resp.enabled }}
---
# Any silo serves any key, so Redis clients need only one address.
apiVersion: v1
kind: Service
metadata:
  {{- include "grid.metadata" (list . "-resp") | nindent 2 }}
spec:
  selector:
    {{- include "grid.silos" . | nindent 4 }}
  ports:
    - {name: resp, port: 6379, targetPort: resp}
    {{- if .Values.resp.discovery }}
    - {name: resp-cluster, port: 7000, targetPort: resp-cluster}
    - {name: resp-sentinel, port: 26379, targetPort: resp-sentinel}
    {{- end }}
{{- end }}
