// Package node is one server process. It is the only package that knows all the others: it checks the configuration,
// starts the parts in order (see Start), implements the small interfaces that they declare, and stops them in the
// reverse order.
//
// Other packages decide about files, blocks and groups. What this one decides for the cluster is where things are:
//
//	plan.go    which nodes hold which replicas; placer.go carries that out, where the CDC leads
//	hosting.go when a node may start or delete a replica
//	choose.go  which disks get the blocks of a new span
//	retire.go  when a silent disk is given up
//
// # The data folder
//
//	lock           held (flock) while a process uses the folder
//	node.json      who this node is: cluster, node id, addresses, disks, groups
//	cluster.key    the cluster's key, made by the first node
//	raft.log       the shared Raft log of all groups
//	raft.log.journal/  what was committed to it and is not in it yet
//	state/         the Pebble store of all groups
//	blocks/00 …    simulated disks, unless --disk names real ones
package node
