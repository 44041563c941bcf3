// Package placement decides where data goes.
//
// PlanReplicas decides which nodes hold the replicas of each Raft group, and which of them should lead it. Chooser
// decides which disks get the blocks of a span. Both spread over failure domains first and balance the load second.
//
// A Table indexes the disks of one cluster map, so that no question about a span reads all disks. It says whether a
// span is crowded, and makes the Rebalancing that says which blocks should move to even out the fill.
//
// SafeSpace computes how much still fits in spans that survive the loss of a failure domain, and which domains limit
// that. df, the status, its page, the metrics and drains all ask it, most of them through OutlookOf.
//
// The package only computes: it does no I/O and reads no clock, and its caller supplies the randomness. Package node
// records and executes the replica plan, a shard's leader records the chosen disks, and package repair moves existing
// blocks.
package placement
