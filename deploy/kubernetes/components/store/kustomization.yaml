# Generated from deploy/helm by tests/generate-kustomize.
# Stores the cluster metadata in Redis. For PostgreSQL, set GRID__Clustering__Provider to PostgreSql and use an Npgsql string.
# A cluster that was created this way must keep its store. Allow egress to it as overlays/production does, and create the secret:
#   kubectl -n grid create secret generic grid-store --from-file=connection-string=FILE
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: statefulset.yaml
