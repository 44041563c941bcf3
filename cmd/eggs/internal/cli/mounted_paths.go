package cli

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/fileattr"
)

// maxHints are printed for a command line. A shell pattern can yield thousands of paths with the same mistake.
const maxHints = 10

// mountHints are about absolute paths that are missing in the cluster, and lie on a local mount.
type mountHints struct {
	lines      []string
	suspicious bool  // they are also printed if the command succeeds
	refusal    error // of a path that may have existed. It explains why the command does not find that
}

// hintedError is an error with lines to print after it.
type hintedError struct {
	error
	hints []string
}

func (e hintedError) Unwrap() error { return e.error }

// examine adds a hint for such a path. It refuses one whose parent and mount point are missing too, if the mount is of
// this cluster. Another missing path may be one to create.
func (r *Resolver) examine(ctx context.Context, p string, hints *mountHints) error {
	missing := func(p string) bool {
		_, err := r.Client.Walk(ctx, p)
		return errors.Is(err, eggs.NotExist)
	}
	at, _ := r.table.Locate(p)
	if !missing(p) {
		return nil
	}
	hint := r.Hint(ctx, p, at)
	if hint == "" {
		return nil
	}
	if missing(at.Mountpoint) {
		if missing(path.Dir(path.Clean(p))) && r.Own.Includes(strings.Split(at.Addresses, ",")) {
			way := fmt.Sprintf("if you mean that path in the cluster, first run: eggs mkdir -p %s && eggs mkdir %s",
				display.ShellWord(path.Dir(at.Mountpoint)), display.ShellWord(at.Mountpoint))
			refusal := plainError{Quoted(p) + ": not a path in the cluster", eggs.NotExist}
			return hintedError{refusal, []string{hint, way}}
		}
		hints.suspicious = true
	}
	if len(hints.lines) < maxHints {
		hints.lines = append(hints.lines, hint)
	}
	return nil
}

// WithMountHints adds the hints to the result of a command.
func (o *Options) WithMountHints(err error) error {
	if o.mounted.refusal != nil && ExitCode(err) == ExitNotFound {
		return o.mounted.refusal
	}
	if refusal, ok := o.mounted.refusal.(hintedError); ok {
		o.mounted.lines, o.mounted.suspicious = append(o.mounted.lines, refusal.hints[0]), true
	}
	if err != nil && len(o.mounted.lines) > 0 {
		return hintedError{err, o.mounted.lines}
	}
	if o.mounted.suspicious {
		for _, hint := range o.mounted.lines {
			o.Say("note: %s", hint)
		}
	}
	return err
}

// Hint says how a path on a mount is written for this client. It returns "" if that is the same.
func (r *Resolver) Hint(ctx context.Context, p string, at mountpath.Location) string {
	source := strings.Split(at.Addresses, ",")
	if r.Own.Excludes(source) {
		return fmt.Sprintf("%s is on the mount %s of another cluster; with --cluster %s it is %s",
			Quoted(p), Quoted(at.Mountpoint), display.ShellWord(at.Addresses), asArguments(at.Base, at.Below))
	}
	base, ok := mountedBase(ctx, r.Client, at)
	switch {
	case path.Join(base, at.Below) == path.Clean(p):
		return ""
	case !ok:
		return fmt.Sprintf("%s is on the mount %s of %s; with that mount's key it is %s",
			Quoted(p), Quoted(at.Mountpoint), Quoted(at.Addresses), asArguments(at.Base, at.Below))
	}
	where := "in the cluster"
	if !r.Own.Includes(source) {
		where = "if that is of this cluster,"
	}
	return fmt.Sprintf("%s is on the mount %s; %s it is %s", Quoted(p), Quoted(at.Mountpoint), where,
		asArguments(base, at.Below))
}

// mountedBase returns the client's path of what is mounted, or at.Base and false if it finds none. The two differ if
// either key is confined to a volume, if the directory was moved, and with the option fsname.
func mountedBase(ctx context.Context, c *client.Client, at mountpath.Location) (string, bool) {
	if a, err := c.Walk(ctx, at.Base); err == nil && a.ID.Ino() == at.BaseInode {
		return at.Base, true
	}
	id, ok := DirectoryOf(at.BaseInode)
	if !ok {
		return at.Base, false
	}
	roots, err := c.SnapshotRoots(ctx, id)
	if root := roots[id]; err == nil && !root.Removed && root.Path != root.IDPath() {
		return root.Path, true
	}
	return at.Base, false
}

// DirectoryOf returns the directory that has an inode number on mounts. It reports false for those in .snapshot.
func DirectoryOf(ino uint64) (eggs.InodeID, bool) {
	const kindBits = 2 // see InodeID.Ino
	id := eggs.MakeInodeID(eggs.KindDirectory, ino>>kindBits)
	return id, id.Ino() == ino
}

// asArguments joins two paths as a user has to type them. Only mounts have the directory .snapshot.
func asArguments(base, below string) string {
	p := path.Join(base, below)
	dir, past, found := strings.Cut(p, "/"+fileattr.SnapshotDir+"/")
	if !found {
		return display.ShellWord(p)
	}
	when, rest, _ := strings.Cut(past, "/")
	return "--at " + display.ShellWord(when) + " " + display.ShellWord(path.Join("/", dir, rest))
}
