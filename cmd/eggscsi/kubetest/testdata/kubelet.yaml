# The intervals that determine recovery times keep their defaults.
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
tlsCertFile: /run/kubernetes/tls.crt
tlsPrivateKeyFile: /run/kubernetes/tls.key
authentication: {x509: {clientCAFile: /run/kubernetes/tls.crt}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /var/lib/flexvolume
volumeStatsAggPeriod: 10s
# The kubelet changes nothing in the kernel, and evicts nothing because the host is busy.
cgroupsPerQOS: false
enforceNodeAllocatable: []
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: 10000
failSwapOn: false
makeIPTablesUtilChains: false
evictionHard: {memory.available: "0%", nodefs.available: "0%", imagefs.available: "0%"}
imageGCHighThresholdPercent: 100
