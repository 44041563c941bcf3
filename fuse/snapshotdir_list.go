package fuse

import (
	"cmp"
	"context"
	"sync"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
)

// suggestedTimes are the names that a listing of a .snapshot directory shows, as far as the policy reaches back.
var suggestedTimes = []string{"10m", "1h", "3h", "12h", "1d", "3d", "1w", "4w"}

// snapshotListing is an open directory of a snapshot: what was asked for and not yet read.
type snapshotListing struct {
	ino  uint64
	when string // as in snapshotNode; "" for a .snapshot directory, whose names are times
	list func(ctx context.Context, after uint64) (entries []client.Entry, end bool, err error)

	mu   sync.Mutex
	rest []client.Entry
	at   uint64 // the offset before rest; 0: nothing was asked for
	end  bool   // nothing follows rest
}

// newSnapshotListing opens a directory of a snapshot.
func (f *fileSystem) newSnapshotListing(n *snapshotNode) *snapshotListing {
	l := &snapshotListing{ino: n.ino(), when: n.when}
	l.list = func(ctx context.Context, after uint64) ([]client.Entry, bool, error) {
		if n.tree == nil {
			return f.timesOf(ctx, n.id, after)
		}
		entries, _, end, err := n.tree.ReadDir(ctx, n.id, after, vfs.FirstPage, true)
		return entries, end, err
	}
	return l
}

// timesOf lists the suggested times of a .snapshot directory.
func (f *fileSystem) timesOf(ctx context.Context, dir eggs.InodeID, after uint64) ([]client.Entry, bool, error) {
	p, err := f.client.Policies(ctx, dir)
	if err != nil {
		return nil, true, err
	}
	var all []client.Entry
	now := time.Now()
	for i, name := range suggestedTimes {
		at, _, err := eggs.ParseTime(name, now)
		e := client.Entry{Name: name, Target: dir, Cursor: uint64(vfs.AfterDotDot + 1 + i)}
		if err == nil && e.Cursor > after && p.Snapshot.Until(at) >= eggs.TimeOf(now) {
			all = append(all, e)
		}
	}
	return all, true, nil
}

// read adds names from an offset on; see vfs.AfterDotDot for what offsets are.
func (l *snapshotListing) read(ctx context.Context, offset uint64, add func(e gofuse.DirEntry) bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for at, name := range []string{".", ".."} {
		if offset != uint64(at) {
			continue
		}
		offset++
		if !add(gofuse.DirEntry{Name: name, Ino: l.ino, Mode: syscall.S_IFDIR, Off: offset}) {
			return nil
		}
	}
	if offset != l.at {
		l.rest, l.at, l.end = nil, offset, false
	}
	for {
		for i, e := range l.rest {
			off := e.Cursor
			if i+1 < len(l.rest) && l.rest[i+1].Cursor == off {
				off-- // as in vfs.Dir
			}
			ino := snapshotIno(e.Target, cmp.Or(l.when, e.Name))
			if !add(gofuse.DirEntry{Name: e.Name, Ino: ino, Mode: typeBits(e.Target, e.Attr), Off: off}) {
				l.rest = l.rest[i:]
				return nil
			}
			l.at = off
		}
		if l.rest = nil; l.end {
			return nil
		}
		var err error
		if l.rest, l.end, err = l.list(ctx, l.at); err != nil || len(l.rest) == 0 {
			return err
		}
	}
}
