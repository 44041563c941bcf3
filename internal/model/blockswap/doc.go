// Package blockswap gives a span of a file new blocks, in two commits of its shard:
//
//  1. Construct and InitiateSpan make a scratch file with a span for the new blocks.
//  2. When those are durable, CertifySpan and a verb of the caller exchange them with the old ones.
//
// The shard refuses the exchange if the span has changed since it was read, so concurrent swaps are harmless. The
// collector erases the old blocks with the scratch file.
//
// Each new block has a Label on its disk. By it a cluster that is restored from an older backup finds the block (see
// package relocate). A label has 16 bytes:
//
//	0 8 origin, big-endian   8 D   9 P   10 stripes   11 storage class   12 position   13 3 zero
//
// The package does not read or encode blocks, and has no connections: its caller sends the requests.
package blockswap
