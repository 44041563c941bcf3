// Package safety defines how safe a file's content is. Shards count files by these definitions and `eggs explain`
// applies them to one file, so the two agree.
//
// A file is in a class if one of its spans is:
//
//	lost          fewer than D blocks exist: the others are damaged, or on disks that are gone (Topology.Gone)
//	unavailable   not lost, but fewer than D blocks can be read now
//	degraded      can be read, but a block is damaged or on a disk that is down or retired
//	below policy  has fewer blocks than its policy asked for when it was written, or has the parity of an earlier
//	              default policy and the default has more now
//	at risk       can't be read without one of the nodes
//
// A file is in at most one of the first three classes. Damage counts once a disk has confirmed it. Inline spans are as
// safe as the metadata, and are in no class.
//
// What does not depend on outages is a span's Risks, which its shard keeps totals of. The rest is counted on request,
// from the shard's indexes of files by disk and of damaged files. A Monitor does that for the shards of one node.
//
// The package does not store or repair anything: see packages raftshard and repair.
package safety
