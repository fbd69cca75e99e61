# Lets silos connect to the source: Redis without and with TLS, Sentinel, or a Grid gateway. Narrow the peers and ports to your source.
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
        # Some network plugins do not match pods by ipBlock.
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
