package fuse

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/mount/vfs"
)

// suggestedTimes are the names that a listing of a .snapshot directory shows, as far as the policy reaches back and
// the directory can be listed. The latest comes first.
var suggestedTimes = []string{"10m", "1h", "3h", "12h", "1d", "3d", "1w", "4w"}

// snapshotListing is an open directory of a snapshot: what was asked for and not yet read.
type snapshotListing struct {
	fs   *fileSystem
	dir  *snapshotNode
	node uint64 // of dir

	mu   sync.Mutex
	rest []snapshotEntry
	at   uint64 // the offset before rest; 0: nothing was asked for
	end  bool   // nothing follows rest
}

// snapshotEntry is a name in a listing. Its node has not been counted.
type snapshotEntry struct {
	client.Entry
	node *snapshotNode
}

// list returns the page after an offset.
func (l *snapshotListing) list(ctx context.Context, after uint64) (page []snapshotEntry, end bool, err error) {
	if l.dir.tree == nil {
		page, err = l.timesAndSnapshots(ctx)
		return slices.DeleteFunc(page, func(e snapshotEntry) bool { return e.Cursor <= after }), true, err
	}
	if strings.HasSuffix(l.dir.when, fileattr.PartialSuffix) {
		ctx = history.WithPartial(ctx)
	}
	asked := time.Now()
	entries, _, end, err := l.dir.tree.ReadDir(ctx, l.dir.id, after, vfs.FirstPage, true)
	if l.dir.view != nil {
		err = l.dir.view.Explain(ctx, err)
	} else {
		l.fs.snapshots.listed.add(l.node, entries, asked)
	}
	for _, e := range entries {
		page = append(page, snapshotEntry{e, l.dir.child(l.node, &e)})
	}
	return page, end, err
}

// timesAndSnapshots lists a .snapshot directory: the suggested times, and the named snapshots.
func (l *snapshotListing) timesAndSnapshots(ctx context.Context) (all []snapshotEntry, err error) {
	f, dir := l.fs, l.dir.id
	p, err := f.client.Policies(ctx, dir)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	for i, name := range suggestedTimes {
		if at, _, err := eggs.ParseTime(name, now); err != nil || p.Snapshot.Until(at) < eggs.TimeOf(now) {
			continue
		}
		n, err := f.pastTime(l.dir, l.node, name)
		if err == nil {
			err = client.CheckComplete(ctx, n.tree, dir)
		}
		if errors.As(err, new(history.IncompleteError)) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, snapshotEntry{client.Entry{Name: name, Cursor: uint64(vfs.AfterDotDot + 1 + i)}, n})
	}
	if f.finder == nil {
		return all, nil
	}
	views, err := f.finder.List(ctx, dir)
	for _, v := range views {
		e := client.Entry{Name: v.ID.Name, Cursor: eggs.NameHash(v.ID.Name)}
		all = append(all, snapshotEntry{e, l.dir.inView(l.node, e.Name, v)})
	}
	slices.SortFunc(all, func(a, b snapshotEntry) int { return cmp.Compare(a.Cursor, b.Cursor) })
	return all, err
}

// read adds names from an offset on; see vfs.AfterDotDot for what offsets are. If found is not nil, it follows add for
// each name whose attributes are at hand. An error is returned only before the first name, since the kernel would drop
// the names.
func (l *snapshotListing) read(
	ctx context.Context, offset uint64, add func(e gofuse.DirEntry) bool, found func(*snapshotNode),
) error {
	if err := l.dir.use(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := max(offset, vfs.AfterDotDot); at != l.at || offset == 0 || len(l.rest) == 0 && !l.end {
		page, end, err := l.list(ctx, at)
		if err != nil {
			return err
		}
		l.rest, l.at, l.end = page, at, end
	}
	for at, e := range []gofuse.DirEntry{{Name: ".", Ino: l.dir.ino()}, {Name: "..", Ino: l.dir.parentIno}} {
		if offset != uint64(at) {
			continue
		}
		offset++
		if e.Mode, e.Off = syscall.S_IFDIR, offset; !add(e) {
			return nil
		}
	}
	for ; len(l.rest) > 0; l.rest = l.rest[1:] {
		e := &l.rest[0]
		off := e.Cursor
		if len(l.rest) > 1 && l.rest[1].Cursor == off {
			off-- // as in vfs.Dir
		}
		if !add(gofuse.DirEntry{Name: e.Name, Ino: e.node.ino(), Mode: vfs.FileType(e.node.id, e.Attr), Off: off}) {
			break
		}
		if l.at = off; found != nil && e.node.attr != nil {
			l.fs.vfs.NoteEntry(e.node.attr)
			found(e.node)
		}
	}
	return nil
}
