package wire

// MaxLockFiles is how many files a client's locks on one name may be on. Each has a record that a change rewrites.
const MaxLockFiles = 32
