// Package client is the one library to the cluster. Everything that a mount, the command line, the web page and the
// background work know of EggsFS, they know through it.
//
// It is not a server and holds no truth. What it caches (routes, policies, spans) is a hint that a server's answer
// corrects. It knows names and attributes only under a lease.
//
// # Leases
//
// With Config.Lease the client leases the directories that it asks about (package lease has the rules; leases.go). Then
// it answers questions about their names, their attributes and those of their files by itself, as the cluster would at
// that moment. A look-up asks for a small directory as a whole. Each node with leases has a stream to the client, by
// which it takes them back (lease_nodes.go). Nodes of protocol 3 and older are asked each time.
//
// No lease decides an exclusive create: the shard has committed the reservation of the name before Create returns
// (reservations.go).
//
// # Routing and retries
//
// A Router has the latest cluster map: the nodes, the leaders of groups and the disks. A request goes to the leader of
// its group, and a change is applied exactly once however often it is retried. A call that runs out of time fails with
// Kind Timeout if nothing was changed, and with Kind Indeterminate if the outcome is unknown. Package internal/rpc has
// the protocol.
//
// # Writing
//
// A Writer fills a span's buffer without any request. A full span is encoded and uploaded in the background, two at a
// time, while the next is being filled. So a stream holds at most three spans and the parity of two: less than 144 MiB
// with spans of 32 MiB in 4+2. When there are more than two streams, their spans are shorter (writer*.go,
// span_upload.go).
//
// A file gets its spans in order, and the next when the last is certified. One that begins before that lies in a
// scratch file, until the file adopts it (span_settle.go). One request gives the file all spans that have arrived and
// begins the next one, and one gives it the last ones and links it. A file that fits the inline policy takes one
// request, at Close, with an id that was leased before (writer_close.go).
//
// # Reading
//
// A Reader checks the checksum of every page that it gets. It rebuilds what is missing or wrong from any D good blocks
// of the span. When there are fewer the read fails; it never returns a byte whose checksum is wrong (read.go,
// internal/blockio). A sequential caller gets up to 16 MiB of read-ahead. Others get the pages that they touch, and no
// more (readahead.go).
//
// # Overloaded block services
//
// A block request that is answered with Busy is retried with backoff (internal/blockio). Busy never marks a block
// as bad or a disk as failed, and never makes a span narrower. A read or write that finds no capacity in time fails
// with Kind Timeout.
package client
