# Generated from deploy/helm by tests/generate-kustomize.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: grid-token-keys
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: grid
      app.kubernetes.io/component: silo
  policyTypes:
    - Egress
  egress:
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
        - ipBlock:
            cidr: ::/0
      ports:
        - port: 443
