// Package node is one server process. It is the only package that knows all the others: it checks the configuration,
// starts the parts in order (see Start), implements the small interfaces that they declare, and stops them in the
// reverse order.
//
// Other packages decide about files, blocks and groups. What this one decides for the cluster is where things are:
//
//	placer.go  executes the replica plan of package placement, on the CDC leader
//	hosting.go when a node may start or delete a replica
//	retire.go  when a silent disk is given up
//
// # The data directory
//
//	lock           held (flock) while a process uses the directory
//	node.json      who this node is: cluster, node id, addresses, disks, groups
//	cluster.key    the cluster's key, made by the first node
//	raft.log       the shared Raft log of all groups
//	raft.log.journal/  what was committed to it and is not in it yet
//	raft.log.archive/  what was truncated from it while a replica lacks it
//	state/         the Pebble store of all groups
//	blocks/00 …    simulated disks, unless --disk names real ones
//
// The directory may be moved (data_dir_move.go), and disks are recognised by their identity at any configured path
// (disk_match.go).
//
// # Copies
//
// A copy of a data directory has the node's id and votes, so only one copy may ever run. The epoch in node.json grows
// at each start and once a minute, and gossip announces it. Before it listens, a node fails if it finds itself running
// at its former address or at the one that a peer knows, or if a peer has heard a later epoch than the directory has
// (clone.go). Two processes that could not reach each other meet later through gossip or the former address, and the
// one that started at the later epoch ends (clone_watch.go). A disk that two nodes have stays with the node that opened
// it first (disk_copies.go).
//
// # Restores
//
// A restore makes a cluster with a new id (restore.go). Its nodes know its ancestors (lineage.go), and adopt their
// disks once those clusters are silent (adopt.go). A drill is a restore without disks or peers (drill.go). export.go
// makes a backup of a stopped node's directory, and backups.go runs the automatic ones.
package node
