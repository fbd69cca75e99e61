# Makes the API server respond with 429 to every request of the example application.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: no-seats
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 0
    borrowingLimitPercent: 0
    limitResponse:
      type: Reject
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: carts
spec:
  matchingPrecedence: 100
  priorityLevelConfiguration:
    name: no-seats
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {namespace: grid, name: carts}
      resourceRules:
        - {verbs: ["*"], apiGroups: ["*"], resources: ["*"], namespaces: ["*"]}
