# Generated from deploy/helm by tests/generate-kustomize.
# A continuous backup to a dedicated volume. Size it for three times the data and twice the retained writes.
# It replaces the backup component and uses its claim. 'kubectl apply' keeps the CronJob grid-backup, so delete that first.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - deployment.yaml
  - volume.yaml
