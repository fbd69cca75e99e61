# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: v1
kind: Service
metadata:
  name: grid-resp
spec:
  selector:
    app.kubernetes.io/name: grid
    app.kubernetes.io/component: silo
  ports:
    - name: resp
      port: 6379
      targetPort: resp
