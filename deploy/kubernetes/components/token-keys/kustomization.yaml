# Generated from deploy/helm by tests/generate-kustomize.
# For silos whose Security:TokenKeys is a URL, such as the jwks_uri of a managed cluster.
# Policies cannot match host names. Narrow the ranges if the issuer has fixed addresses.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - network.yaml
