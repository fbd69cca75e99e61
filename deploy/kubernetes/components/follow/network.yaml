# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: grid-follow
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: grid
      app.kubernetes.io/component: silo
  policyTypes:
    - Egress
  egress:
    - to:
        - namespaceSelector:
            matchExpressions:
              - key: kubernetes.io/metadata.name
                operator: Exists
        - ipBlock:
            cidr: 0.0.0.0/0
        - ipBlock:
            cidr: ::/0
      ports:
        - port: 6379
        - port: 6380
        - port: 26379
        - port: 30000
