// Package segment stores the small blocks of one disk in a few large files, the segments. A put appends a record, a get
// reads it with one call, and an erase punches a hole. The segments are the only source of truth: the index that says
// where a block lies can be rebuilt from them.
//
// # Files
//
//	segments/NNNNNNNN-SSSSSSSSSSSSSSSS   a segment: its number and its random salt, in hexadecimal
//	index/manifest                       the last checkpoint
//	index/lengths                        how long each segment should be
//	index/run-RRRRRRRRRRRRRRRR           a sorted part of the index, with a random id
//
// Nothing is created before the first put. The disk's identity then becomes format 2 first, because binaries that know
// only format 1 would prove the erasure of blocks that they can't see.
//
// Version 1 of segments and of the index exists since commit 548fe7aa, and is written from cluster version 9 on.
//
// # Segment, version 1
//
// Numbers are little-endian, and a page has 4096 bytes. A segment has no header: it is a sequence of records from page
// 0 on, up to 256 MiB or 16,384 records. A record is a header page and 1 to 127 pages of data:
//
//	0     8 magic "EGGSREC\x01", the last byte is the version
//	8     8 block id
//	16    8 disk id
//	24    8 time of writing, nanoseconds since 1970
//	32    4 size of the data
//	36    4 CRC32C of the data
//	40    8 salt of the segment
//	48    4 number of this page
//	52    4 first page of the batch: all records before it were durable when this one was written
//	56    8 zero
//	64      CRC32C of each page of data, then zeros
//	4076  16 the block's label, or zeros
//	4092  4 CRC32C of the 4092 bytes before
//
// Salt and page number keep stored data from passing for a header. An erased record is a hole. No page is used twice,
// and a segment is appended to only by the process that created it.
//
// A sealed segment ends with a hole of one page and a footer of whole pages. The footer has an entry, as in a run, for
// each record, erased or not, then zeros, and in its last 32 bytes:
//
//	0 8 magic "EGGSFTR\x01"   8 8 salt   16 4 entries   20 8 zero   28 4 CRC32C of the footer before it
//
// The footer only saves a scan, and is not synced. It is used if the file system reports the hole before it, which
// shows that it reports the holes of erased records too. On a file system that is copy-on-write or has blocks larger
// than a page, neither footers nor holes are relied on, and a scan reads every page.
//
// # Writing
//
// The first waiting put writes the records of all waiting puts with one pwritev(2), by direct I/O if possible, and
// calls fdatasync(2) once. After a failed write or sync the segment gets no more records, and those of the batch are
// punched.
//
// # Index, version 1
//
// The index is a log-structured merge tree without a log of its own. Changes collect in a memtable. A checkpoint writes
// it as a run, and runs of similar size are merged in the background. An entry has 24 bytes:
//
//	0 8 key: the block id rotated right by 8 bits, so ordered by shard   8 8 time of writing
//	16 4 segment   20 2 first page   22 2 pages with the header; 0 means erased
//
// A run is an immutable B-tree whose last page is the root. An interior entry has the first key of a child, and the
// child's page in place of the segment. A page is:
//
//	0 up to 170 entries   4080 2 their number   4082 2 level, 0 for a leaf
//	4084 8 run id + page number   4092 4 CRC32C of the bytes before
//
// The manifest is replaced atomically:
//
//	8 magic "EGGSIDX\x01"   8 disk id   4 next segment number   4 + 4 segment and page before which the runs cover all
//	records   4 number of segments   4 number of runs
//	each segment        4 number   2 live records   2 if it must be scanned again, 1 + its failed scans
//	each run, by age    8 id   8 entries   4 pages   256 × (8 + 8) lowest and highest key of each shard
//	4 CRC32C of all before
//
// The lengths are replaced before the manifest. They only save a pass over the index, and may be missing: release 0.3
// and earlier ones remove the file when they open the disk.
//
//	8 magic "EGGSLEN\x01"   each segment: 4 number, 4 pages or 0xffffffff if unknown   4 CRC32C of all before
//
// The stores of a node share one Cache, which bounds their memtables, cached pages and open files. Beyond that a store
// needs some tens of bytes for each segment, 4 KiB for each run, and the footer of the segment that it appends to.
//
// # Erasing
//
// Erase hides the block and punches its record, but syncs nothing. The caller keeps a durable journal of erasures,
// repeats them after each Open, and may forget them after Checkpoint. A record that a repeated put replaces is punched
// too. Read copies a record and then checks that it is still live, so a punch waits for no reader. A segment without
// live records is removed, the one that is being appended to as soon as the store is idle.
//
// # Recovery
//
// Open reads the records after the last checkpoint, from the disk and after a sync. A scan tries every page, so a
// damaged header hides only its own record. A record with damaged data is a torn write and is ignored, unless a later
// batch shows that it was durable. Of two records of a block, the later one wins unless only the earlier one is intact.
// The data of a record that a scan ignores stay on the disk until their segment is removed, also after an erase.
//
// A segment with an unreadable page that may be a header is kept, and scanned again at the next Open. Until then the
// index keeps a tombstone of every erased block, 24 bytes each; a rebuild meanwhile loses them. The third such scan in
// a row punches those pages. It does not if the segment has no readable page, or 64 unreadable ones: the tombstones
// then collect until the file is deleted or the disk replaced.
//
// A missing or damaged index is rebuilt in the background, also when a request finds the damage. Meanwhile erasures are
// queued, and other requests fail with Kind Unavailable.
//
// # Lost segments
//
// Open notices a missing file that the manifest lists with live records, and LossDetector.Check one that is deleted
// later. Its blocks are then not found, and the store goes on with the others. The manifest keeps listing the segment
// until the caller has settled the loss (see LossDetector). A new segment is added to the manifest when the store is
// idle or closed; if it is lost in a crash before that, only the scrub finds its blocks missing.
//
// The first Check after Open compares the size of each segment with its recorded length, in the background. If a file
// is shorter, or its length unknown, one pass over the index counts the records that end beyond their files. Only those
// are a loss. The index has only durable records, so a power failure causes none. Their blocks are not found, but stay
// in the index and in Store.Blocks until they are erased, so they are back if the file is restored. Only the scrub
// finds the loss of records that no checkpoint has covered, or whose index is lost too.
//
// # Invariants
//
//	S1  a put succeeds after its record, the segment's name and format 2 of the identity are durable
//	S2  a record is punched only if its block was erased, its put failed, another record of the block is durable,
//	    it is a damaged duplicate, or its header was unreadable at three starts
//	S3  the manifest forgets a record only after its hole is durable
//	S4  a segment is removed only if the index has no record in it and a scan reads all of it and finds none
//	S5  an erase comes after the puts of its block that were enqueued before it
package segment
