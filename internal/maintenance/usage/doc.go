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
// A shard also lists the directories that it has removed by itself. The Reporter has the coordinator forget them.
//
// # Hard links
//
// Each link counts in its directory with the size of its file, and the file follows the policies of those directories
// (docs/adr/0048). A shard lists the links that have got a place or a size. The Reporter tells their anchors where they
// are, and has them counted with the size that it reads there. An anchor whose file has changed its size is listed like
// a directory, and its report has all its links listed again. Clients anticipate both for their own changes.
//
// After an upgrade to protocol 18 or a restore, the Reporter also has each shard scan its edges for links, one step in
// a round.
//
// # Old versions
//
// Retained bytes travel in the same rounds, as one sum for each shard and parent (docs/adr/0077). A version whose file
// is in another shard than its directory counts once the Reporter has had it compared there with the next one. After
// an upgrade to protocol 27, the scan for links counts the versions that there are.
//
// # Volumes
//
// Each shard knows what a volume stores in it (ListStored). An Accountant on the coordinator's leader adds that up and
// records the total in the volume's root (ReportStored), where nodes and clients compare it with the limit. It queries
// only the shards that have changed, so idle volumes cost one request for each metadata node in a round.
package usage
