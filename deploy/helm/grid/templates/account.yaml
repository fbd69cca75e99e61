# A silo never calls the Kubernetes API, so it needs no token.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "grid.metadata" (list . "") | nindent 2 }}
automountServiceAccountToken: false
