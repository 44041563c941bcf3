// Package blockd is the block service: a node's disks, and the connections on which clients put, get, erase, check and
// list blocks.
//
// A block is bytes with an id that is used once. blockd knows no files and no metadata: a certificate (a MAC by the
// cluster's key over the disk, the block and what is to be done) is all that it needs to believe a request, and a proof
// is all that it gives in return.
//
// # Protocol
//
// wire/block.proto and wire/block.go. Requests of one connection are served one after another; a client opens several.
// After an error reply the connection stays usable, the bytes that came with a refused put are read and thrown away;
// only garbage and wrong certificates close it, after a reply. A disk that fails while pages are being sent closes it
// too; pages that it can't read go out as zeros, which don't fit their checksums.
//
//	put    certificate, page checksums, data → proof, when the block is durable
//	puts   several small blocks of one disk → a proof or an error for each, after one sync for all
//	zeros  certificate of a block of zeros, without data → proof; on disk the data is a hole
//	get    certificate, range → page checksums and whole pages, not verified
//	       here: the reader does, since it must trust neither disk nor network
//	erase  certificate with mark → proof, when it can never come back
//	check  certificate → every page is read and verified here
//	list   disk → ids, sizes, times; in order of (shard, counter) of the ids; over
//	       TLS only, since it needs no certificate. For named blocks: labels and checksums
//
// # Overload
//
// The limit is on work, not on clients. A request with a valid certificate takes a slot of its disk and one of the node
// (Config.MaxRequests). If none is free it waits, in order of arrival, and after queueTime it is answered with Kind
// Busy: the block and the disk are fine, and the client should retry. If no slot has been released for hungAfter,
// the answer is Unavailable, so that clients turn to other disks.
//
// A request that has a slot may wait for seconds behind others. If its sender accepts that, it gets a frame for each
// second in which the device has completed any work. A disk hangs if its calls wait while it completes none.
// The put of such a sender then fails at once, and its connection can't be used again.
//
// Idle connections take no slot. Beyond Config.MaxConns, a new connection replaces the one that has been idle longest.
// It is refused with Busy only if every connection has a request.
//
// # Priorities
//
// A put, get or check of repair first waits in its disk's queue (see package diskqueue), without a slot. Its sender
// gets a frame every second meanwhile, so that it does not take the disk for dead, and one when the request is
// admitted. Only then does it send the payload of a put.
//
// On a hard disk, every erase has the priority of repair. Erases wait in groups that then share a sync, for at most
// maxEraseWait and without such frames.
//
// # Reads from hard disks
//
// A get or check of a block file asks a hard disk for the pages and their checksums together, in the order of the file
// (sweep.go). The answer begins when the disk has read the pages. A get with the flag stream also starts to read the
// rest of the block, up to the next multiple of 16 MiB. Large ranges leave the page cache after their first use
// (sweep_cache.go).
//
// # Segments and files
//
// If Config.Segments allows it and the file system can punch holes and is not copy-on-write, a block below 512 KiB is
// appended to a segment (see package segment). Every other block, and one of zeros, gets a file. A get asks the
// segments first and then the file; an erase removes both; a list merges them. A block that was put in both ways is
// listed once and counted twice.
//
// # Order of a put
//
//	certificate → mark and tombstones → free space → checksums combine to the block's →
//	  segment: pages received, verified → marks again, enqueued → written and synced with the waiting puts → proof
//	  file:    pages received, verified, written to a temporary file → data synced →
//	           marks again, rename (under the shard's lock) → directory synced → proof
//
// Large blocks are written with direct I/O, out of huge pages of memory (transfer.go), into space that
// was allocated at once; small ones through it. The blocks of a puts request are received into one such page, and then
// enqueued together (put_blocks.go). If no huge page is free, they take a sync for each 512 KiB.
//
// A hard disk commits the files of concurrent puts in batches: it syncs all, renames all, and syncs their directories.
// Other puts of files write nothing meanwhile (put_group.go).
//
// A repeated put of a block that exists rewrites it: the bytes are the same, and the proof is about bytes that
// were just verified.
//
// An open certificate names no size or checksum; the writer chooses them with its first put (open_certificate.go).
//
// From cluster version 13 on, a certificate may have a label, which is stored in the block's header and not
// interpreted. It takes bytes that were zeros and that no release reads, so the formats keep their versions.
//
// # Late writes
//
// A write that was delayed in the network must not bring an erased block back. No clock decides that. Block ids of a
// shard increase; each erase certificate carries the mark H, the lowest id in any uncertified span of the shard. The
// disk keeps, durably before the proof,
//
//	the greatest H of each shard: a put below it is refused (Kind Stale)
//	a tombstone of each erased id ≥ H, also of blocks it never had
//
// An erase notes mark and tombstone in memory, appends them to the journal, syncs it, unlinks. A put checks again
// before its rename, under the lock of the id's shard that the unlink takes too: so it comes before the unlink and is
// unlinked, or after the tombstone and is refused. A put into a segment checks again when it is enqueued, and the
// erase waits for the enqueued puts of its block.
//
// # Files of a disk directory
//
//	identity tmp/   of package internal/blockstore/disk
//	erased          the journal of marks and tombstones
//	segments/ index/  of package internal/blockstore/segment
//	blocks/SS/ID    a block; SS is its shard, ID its id, in hexadecimal
//	scrub           the state of package scrub, from cluster version 10 on
//	counts          of a disk with many block files, from cluster version 10 on
//	bad-blocks      up to 16 × (8 id of a corrupt or unreadable block   8 when it was found). With 16, the disk
//	                reports Corrupting. The length alone decides that, so damage to this file does not hide it
//
// # Counts, version 1
//
// A start lists only the directories of blocks/ whose modification time differs from the one in this file:
//
//	8 magic "EGGSCNT\x01"   256 × (8 time of a shard's directory, or 0   8 its block files)   4 CRC32C of all before
//
// # Block file, version 1
//
// Numbers are little-endian. The data comes first, so that it is page aligned and goes out by sendfile; checksums
// lie apart from it.
//
//	0          size bytes of data, a multiple of 4096
//	size       header, 64 bytes:
//	           0  8 magic "EGGSBLK\x01", the last byte is the version
//	           8  8 block id
//	           16 8 disk id
//	           24 8 time of writing, nanoseconds since 1970
//	           32 4 size of the data
//	           36 4 CRC32C of the data
//	           40 4 CRC32C of the table
//	           44 16 label, or zeros
//	           60 4 CRC32C of the 60 bytes before
//	size+64    table: CRC32C of each page, 4 bytes each
//
// # Journal, version 1
//
// A header and records of 32 bytes, so that none crosses a sector:
//
//	header  0 8 magic "EGGSMRK\x01"   8 8 disk id   16 12 zero   28 4 CRC32C of these
//	record  0 4 CRC32C of the rest    4 4 kind: 1 erased, 2 mark
//	        8 8 how many records were durable when this one was written
//	        16 8 block id (mark: its shard only)   24 8 mark of its shard
//
// A damaged record that no later one marks as durable is a torn write, and is truncated with all that
// follows. Any other damage means that tombstones may be lost: the disk takes no more writes. The same when the journal
// is missing. An erase is proved by the journal alone; unlinking is repeated for every record at start, after the
// segments' replay. Directories are synced, and the segments write a checkpoint, before a rewrite of the journal (when
// most of it is below the marks) forgets records.
//
// # Failing disks
//
// A disk that is pulled, unmounted, emptied or swapped is not served any more. A disk with an input/output error while
// writing, a read-only file system or a damaged journal is read-only: it refuses puts and erases, and serves what can
// still be read. A block that the disk can't read is bad, as one with a wrong checksum is, and the disk continues; the
// 64th such block makes it read-only. Disks reports the reason, in Error if the disk is not served and in ReadOnly
// otherwise. A read-only disk stays so until it is opened again.
//
// A disk that is not served is closed when its last request has ended, so that it can be unmounted (release.go).
// Attach then accepts it again, at any path, or another disk at its path.
//
// A missing or truncated segment file costs only its blocks. The disk reports LostBlocks until its scrubber has told
// the shards which they are.
//
// A full disk is no failure: puts are refused (Kind NoSpace) at the reserve already. If it is too full to be opened,
// Server.Unopened lists it, and the node tries again; until then it counts as missing. The same holds while descriptors
// or memory are short.
//
// # Invariants
//
//	B1  a proof of writing is given after data, header and name are synced
//	B2  no block is renamed into place or enqueued below its shard's mark, or with a tombstone
//	B3  a proof of erasure is given after the journal holds it and the block is hidden
//	B4  nothing is sent that has another id, disk or size than was asked for
//	B5  memory is bounded: Config.MaxRequests × (transferBytes + table), maxHuge + maxDirectReads huge pages, the
//	    buffers of Config.MaxConns connections, and one segment.Cache. A disk that rebuilds its index adds 64 MB
//	    of waiting erasures, or as many as its journal has, and up to 256 MiB if it can't write the index. A disk
//	    that is too full for a checkpoint adds about 100 bytes for each erasure until one succeeds
//	B6  an open certificate writes no block that exists, or is being written, with another size or checksum
package blockd
