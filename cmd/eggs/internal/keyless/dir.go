package keyless

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/mount/mountctl"
)

// maxClockWait is how far this machine's clock may be behind the cluster's. A mount shows no future time.
const maxClockWait = 10 * time.Second

// Dir is a directory that may have been removed.
type Dir struct {
	Path string // for the user

	live   string       // the path of the nearest directory that exists
	below  string       // the path from there
	parent *Dir         // nil if it exists
	item   history.Item // its version in parent
}

// Existing returns the directory that is at a path.
func Existing(p string) *Dir { return &Dir{Path: p, live: p} }

// Removed returns the directory of an old version in d.
func (d *Dir) Removed(v history.Item) *Dir {
	name := string(v.Name)
	return &Dir{Path: Join(d.Path, name), live: d.live, below: Join(d.below, name), parent: d, item: v}
}

// Top returns the version of the highest removed directory at or above d, and its parent. That is nil if d exists.
func (d *Dir) Top() (parent *Dir, v history.Item) {
	for ; d.parent != nil; d = d.parent {
		parent, v = d.parent, d.item
	}
	return parent, v
}

// At returns the path under .snapshot that a name in d has at a time.
func (d *Dir) At(at eggs.Time, name string) string {
	when := at.Std().UTC().Format(time.RFC3339Nano)
	return Join(d.live, path.Join(fileattr.SnapshotDir, when, d.below, name))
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

func (d *Dir) items(ctx context.Context, attribute, cursor string) iter.Seq2[history.Item, error] {
	const op = "list the versions in"
	return func(yield func(history.Item, error) bool) {
		p := d.live
		if d.parent != nil {
			p = d.At(d.item.LastInstant(), "")
		}
		if err := awaitPast(d.item.To); err != nil {
			yield(history.Item{}, Fail(op, d.Path, err))
			return
		}
		for item, err := range list[history.Item](ctx, p, attribute, cursor) {
			if !yield(item, Fail(op, d.Path, err)) {
				return
			}
		}
	}
}

// History yields the old versions that the user may see. Those of a name follow each other, oldest first.
func (d *Dir) History(ctx context.Context) iter.Seq2[history.Item, error] {
	return d.items(ctx, mountctl.HistoryAttr, "")
}

// Versions returns the versions of a name that the user may see, oldest first.
func (d *Dir) Versions(ctx context.Context, name string) (all []history.Item, err error) {
	for item, err := range d.items(ctx, mountctl.VersionsAttr, fmt.Sprint(eggs.NameHash(name))) {
		if err != nil {
			return nil, err
		}
		all = append(all, item)
	}
	return all, nil
}

// Name is a name in a directory, with its versions.
type Name struct {
	Dir      *Dir
	Name     string
	Versions []history.Item
}

var errNotKept = errors.New("no version is kept that you may see")

// Find returns the versions of a path. If the present directories on its way know none, it tries the removed ones that
// had their names, newest first. Kind NotExist.
func Find(ctx context.Context, p string) (Name, error) {
	above, name := Split(p)
	for d, err := range dirsAt(ctx, above) {
		n := Name{Dir: d, Name: name}
		if err == nil {
			n.Versions, err = d.Versions(ctx, name)
		}
		if err != nil || len(n.Versions) > 0 {
			return n, err
		}
	}
	return Name{}, &Error{"find", p, eggs.NotExist, errNotKept}
}

// dirsAt yields the directory at a path, and then those that were there before.
func dirsAt(ctx context.Context, p string) iter.Seq2[*Dir, error] {
	return func(yield func(*Dir, error) bool) {
		info, err := os.Stat(p)
		exists := err == nil && info.IsDir()
		if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENOTDIR) {
			yield(nil, Fail("open", p, err))
			return
		}
		above, name := Split(p)
		if exists && !yield(Existing(p), nil) || eggs.CheckName(name) != nil {
			return
		}
		for parent, err := range dirsAt(ctx, above) {
			var versions []history.Item
			if err == nil {
				versions, err = parent.Versions(ctx, name)
			}
			if err != nil {
				if !exists { // otherwise the parent need not be readable, or on the mount
					yield(nil, err)
				}
				return
			}
			for _, v := range slices.Backward(versions) {
				if v.Target.IsDir() && v.To != 0 && !yield(parent.Removed(v), nil) {
					return
				}
			}
		}
	}
}

// Split returns the directory and the last name of a path. Unlike filepath.Dir it keeps "..", which may follow a
// symlink.
func Split(p string) (dir, name string) {
	dir, name = path.Split(strings.TrimRight(p, "/"))
	if dir = strings.TrimRight(dir, "/"); dir == "" && path.IsAbs(p) {
		return "/", name
	}
	return cmp.Or(dir, "."), name
}

// Join reverses Split.
func Join(dir, name string) string {
	if dir == "." || dir == "" {
		return name
	}
	return strings.TrimRight(dir, "/") + "/" + name
}
