package keyless

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/mount/mountctl"
)

// maxClockWait is how far this machine's clock may be behind the cluster's. A mount shows no future time.
const maxClockWait = 10 * time.Second

// Tree is the undelete.Tree of this machine's mounts. It restores versions by copying them out of .snapshot.
type Tree struct{}

// Resolve leaves that to the kernel.
func (Tree) Resolve(_ context.Context, p string, _ eggs.Time) (string, error) { return p, nil }

// Existing follows a symlink at the end of the path.
func (Tree) Existing(_ context.Context, p string) (undelete.Dir, error) {
	info, err := os.Stat(p)
	if err == nil && !info.IsDir() || errors.Is(err, unix.ENOTDIR) {
		err = unix.ENOENT
	}
	if err != nil {
		return nil, Fail("open", p, err)
	}
	return &Dir{path: p, live: p}, nil
}

// IsFatal reports false for a missing permission and for a quota, which other entries may not meet.
func (Tree) IsFatal(err error) bool {
	switch eggs.KindOf(err) {
	case eggs.NoSpace, eggs.Timeout, eggs.Unavailable:
		return true
	}
	return errors.Is(err, errNoAnswer)
}

// Dir is a directory of a Tree.
type Dir struct {
	path  string    // for the user
	live  string    // the path of the nearest directory that exists; "": a dry run would have created it
	below string    // the path from there
	at    eggs.Time // when it had that path; 0 if it exists

	folder *transfer.Folder // of one that exists; nil until it is needed
}

// Enter implements undelete.Dir.
func (d *Dir) Enter(v undelete.Version, at eggs.Time) undelete.Dir {
	name := string(v.Name)
	return &Dir{path: undelete.Join(d.path, name), live: d.live, below: undelete.Join(d.below, name), at: at}
}

// PathAt returns the path under .snapshot that a name in d has at a time.
func (d *Dir) PathAt(at eggs.Time, name string) string { return d.pathIn(at.String(), name) }

// pathIn is PathAt for a name of .snapshot.
func (d *Dir) pathIn(when, name string) string {
	return undelete.Join(d.live, path.Join(fileattr.SnapshotDir, when, d.below, name))
}

// awaitPast returns when a time of the cluster is past on this machine.
func awaitPast(at eggs.Time) error {
	ahead := time.Until(at.Std())
	if ahead > maxClockWait {
		return fmt.Errorf("this machine's clock is at least %s behind the cluster's", ahead.Round(time.Second))
	}
	time.Sleep(ahead)
	return nil
}

// eachName calls f with the items of each name in an attribute, and returns its mountctl.Page.Hidden.
func (d *Dir) eachName(ctx context.Context, attribute, cursor string, f func([]undelete.Version) error) (
	hidden eggs.Time, err error,
) {
	const op = "list the versions in"
	p := d.live
	if d.at != 0 {
		p = d.PathAt(d.at, "")
	}
	if err := awaitPast(d.at + 1); err != nil {
		return 0, Fail(op, d.path, err)
	}
	var versions []undelete.Version
	for item, err := range list[history.Item](ctx, p, attribute, cursor, &hidden) {
		if err != nil {
			return hidden, Fail(op, d.path, err)
		}
		if len(versions) > 0 && !bytes.Equal(item.Name, versions[0].Name) {
			if err := f(versions); err != nil {
				return hidden, err
			}
			versions = nil
		}
		versions = append(versions, undelete.Version{Item: item})
	}
	if len(versions) > 0 {
		err = f(versions)
	}
	return hidden, err
}

// History implements undelete.Dir.
func (d *Dir) History(ctx context.Context, f func([]undelete.Version) error) (eggs.Time, error) {
	return d.eachName(ctx, mountctl.HistoryAttr, "", f)
}

// Versions implements undelete.Dir.
func (d *Dir) Versions(ctx context.Context, name string) (all []undelete.Version, err error) {
	_, err = d.eachName(ctx, mountctl.VersionsAttr, fmt.Sprint(eggs.NameHash(name)), func(v []undelete.Version) error {
		all = v
		return nil
	})
	return all, err
}

// EntriesAt implements undelete.Dir. It describes the entries that have ended since.
func (d *Dir) EntriesAt(ctx context.Context, at eggs.Time, _ undelete.Dir, f func(undelete.Version) error) (
	bool, error,
) {
	if err := awaitPast(at); err != nil {
		return false, Fail("list", d.path, err)
	}
	entries, err := os.ReadDir(d.PathAt(at, ""))
	isComplete := !errors.Is(err, unix.EIO) // an error with another cause recurs
	if !isComplete {
		entries, err = os.ReadDir(d.pathIn(at.String()+fileattr.PartialSuffix, ""))
	}
	ended := d.endedSince(ctx, at)
	for _, e := range entries {
		kind := eggs.KindFile
		switch e.Type() {
		case fs.ModeDir:
			kind = eggs.KindDirectory
		case fs.ModeSymlink:
			kind = eggs.KindSymlink
		}
		item := history.Item{Name: []byte(e.Name()), Target: eggs.MakeInodeID(kind, 0), From: at, To: at + 1}
		if known, ok := ended[e.Name()]; ok {
			item = known
		}
		if err := f(undelete.Version{Item: item}); err != nil {
			return false, err
		}
	}
	return isComplete, Fail("list", d.path, err)
}

// endedSince returns the versions of a time that have ended, by name. That saves a request for each.
func (d *Dir) endedSince(ctx context.Context, at eggs.Time) map[string]history.Item {
	ended := map[string]history.Item{}
	_, _ = d.History(ctx, func(versions []undelete.Version) error { // Versions meets any error again
		for _, v := range versions {
			if v.IsOf(at) && v.State != history.Unfinished {
				ended[string(v.Name)] = v.Item
			}
		}
		return nil
	})
	return ended
}

// Names implements undelete.Dir.
func (d *Dir) Names(_ context.Context, f func(string)) error {
	const batch = 1000 // names in memory at a time
	dir, err := os.Open(d.live)
	if err != nil {
		return Fail("list", d.path, err)
	}
	defer dir.Close()
	for {
		names, err := dir.Readdirnames(batch)
		for _, name := range names {
			f(name)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return Fail("list", d.path, err)
		}
	}
}

// Subdirs implements undelete.Dir.
func (d *Dir) Subdirs(ctx context.Context) ([]string, error) {
	names, err := Subdirs(ctx, d.live)
	if e, ok := errors.AsType[*Error](err); ok {
		e.Path = d.path
	}
	return names, err
}
