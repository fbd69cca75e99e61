# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: grid-backup
spec:
  template:
    spec:
      containers:
        - name: continuous-backup
          env:
            - name: GRID__Security__Certificate
              value: /etc/certificates/tls.crt
            - name: GRID__Security__Name
              value: grid-silos
          volumeMounts:
            - name: certificates
              mountPath: /etc/certificates
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: grid-certificates
