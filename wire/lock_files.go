package wire

// LockFilesVersion is the first protocol version in which shards record the files that locks are on, and whether locks
// are widened: see NameLocks.
const LockFilesVersion = 13

// MaxLockFiles is how many files a client's locks on one name may be on. Each has a record that a change rewrites.
const MaxLockFiles = 32
