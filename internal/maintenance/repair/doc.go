// Package repair keeps every span as redundant, as spread and as wide as it should be.
//
//	Migrator.Once, Run   rebuild blocks that are bad, or on disks that are retired or draining
//	                     (docs/adr/0009)
//	Migrator.Balance     moves blocks out of failure domains that hold more of a span than they
//	                     must, as after a node was down
//	Migrator.Widen       rewrites spans that have fewer blocks than their policy asks for, since
//	                     there were too few disks (docs/adr/0020)
//	Rewriter             gives the files of a tree the layout of their present policy;
//	                     Migrator.UpgradeParity runs it for files that a smaller cluster wrote
//	CostOf               counts the files that depend on some disks
//	Scrubber             has disks verify all their blocks, and reports the bad ones to a Migrator
//
// Run does the first three, in that order of urgency. Within the first, the most damaged spans come first (rebuild.go).
// It also moves blocks from the fullest disks to the emptiest (rebalance.go; docs/adr/0040).
//
// The leader of a shard finds the work. Since protocol 10 it has storage nodes do it (dispatcher.go): their
// Migrator.Serve reads and writes the blocks (worker.go; docs/adr/0039).
//
// A new block is written as part of a scratch file, and its shard then swaps it with the old one in one step, if the
// span is still as it was read. So two migrators at the same span do no harm: one of them is refused. The old block
// goes with the scratch file, by package gc.
//
// The package is an ordinary user of client, without special privileges. It persists nothing: the shards have indexes
// of the files on each disk, of damaged files, and of narrow and crowded spans (shapes.go). A reported block is
// verified by its disk before the shard records it as damaged (reports.go).
//
// What it does not do: choose disks for new spans (package node), and decide that a disk is retired (the coordinator's
// facts, package clusterfacts).
package repair
