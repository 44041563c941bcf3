// Package usage has every directory know how many files, directories and bytes are below it (docs/adr/0016).
//
// A shard lists its directories whose contents have changed (ListUsage). A Reporter reports each of them to the shard
// of its parent, which makes the parent a changed directory in turn. In the next round, if the directory has not
// changed again, its own shard gets a receipt and takes it off the list. So a change takes one round for each level up
// to the root.
//
// The receipt comes a round later on purpose: fsck reads the two shards at slightly different moments, and must never
// find a directory that is off the list while its parent does not know yet.
//
// A Reporter is an ordinary user of client, without special privileges. Reports are absolute and stamped, so two
// reporters at one shard do no harm, and what one leaves undone another finds on the list.
//
// # Volumes
//
// Each shard knows what a volume stores in it (ListStored). An Accountant on the coordinator's leader adds that up and
// records the total in the volume's root (ReportStored), where nodes and clients compare it with the limit. It queries
// only the shards that have changed, so idle volumes cost one request for each metadata node in a round.
package usage
