# Settings of eggsnode. Remove the "#" before a setting to change it; a restart applies it.
#
# Every node of a cluster needs data, listen, join and key-file. For a new cluster, make the key with "eggs key new",
# and set create-cluster. A node without join creates a cluster of its own.
#
#     eggsnode --config /etc/eggsfs/eggsnode.yaml --check
#
# prints the effective settings, and what a start would do.

# data directory of this node (required)
#data: /var/lib/eggsfs

# listen address, HOST:PORT, TCP and UDP (default 127.0.0.1:3447)
#listen: 10.0.0.2:3447

# address advertised to nodes and clients (default: the listen address, or for 0.0.0.0 this machine's)
#advertise: eggs2.example.org:3447

# status page, /metrics, /healthz, /readyz, /api/; "off" for none
#http: 127.0.0.1:5000

# addresses of cluster nodes, starting with the first node; only a hint after joining
#join: [10.0.0.1:3447, 10.0.0.2:3447]

# cluster key file (default DATA/cluster.key)
#key-file: /etc/eggsfs/cluster.key

# file from which the cluster key is copied if the key file is missing
#key-from: /run/secrets/cluster.key

# let the first node in --join create the cluster, once all others confirm that they have none
#create-cluster: false

# number of disks simulated as folders DATA/blocks/00 …
#block-services: 10

# a real disk, PATH[,class=hdd|flash]; repeat for each disk; replaces --block-services
#disk: [/mnt/d1, /mnt/d2]

# name shared by nodes that can fail together, such as a rack (default: the node)
#failure-domain: rack1

# meta: holds replicas; block: has disks; upkeep: no effect (default meta,block,upkeep)
#roles: [meta, block, upkeep]

# first node only: voters per group, once there are enough nodes
#replicas: 3

# run no node, and only answer /healthz: keeps a container up during a restore
#standby: false

# memory by which the node sizes its cache and its heap (default: 3/4 of that of the machine or cgroup)
#memory-target: 8 GiB

# TLS for blocks: auto (all but loopback), on, off
#block-tls: auto

# free space reserved on each disk for the Raft log and metadata
#reserve: 1 GiB

# interval between garbage collection runs
#gc-interval: 1m

# repair bandwidth per node, in bytes per second; 0: no limit; by default each disk limits its share
#repair-rate: 64 MiB

# scrub bandwidth per node for detecting bit rot, in bytes per second; 0: no limit (default: each disk is read within a month)
#scrub-rate: 100 MiB

# existing folder for automatic backups of all metadata; "auto" for a data disk on another drive than DATA, "off" for none
#backup-dir: /mnt/safe

# time between backups in that folder; unless it is given, at least ten times a backup's duration
#backup-interval: 1h

# number of backups to keep in that folder
#backup-keep: 24

# HOST:PORT for Go's profiler (default: none)
#pprof: 127.0.0.1:6060

# text or json
#log-format: text

# debug, info, warn or error
#log-level: info
