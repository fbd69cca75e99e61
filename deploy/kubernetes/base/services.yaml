# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: v1
kind: Service
metadata:
  name: grid-silos
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: grid
    app.kubernetes.io/component: silo
  ports:
    - name: silo
      port: 11111
      targetPort: silo
    - name: gateway
      port: 30000
      targetPort: gateway
    - name: http
      port: 8080
      targetPort: http
---
apiVersion: v1
kind: Service
metadata:
  name: grid
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: grid
    app.kubernetes.io/component: silo
  ports:
    - name: gateway
      port: 30000
      targetPort: gateway
