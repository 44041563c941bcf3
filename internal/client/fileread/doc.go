// Package fileread reads files for package client: it fetches their spans from the shards, reads ahead, follows blocks
// that have moved, and reports bad ones. Package blockio transfers and verifies the bytes.
//
// The content of a file id never changes, so nothing here needs a lease.
//
// # Read-ahead
//
// A read fetches only the pages that it touches, unless it continues a run: a range that has been read without gaps
// (runs.go). A reader may have several runs. From its third read on, a run from the start of the file is read ahead by
// its length, and any other by a quarter of it, up to 16 MiB. A slow run gets only what it reads in two seconds. Files
// of up to 256 KiB are fetched whole, and so are those of up to 4 MiB while such files are being read to their ends
// (readahead.go). While larger files are, each starts with 8 MiB of read-ahead.
//
// Read-ahead fetches chunks of up to 1 MiB (chunk.go). A stream's chunks are whole cells, or whole stripes while a data
// block is unavailable. From disks of class hdd, a stream gets the rest of each span, up to 32 MiB, with one request
// for each block (batch.go). A chunk is kept until its run has passed it or has ended. A reader that waits for a
// transfer is never idle, and only the transfer has a deadline.
//
// All readers share a budget of 96 MiB, which is divided among their users (budget.go). It holds two batches; further
// streams get single chunks. A stream's requests also ask hard disks to read the rest of each block ahead, in their
// nodes (stream_hint.go). With Config.ExtraMemory, the window of a run that has to wait grows beyond 16 MiB, up to a
// sixth of the budget.
//
// # The span cache
//
// With Config.Cache the spans of finished files are cached for up to ten minutes, in 24 MiB (span_cache.go). While
// files are being opened, a lookup at the shard returns the span of a file that has only one. A request for a span also
// returns those of the file's neighbors by id, as long as enough of them get used. So most files of a data set are
// opened without a request of their own, in any order.
//
// A cached span may name blocks that have moved. A block that fails evicts the file's spans, and is reported only after
// the shard has returned the same span again.
//
// # Prefetching
//
// When a program reads the files of a directory in the order of its listing, of their names or of their inode numbers,
// the next 8 to 32 are fetched in the background (scan.go, prefetch.go). Only a listing that is in the lease cache is
// used. Near its end the next directory is listed. Once the program goes on to another directory in the same order, up
// to four directories and their first files are fetched ahead of it (tree.go).
//
// While files are being read to their ends, in any order, a mount also has each fetched when it is opened, ahead of its
// first read (Anticipate).
//
// Errors name their operation "client.…", since callers see them as errors of that package.
package fileread
