// Package disk is the directory of one disk. It identifies and locks the directory, reports its free space, and writes
// files so that each is there whole or not at all. It knows nothing of blocks.
//
// # The directory
//
//	identity    which disk this is, see below
//	ancestor    in a restored cluster: the id of the first cluster that it descends from, in hexadecimal
//	tmp/        files that are being written; emptied at every Open, unless the disk is read-only
//	...         what the owner of the Dir puts there
//
// Only the process's user has access to the entries: Open closes those that are open to others.
//
// A directory is formatted when it is empty (lost+found and what an interrupted
// formatting left do not count) and no certain disk is expected there. A
// directory that should be a known disk and is empty, another's, or of another
// cluster is refused: a disk that was swapped, emptied or not mounted is not mistaken for the old one.
//
// The directory itself is locked (flock), so two processes never serve one disk.
// Every name is resolved from the directory as it was at Open: when something else is
// mounted or renamed over its path, nothing is written there. Check detects that.
//
// # Identity, formats 1 and 2
//
// A text file, so that an operator can read it: lines of
// a word, a space and a value, ended by \n, in this order:
//
//	eggsfs-disk 1, or 2 if the disk may have segments (AllowSegments)
//	disk     16 hexadecimal digits, random
//	cluster  16 hexadecimal digits: the cluster that made or last adopted it; 0 if it was not known
//	node     16 hexadecimal digits: the node that made it; a disk may move
//	made     RFC 3339
//	crc      8 hexadecimal digits: CRC32C of all that is before this line
//
// Format 2 exists since commit b6b7c7bd, and is written from cluster version 9 on.
//
// # Crash safety
//
// A file is written under tmp/, its data synced, renamed to its name, and the
// directory that got the name is synced: in that order, each step waiting for the one
// before. A directory's name is synced before anything is made in it (MkdirAll, Mkdir).
// Callers that sync one directory at a time share the work: one sync serves all callers that asked before it began.
//
// Errors are *eggs.Error: NoSpace when the file system is full (not a fault of the
// disk), Busy when the process has no descriptors or memory left (neither), NotExist,
// IO when the operating system refused.
package disk
