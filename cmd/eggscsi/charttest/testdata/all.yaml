# Every value, with something other than its default.
image: {registry: "registry.example:5000/team", repository: a/b, tag: "2", pullPolicy: Always, pullSecrets: [pull]}
cluster: {keySecret: "123"}
hostAliases: [{ip: 192.0.2.1, hostnames: [alias]}]
nodes:
  replicas: 5
  createCluster: true
  address: "[$(POD_IP)]"
  port: 4000
  http: {port: 4001, expose: true}
  data: {storageClass: ssd, size: 1.5Ti}
  disks: [{name: d1, storageClass: hdd, size: 16T, class: hdd}, {name: "2", storageClass: ssd, size: 1Ti}]
  minReadySeconds: 0
  updateStrategy: OnDelete
  readiness: node
  standby: true
  createPriorityClass: false
  disruptionBudget: false
  extraArgs: [--backup-dir=/backups]
  extraEnv: &env [{name: GOGC, value: "50"}]
  extraVolumes: [{name: backups, persistentVolumeClaim: {claimName: backups}}]
  extraVolumeMounts: [{name: backups, mountPath: /backups}]
  resources: &resources {requests: {cpu: 1, memory: 1Gi}}
  affinity: &affinity
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - {topologyKey: rack, labelSelector: {matchLabels: {team: storage}}}
  nodeSelector: &selector {storage: "true"}
  tolerations: &tolerations [{key: storage, operator: Exists}]
  priorityClassName: system-cluster-critical
  podAnnotations: &annotations {note: "a: b"}
  podLabels: &labels {team: storage}
gateway:
  enabled: true
  replicas: 3
  dir: /my buckets
  tlsSecret: tls
  hostNetwork: true
  port: 4002
  httpPort: 4003
  service: {type: LoadBalancer, annotations: *annotations}
  disruptionBudget: false
  extraArgs: [--region=home]
  extraEnv: *env
  resources: *resources
  affinity: *affinity
  nodeSelector: *selector
  tolerations: *tolerations
  priorityClassName: system-cluster-critical
  podAnnotations: *annotations
  podLabels: *labels
driver:
  kubeletDir: /var/lib/k0s/kubelet
  nodeSelector: *selector
  tolerations: *tolerations
  priorityClassName: ""
  node: {resources: *resources}
  mounter: {imageTag: "1", cacheDir: /mnt/nvme/eggsfs, cacheMax: 1 TiB, extraEnv: *env, resources: *resources}
  controller:
    dir: /k8s/site 1
    hostNetwork: true
    extraEnv: *env
    resources: *resources
    affinity: *affinity
    nodeSelector: *selector
    tolerations: *tolerations
    priorityClassName: ""
    podAnnotations: *annotations
    podLabels: *labels
  sidecars:
    provisioner: {repository: p, tag: v6, extraArgs: [--worker-threads=8], resources: *resources}
    resizer: {repository: r, tag: v2, extraArgs: [--workers=8], resources: *resources}
    snapshotter: {repository: s, tag: v8, extraArgs: [--worker-threads=8], resources: *resources}
  storageClasses:
    - {name: plain}
    - name: team
      default: true
      reclaimPolicy: Retain
      parameters: {files: write-once, snapshot: 7d, span: "32MiB:4+2", stored: 1TiB, uid: "1", gid: "2", mode: "2770"}
      mountOptions: [write_behind, cache_size=10GiB]
  snapshots: {enabled: true, className: snapshots, deletionPolicy: Retain}
prometheus: {serviceMonitor: true, rules: true, runbookPrefix: "https://docs.example/eggsfs/", labels: *labels}
