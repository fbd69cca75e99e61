# Zonal volumes, as a cloud provides them. Agent/VolumeProvisioner.cs creates them.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: zonal
  annotations:
    storageclass.kubernetes.io/is-default-class: "true"
provisioner: grid.test/agent
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
---
# Shortens the pause between the pods of a rolling update. That saves minutes, and leaves Grid less time to recover.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata:
  name: short-updates
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [statefulsets]
  matchConditions:
    - name: pauses
      expression: has(object.spec.minReadySeconds)
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: '[JSONPatch{op: "replace", path: "/spec/minReadySeconds", value: 1}]'
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: short-updates
spec:
  policyName: short-updates
