# Generated from deploy/helm by tests/generate-kustomize.
# A volume for each silo, so that data and cluster metadata survive the failure of all silos. It needs twice the silo's memory.
# Claims are retained after scaling in. Delete them when 'grid status' shows every shard online.
# For an existing StatefulSet, see "Add or enlarge disks" in deploy/kubernetes/README.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: statefulset.yaml
