// Package blocklease holds the block ids and disks that a client has leased for files of one span, so that such a file
// takes one commit (docs/adr/0036). It transfers no blocks and knows no files.
//
// Files with the same shard, parity and storage class form a series. A series gets its first lease after several
// files, and the next one in the background when half of a lease is left. A lease has at most as many slots as the
// series has had files. A caller never waits for a lease: without a slot it writes the span in two commits.
//
// A slot is given out once, so its certificates never write two contents. A series ends, and returns its leases, when
// it is idle, when one of its slots fails, when the usable disks change, and at Close. If that request is lost, the
// collector ends the lease at its deadline.
package blocklease
