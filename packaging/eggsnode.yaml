# Settings of eggsnode. Remove the "#" before a setting to change it; a restart puts it in force.
#
# Every node of a cluster needs data, listen, join and key-file. The node that is first in join creates the cluster and
# its key at its first start, which must be without key-file. A node without join creates a cluster of its own.
#
#     eggsnode --config /etc/eggsfs/eggsnode.yaml --check
#
# prints what is in force, and what a start would do.

# folder that keeps everything of this node (required)
#data: /var/lib/eggsfs

# the node's one address, HOST:PORT, TCP and UDP (default 127.0.0.1:3447)
#listen: 10.0.0.2:3447

# what others dial (default: the listen address, or for 0.0.0.0 this machine's)
#advertise: eggs2.example.org:3447

# status page, /metrics, /healthz, /readyz, /api/; "off" for none
#http: 127.0.0.1:5000

# addresses of nodes of the cluster, the first node's first; only a hint later
#join: [10.0.0.1:3447, 10.0.0.2:3447]

# the cluster's key (default DATA/cluster.key)
#key-file: /etc/eggsfs/cluster.key

# disks simulated as folders DATA/blocks/00 …
#block-services: 10

# a real disk, PATH[,class=hdd|flash]; once for each, instead of --block-services
#disk: [/mnt/d1, /mnt/d2]

# nodes that can fail together carry one name (default: the node)
#failure-domain: rack1

# meta: holds replicas; block: has disks; upkeep: no effect (default meta,block,upkeep)
#roles: [meta, block, upkeep]

# first node only: voters of each group once there are nodes enough
#replicas: 3

# TLS for blocks: auto (all but loopback), on, off
#block-tls: auto

# room kept free on each disk, for log and state
#reserve: 1 GiB

# how often the collector looks for garbage
#gc-interval: 1m0s

# bytes a second that this node makes anew of blocks lost or leaving; 0: no limit
#repair-rate: 64 MiB

# bytes a second that disks read to find rot; 0: no limit
#scrub-rate: 8 MiB

# existing folder for automatic backups of all metadata; "off" for none
#backup-dir: /mnt/safe

# time between automatic backups
#backup-interval: 1h0m0s

# number of automatic backups to keep
#backup-keep: 24

# HOST:PORT for Go's profiler, for whoever looks into speed (default: none)
#pprof: 127.0.0.1:6060

# text or json
#log-format: text

# debug, info, warn or error
#log-level: info
