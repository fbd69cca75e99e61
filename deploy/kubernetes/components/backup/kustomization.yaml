# A nightly backup to a dedicated volume. Keep a copy of the volume elsewhere. To restore, see src/docs/operating/restore.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - job.yaml
  - volume.yaml
