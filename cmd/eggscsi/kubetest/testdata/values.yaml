# The nodes share the host, so they use the pod network. Each gets a new address whenever its pod is replaced.
image: {registry: localhost, tag: first, pullPolicy: Never}
nodes:
  hostNetwork: false
  onePerHost: false
  minReadySeconds: 0
  data: {storageClass: local, size: 1Gi}
  disks: [{name: d1, storageClass: local, size: 1Gi}]
gateway: {replicas: 1, keySecret: eggsfs-gateway-key, dir: /buckets}
driver:
  snapshots: {enabled: true}
  sidecars:
    registry: localhost
    provisioner: {repository: csi-provisioner, tag: test}
    resizer: {repository: csi-resizer, tag: test}
    snapshotter: {repository: csi-snapshotter, tag: test}
