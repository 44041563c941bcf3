// Package blockswap gives a span of a linked file new blocks, in two commits of its shard:
//
//  1. Construct and InitiateSpan make a scratch file with a span for the new blocks.
//  2. When those are durable, CertifySpan and a verb of the caller exchange them with the old ones.
//
// The shard refuses the exchange if the span has changed since it was read, so concurrent swaps are harmless. The
// collector erases the old blocks with the scratch file.
//
// The package does not read or encode blocks, and has no connections: its caller sends the requests.
package blockswap
