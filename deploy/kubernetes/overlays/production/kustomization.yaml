# Generated from deploy/helm by tests/generate-kustomize.
# Six silos in three zones, each with a volume for its data and the cluster metadata.
# network.yaml allows egress to an external metadata store. Restrict it to the store's addresses, or remove it if you have none.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: grid
# If the cluster metadata is in Redis or PostgreSQL, replace ../../components/disk with ../../components/store.
# The last four components are optional and have prerequisites. For the continuous backup, and before you enable the autoscaler
# on a running cluster, see "Kustomize" in deploy/kubernetes/README.md.
components:
  - size
  - ../../components/disk
#  - ../../components/backup
#  - ../../components/pod-monitor
#  - ../../components/encryption
#  - ../../components/autoscaling
images:
  - name: grid
    newName: registry.example.com/grid
    newTag: 0.9.0
resources:
  - namespace.yaml
  - ../../base
configMapGenerator:
  - name: grid-settings
    behavior: replace
    files:
      - silo.json
    options:
      disableNameSuffixHash: true
patches:
  - path: statefulset.yaml
  - target:
      kind: StatefulSet
      name: grid
    patch: |
      - op: replace
        path: /spec/template/spec/topologySpreadConstraints/0/whenUnsatisfiable
        value: DoNotSchedule
      - op: add
        path: /spec/template/spec/topologySpreadConstraints/0/minDomains
        value: 3
  - path: network.yaml
    target:
      kind: NetworkPolicy
      name: grid
