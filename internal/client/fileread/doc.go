// Package fileread reads files for package client: it fetches their spans from the shards, reads ahead, follows blocks
// that have moved, and reports bad ones. Package blockio transfers and verifies the bytes.
//
// The content of a file id never changes, so nothing here needs a lease.
//
// # Read-ahead
//
// Sequential reads get up to 16 MiB of read-ahead, and random reads fetch only the pages that they touch. Files of up
// to 256 KiB are fetched whole, and so are those of up to 4 MiB while such files are being read to their ends
// (readahead.go). All readers share a budget of 96 MiB.
//
// Read-ahead fetches 1 MiB at a time. From disks of class hdd, a stream that has read 8 MiB gets the rest of each span,
// up to 32 MiB, with one request for each block (batch.go). The budget holds two such batches; further streams get
// single chunks.
//
// # The span cache
//
// With Config.Cache the spans of files that have only one are cached for up to ten minutes, in 24 MiB (span_cache.go).
// While files are being opened, a lookup at the shard returns the span, too. A request for a span also returns those of
// the file's neighbors by id, as long as enough of them get used. So most files of a data set are opened without a
// request of their own, in any order.
//
// A cached span may name blocks that have moved. A block that fails evicts it, and is reported only after the shard has
// returned the same span again.
//
// # Prefetching
//
// When a program reads the files of a directory in the order of its listing or of their names, the next eight are
// fetched in the background (prefetch.go). Only a listing that is in the lease cache is used. While files are being
// read to their ends, in any order, a mount also has each fetched when it is opened, ahead of its first read
// (Anticipate).
//
// Errors name their operation "client.…", since callers see them as errors of that package.
package fileread
