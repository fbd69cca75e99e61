# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: grid-backup
spec:
  jobTemplate:
    spec:
      template:
        spec:
          containers:
            - name: backup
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
