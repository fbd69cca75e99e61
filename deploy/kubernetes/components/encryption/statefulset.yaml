# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: grid
spec:
  template:
    metadata:
      annotations:
        prometheus.io/scheme: https
    spec:
      containers:
        - name: silo
          env:
            - name: GRID__Security__Certificate
              value: /etc/certificates/tls.crt
            - name: GRID__Security__Name
              value: grid-silos
            - name: GRID__Security__Administrator
              valueFrom:
                secretKeyRef:
                  name: grid-administrator
                  key: name
                  optional: true
            - name: GRID__Security__AdministratorPassword
              valueFrom:
                secretKeyRef:
                  name: grid-administrator
                  key: password-hash
                  optional: true
          startupProbe:
            httpGet:
              scheme: HTTPS
          readinessProbe:
            httpGet:
              scheme: HTTPS
          livenessProbe:
            httpGet:
              scheme: HTTPS
          volumeMounts:
            - name: certificates
              mountPath: /etc/certificates
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: grid-certificates
