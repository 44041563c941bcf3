// Package atime has the rules for access times that clients and shards share.
//
// A read advances a file's access time if that is a day old. Clients report reads in the background (package
// readqueue), and a shard stores them beside the time that programs set, so that snapshots and ctime stay as they are.
// See docs/adr/0066-access-times.md.
package atime

import (
	"time"

	"eggsfs/eggs"
)

const (
	// Resolution is how old an access time must be for a read to advance it, as with relatime on Linux.
	Resolution = 24 * time.Hour
	// Recheck is how often files that stay open count as read again.
	Recheck = time.Hour
	// MaxFiles is the number of files in one wire.NoteReads. Applying that many takes a few milliseconds.
	MaxFiles = 1024
)

// Due reports whether a read at the time now advances an access time.
func Due(accessed, now eggs.Time) bool { return accessed <= now-eggs.Time(Resolution) }
