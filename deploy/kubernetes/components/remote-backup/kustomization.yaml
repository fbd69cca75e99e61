# Generated from deploy/helm by tests/generate-kustomize.
# A continuous backup to object storage. Create the secret first, from a file with BACKUP_LOCATION=s3://BUCKET/PREFIX or
# azure://CONTAINER/PREFIX, and the variables under "Locations" in src/docs/operating/backup.md:
#   kubectl -n grid create secret generic grid-backup --from-env-file=FILE
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - deployment.yaml
