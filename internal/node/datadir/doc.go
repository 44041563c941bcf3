// Package datadir is a node's data directory: its lock, its free space, and node.json, which says who the node is and
// remembers its settings, disks and replicas.
//
//	lock               held (flock) while a process uses the directory
//	node.json          the [Identity]: cluster, node id, addresses, disks, groups, [Damage], the findings of fsck
//	cluster.key        the cluster's key, made by the first node or copied from --key-from
//	outages.json       recent crashes: see package outages
//	raft.log           the shared Raft log of all groups
//	raft.log.journal/  what was committed to it and is not in it yet
//	raft.log.archive/  what was truncated from it while a replica lacks it
//	state/             the Pebble store of all groups
//	blocks/00 …        simulated disks, unless --disk names real ones
//
// [Setup] merges the settings of a start with the remembered ones, resets some whose line was deleted from the
// settings file (reset.go), and decides whether a new directory founds a cluster. The resulting [Dir] serializes all
// later changes of node.json. The directory may be moved (move.go), and disks are recognised by their identity at any
// configured path (disk_match.go).
//
// The package opens neither the log, the state nor the disks.
package datadir
