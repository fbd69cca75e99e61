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

# Periodic work takes the emulated CPU from the pods.
nodeLeaseDurationSeconds: 240
nodeStatusUpdateFrequency: 1m
containerLogMonitorInterval: 10m
cpuManagerReconcilePeriod: 10m
runtimeRequestTimeout: 10m
