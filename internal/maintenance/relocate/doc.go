// Package relocate has a restored cluster find the blocks that have moved since its backup was made.
//
// Repair, drains, rebalancing and rewrites give a span new blocks and erase the old ones, which the backup names. Each
// new block has a label on its disk that says which part of which span it is (see package blockswap).
//
// A pass over a shard compares its spans with the lists of all disks that are served. It reads the labels of the blocks
// that are in no span, and gives those blocks to the spans that lack them. No data is copied. A span that was rewritten
// in another layout is read once and verified against its checksum, since the backup has no checksums of its blocks.
// Blocks that are not found are marked as damaged, so they are counted by the status and repaired.
//
// Disks return one node at a time, and the backup does not know those that were added later. So a shard records which
// disks its last pass has listed, and its leader makes another pass whenever a further disk is served, or a node has
// restarted. That ends when the restore is confirmed and no pass is due.
//
// The lists go through external sorts, so the memory does not grow with the shard.
package relocate
