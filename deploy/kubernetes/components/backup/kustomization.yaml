# Generated from deploy/helm by tests/generate-kustomize.
# A nightly backup to a dedicated volume. Size it for one more full backup than the job keeps, and keep a copy elsewhere.
# To restore, see src/docs/operating/restore.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - job.yaml
  - volume.yaml
