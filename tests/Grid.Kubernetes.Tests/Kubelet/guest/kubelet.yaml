apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [10.244.0.1]
clusterDomain: cluster.local

# The machine has neither systemd nor iptables.
cgroupDriver: cgroupfs
makeIPTablesUtilChains: false

# Only the sandbox can reach the node, and its API server has no client certificate.
authentication:
  anonymous: {enabled: true}
  webhook: {enabled: false}
authorization:
  mode: AlwaysAllow

# The lease is renewed four times in this period. The controller manager waits only 15 seconds for a renewal.
nodeLeaseDurationSeconds: 12
runtimeRequestTimeout: 10m
