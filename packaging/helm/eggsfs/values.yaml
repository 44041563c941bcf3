# docs/guide/kubernetes.md describes the installation. values.schema.json rejects unknown keys and invalid values.

# The image that `make image` builds. Push it to a registry of your own.
image:
  registry: "" # required: HOST[:PORT][/PATH]
  repository: eggsfs
  tag: "" # required
  pullPolicy: IfNotPresent # also of the sidecars
  pullSecrets: [] # names of Secrets

cluster:
  # The Secret with the cluster key in its field `key`. Helm never creates or deletes it. The nodes and the driver's
  # controller need it.
  keySecret: eggsfs-cluster-key
  # HOST[:PORT] of some nodes of an external cluster. Required if, and only if, nodes.enabled is false.
  addresses: []

# Added to /etc/hosts of all pods.
hostAliases: []

nodes:
  enabled: true
  replicas: 3
  # Lets the first node create the cluster, if no other node has one. Set it only for the first installation.
  createCluster: false
  # Clients connect to every node, so those outside Kubernetes need the host's network.
  hostNetwork: true
  # false lets nodes share a host, for a trial. It needs hostNetwork: false.
  onePerHost: true
  # The address that a node listens on and advertises. For IPv6, write "[$(POD_IP)]".
  address: $(POD_IP)
  port: 3447
  # The status page and the metrics. They need no key, and name all volumes.
  http:
    port: 5000
    # false restricts them to the host's loopback interface or, without hostNetwork, by a NetworkPolicy.
    expose: false
  # The claims of each node. Use local volumes; "" is the default StorageClass. They can't be changed by an upgrade.
  data: # metadata and small files, and blocks if there are no disks: preferably an SSD
    storageClass: ""
    size: 100Gi
  disks: []
  #  - {name: d1, storageClass: local-hdd, size: 16Ti, class: hdd}
  # OnDelete lets you restart each node yourself, after `eggs node ok-to-stop`.
  updateStrategy: RollingUpdate
  minReadySeconds: 30 # a further pause between two nodes of a rolling update, from Kubernetes 1.34 on
  # cluster: a new pod, or one whose disk has failed, is unready until any one node can be stopped.
  # node: a pod is ready when its own node is. Evictions in turn can then destroy the cluster.
  readiness: cluster
  disruptionBudget: true # a drain of hosts evicts one node at a time, and none of fewer than three
  standby: false # pods that start from now on run no node, for a restore
  extraArgs: [] # flags of eggsnode
  extraEnv: []
  extraVolumes: [] # for --backup-dir, for example
  extraVolumeMounts: []
  # Without a request, busy pods can starve the nodes until they lose their majority. See docs/guide/sizing.md.
  # A node sizes its memory by the limit or, without one, by the request.
  resources: {requests: {cpu: 250m, memory: 1Gi}}
  affinity: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  createPriorityClass: true # without a priorityClassName: the highest priority below that of system pods
  podAnnotations: {}
  podLabels: {}

gateway:
  enabled: false
  replicas: 2
  # Required: the Secret with a key of the role client in its field `key`.
  keySecret: ""
  dir: / # its subdirectories are the buckets
  tlsSecret: "" # a Secret of the type kubernetes.io/tls, for HTTPS
  hostNetwork: false
  port: 9000
  httpPort: 9001 # probes and metrics
  service:
    type: ClusterIP
    annotations: {}
  disruptionBudget: true
  extraArgs: [] # flags of eggss3
  extraEnv: []
  resources: {requests: {cpu: 100m, memory: 256Mi}}
  affinity: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

# The CSI driver eggsfs.csi. Only one release in a Kubernetes cluster can enable it.
driver:
  enabled: true
  kubeletDir: /var/lib/kubelet
  # The hosts whose pods can mount volumes. Removing a host ends its mounts, so drain it first.
  nodeSelector: {}
  tolerations: [{operator: Exists}]
  priorityClassName: system-node-critical

  node:
    resources: {requests: {cpu: 10m, memory: 32Mi}}

  # Runs the mount daemons. A change takes effect on a host when you delete its mounter's pod, after a drain.
  mounter:
    # "" for image.tag. With a tag of its own, an upgrade leaves the mounters up to date, for Flux and `helm --wait`.
    imageTag: ""
    cacheDir: "" # a directory of the host for the mount option cache_size; by default in kubeletDir
    cacheMax: 16GiB # total size of the caches of volumes that are not mounted
    extraEnv: []
    # For all mounts of a host. A memory limit is rejected, since exceeding it would end them all.
    resources: {requests: {cpu: 100m, memory: 512Mi}}

  # Creates volumes and snapshots. Without it, the driver mounts only static volumes, and needs no cluster key.
  controller:
    enabled: true
    dir: /kubernetes # holds the volumes. Each Kubernetes cluster needs its own.
    hostNetwork: false
    extraEnv: [] # also of the sidecars
    resources: {requests: {cpu: 50m, memory: 128Mi}}
    affinity: {}
    nodeSelector: {}
    tolerations: []
    priorityClassName: system-cluster-critical
    podAnnotations: {}
    podLabels: {}

  sidecars:
    registry: "" # required: the registry of the Kubernetes project, or your mirror of it
    provisioner: {repository: sig-storage/csi-provisioner, tag: v6.4.1, extraArgs: [], resources: {}}
    resizer: {repository: sig-storage/csi-resizer, tag: v2.3.1, extraArgs: [], resources: {}}
    snapshotter: {repository: sig-storage/csi-snapshotter, tag: v8.7.1, extraArgs: [], resources: {}}

  # Kubernetes can't change the parameters or the reclaimPolicy of a class: delete the class before such an upgrade.
  storageClasses:
    - name: eggsfs
      default: false
      reclaimPolicy: Delete
      parameters: {} # files, snapshot, span, stored, uid, gid and mode, as strings
      mountOptions: []

  # Needs the VolumeSnapshot CRDs and the snapshot controller, which this chart does not install.
  snapshots:
    enabled: false
    className: eggsfs # of the VolumeSnapshotClass; "" for none
    deletionPolicy: Delete

# Resources for the Prometheus Operator.
prometheus:
  serviceMonitor: false # needs nodes.http.expose
  rules: false # they cover all clusters that a Prometheus scrapes, so enable them in one release
  runbookPrefix: "" # the URL at which you host the directory that contains docs/
  labels: {} # by which your Prometheus selects these resources
