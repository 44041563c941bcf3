// Package blockio transfers blocks between a client and the block services, and reads spans despite slow or failed
// disks.
//
// It knows no metadata: package client fetches spans and certificates from the shards, and decides where new blocks go.
// The addresses of disks come from the cluster map of package rpc, and the arithmetic from package erasure.
//
// # Reads
//
// A SpanRead verifies the checksum of every page. It reconstructs missing or corrupt data from any D good blocks, and
// fails if there are fewer (span_read.go, reconstruct.go).
//
// # Hedged reads
//
// The client estimates the p95 latency of each disk (latency.go). When a read takes several times as long, it starts to
// reconstruct the same bytes from other blocks, and the first result wins (hedge.go). Hedging stops while all disks are
// slow. On a full link only a silent disk is hedged.
//
// # Joined puts
//
// Most of a small block's cost is its request and its sync. So only two requests with small blocks are in flight to a
// disk, and the puts that arrive meanwhile share the next one (put_queue.go). A caller that is about to start many puts
// announces them with Gather. Each put keeps its own context and outcome. If one is canceled, its request ends, and the
// others are sent again (put.go).
//
// # Avoided disks
//
// Reads and new blocks avoid a disk for a while after it has failed or has repeatedly been slow. Afterwards a single
// read probes it (avoid.go).
//
// # Overload
//
// Package flow admits each request, and ends it when it has stalled. A request that is answered with Busy, or that an
// overloaded link has starved, is retried with exponential backoff (request.go). That never marks a block as bad or a
// disk as failed. One budget limits all extra transfers around such disks (budget.go).
//
// # Priorities
//
// The context of a request carries its priority (priority.go). Requests of repair wait in their disk's queue, which
// keeps their connection alive meanwhile.
//
// Errors name their operation "client.…", since callers see them as errors of that package.
package blockio
