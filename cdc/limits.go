package cdc

import "time"

// Limits, each with the cost of raising it.
const (
	// maxUnfinished transactions, running and queued: each is a goroutine and a
	// record, about 10 KiB together, and a new leader resumes them all.
	maxUnfinished = 16384
	// maxWindow is how far apart the oldest unfinished and the next transaction may be. Shards remember the steps of
	// all transactions in between: about 200 bytes each on disk, and 8 in memory.
	maxWindow = 4 << 20
	// maxQueue transactions wait for one name: each waits for all before it.
	maxQueue = 256
	// maxDone transactions are reported finished in one entry. At some hundred bytes each, that is far below the limit
	// of an entry.
	maxDone = 256
	// maxBegin requests begin in one entry. The log's next entries wait while they are applied.
	maxBegin = 256
	// maxTogether directories get their ids in one shard. More would hardly save commits, and give one shard the load
	// of what several clients do in their new directories.
	maxTogether = 32
	// maxPreallocated inodes are made in one entry: as many as requests begin in one, at some bytes each.
	maxPreallocated = maxBegin
	// fullBatch requests or steps are not delayed: they fill a batch, and a longer wait would leave processors idle.
	fullBatch = 48
	// maxSteps steps are sent to a shard in one request: its own limit, raftshard.MaxSteps.
	maxSteps = 256
	// maxRequest bytes of a request: names and addresses have 255, lists some ids.
	maxRequest = 16 << 10
	// maxVoters of a group: a majority of more costs more than it saves.
	maxVoters = 9
	// maxFactText bytes of an address or a failure domain: facts are in memory everywhere.
	maxFactText = 255
	// MaxLabel bounds the path and the drive of a disk, in bytes.
	MaxLabel = maxFactText
	// maxKeys restricted keys: some 100 bytes each, in memory everywhere. That is two for each of wire.MaxVolumes.
	maxKeys              = 10_000
	maxKeysBeforeVolumes = 1000
	// maxAbove directories are visited on the way from a directory's future parent to the root. Each takes some
	// microseconds, in apply, while the log's next entries wait.
	maxAbove = 1 << 16
	// maxFaults is how many violations one check reports, so that the answer stays readable.
	maxFaults = 100
)

// Times of the engine. None of them decides an outcome, except for the wait for another transaction's lock.
const (
	// doneDelay is how long a finished transaction waits for another entry to report it; after at most twice as long it
	// gets one of its own. More saves entries; less lets shards forget steps sooner.
	doneDelay = 20 * time.Millisecond
	// lastInodeLife is how long one preallocated inode waits for a mkdir. So a program that makes a directory
	// occasionally, as tar does, waits for two commits each time, not for three. With more, shards forget steps later,
	// and new leaders have to remove such an inode more often.
	lastInodeLife = time.Second
	// stepTimeout ends one attempt at a step. The next attempt follows soon, so this only frees what the first one
	// holds.
	stepTimeout = 10 * time.Second
	// beginTimeout is how long a commit may make no progress before its outcome counts as unknown.
	beginTimeout = 10 * time.Second
	// nextBatchAfter is how long a batch of steps or requests holds up the next one: some commits.
	nextBatchAfter = 50 * time.Millisecond
	// maxBeginDelay is how long requests wait for the transactions that began before them, from when these began. It is
	// what sixteen mkdirs take together on a small machine. With more, slow transactions would hold up others; with
	// less, each request would begin in an entry of its own.
	maxBeginDelay = 20 * time.Millisecond
	// expectedDelay is how long a batch waits for an expected item: the next request of a client that just got its
	// answer, or a step of a transaction whose last step is just answered. It is half a commit.
	expectedDelay = 700 * time.Microsecond
	// minBackoff and maxBackoff bound the doubling wait between attempts.
	minBackoff = 2 * time.Millisecond
	maxBackoff = time.Second
	// maxLeaseBackoff replaces maxBackoff while a step waits for leases and pins, which end within 0.3 s.
	maxLeaseBackoff = 50 * time.Millisecond
	// lockTries is how often a step is refused with Locked before the transaction gives up. With waits of up to
	// maxLockBackoff that is about 12 s.
	lockTries      = 64
	maxLockBackoff = 200 * time.Millisecond
)

// sessionsPerEntry is how many ended sessions one entry removes, so that apply stays short.
const sessionsPerEntry = 4
