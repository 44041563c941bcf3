// Package eggsfs lets a program use an EggsFS cluster as it uses package os, without a mount.
//
//	fsys, err := eggsfs.Open(ctx, "10.0.0.1:3447")
//
// An [FS] is an [fs.FS], so [fs.ReadFile], [fs.WalkDir], [fs.Glob], http.FS, text/template and the like work with it.
// It also changes files, by the methods that [os.Root] has.
//
// # Names
//
// Names are those of io/fs: "data/report.csv", without a slash in front, and "." for the root. They need not be UTF-8.
//
// Symlinks are followed as by the operating system. An absolute one goes on from the cluster's root, and no ".." leaves
// that. So a symlink to /mnt/eggs/data, which works on machines that mount the cluster there, leads nowhere here; the
// error names its target.
//
// # Files
//
// A file is written as a whole, from front to back; there is no way to change a part of it. The new content appears at
// once when [Writer.Close] returns. Whoever is reading the old content goes on reading that, and [FS.At] shows it for
// as long as the cluster keeps it. [FS.MakeSnapshot] retains a whole tree under a name, for [FS.AtSnapshot].
//
// # Caching
//
// After a few calls an FS caches directories, as a mount does. Leases keep that cache consistent: every call sees all
// changes that have returned on any machine. [FS.Close] releases them. If a program exits or stops without it, the next
// change in a directory that it has just used waits for at most 0.3 s.
//
// # Errors
//
// Errors are those of package os: an [*fs.PathError] or [*os.LinkError], for which errors.Is(err, [fs.ErrNotExist]) and
// its like hold; [os.IsNotExist] and its like know only errors of the system. An [eggs.Kind] says more, as in
// errors.Is(err, eggs.Quota).
//
// While nodes fail, a call waits, up to [Config.Timeout] or until the context of [FS.WithContext] ends. After
// [eggs.Indeterminate] it is unknown whether a change was made. After any other error it was not, but [FS.MkdirAll] and
// [FS.RemoveAll] may have done a part of their work.
//
// Everything is safe for use by many goroutines.
package eggsfs

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"path"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Config says how to reach a cluster. The zero Config is that of [Open].
type Config struct {
	// KeyFile is the cluster's key. By default it is looked for where the command eggs does: $EGGS_KEY_FILE,
	// $XDG_CONFIG_HOME/eggsfs/cluster.key, /etc/eggsfs/cluster.key.
	KeyFile string
	// Timeout is how long a call waits through failures; by default 30 s. A context can end it sooner.
	Timeout time.Duration
	// Logger gets messages about lost connections, damaged blocks and the like. By default they are discarded.
	Logger *slog.Logger
	// NoAtime keeps reads from advancing access times. By default opening a file advances one that is a day old, within
	// 10 s or at [FS.Close].
	NoAtime bool
}

// Open connects to a cluster by the address of any of its nodes, HOST:PORT, or of several, separated by commas. The
// context bounds only the opening.
func Open(ctx context.Context, address string) (*FS, error) { return Config{}.Open(ctx, address) }

// Open connects to a cluster as the function [Open] does.
func (c Config) Open(ctx context.Context, address string) (*FS, error) {
	addrs := strings.Split(address, ",")
	for _, a := range addrs {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return nil, &eggs.Error{Op: "eggsfs.Open", Kind: eggs.Invalid, Err: err}
		}
	}
	cl, err := client.Open(ctx, client.Config{
		Addrs: addrs, KeyFile: c.KeyFile, Timeout: c.Timeout, Logger: c.Logger, NoAtime: c.NoAtime, LeaseOnDemand: true,
	})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	if err != nil {
		return nil, err
	}
	return New(cl), nil
}

// New returns the file system of a client, for programs that need both: package client has quotas, policies and the
// versions of files.
func New(c *client.Client) *FS { return NewView(c) }

// NewView is [New] for any tree of package client, such as a result of [client.Client.InSnapshot].
func NewView(tree client.API) *FS { return &FS{c: tree, ctx: context.Background()} }

// FS is the tree of a cluster, or a part of it.
type FS struct {
	c    client.API // a *client.Client, a past time or a named snapshot
	ctx  context.Context
	root string // of a part: its name in the whole
}

var (
	_ fs.ReadDirFS  = (*FS)(nil)
	_ fs.ReadFileFS = (*FS)(nil)
	_ fs.ReadLinkFS = (*FS)(nil)
	_ fs.StatFS     = (*FS)(nil)
	_ fs.SubFS      = (*FS)(nil)
)

// Close ends the connection to the cluster, also for every FS that was derived from this one. Open files fail then,
// and files that are being written are aborted. For a past time or a named snapshot, Close does nothing.
func (f *FS) Close() error { return f.c.Close() }

// WithContext returns the same file system, whose calls end when ctx ends. So do those of the files that it opens.
func (f *FS) WithContext(ctx context.Context) *FS { return &FS{f.c, ctx, f.root} }

// At returns the tree as it was at a time in the past. It can only be read, and has the permissions and owners of
// today. How long removed and replaced files are kept is a policy of their directory: see 'eggs help policy set'.
// Reading a directory fails once old versions of that time have expired there, but its remaining files can be opened.
// A file that a budget has erased is listed, and opening it or reading its attributes fails.
func (f *FS) At(t time.Time) *FS {
	return &FS{f.c.At(max(eggs.TimeOf(t), 1)), f.ctx, f.root}
}

// Sub returns the tree below a directory, as an *FS. As with [os.DirFS], symlinks may lead out of it.
func (f *FS) Sub(dir string) (fs.FS, error) {
	if err := check(dir); err != nil {
		return nil, f.fail("sub", dir, err)
	}
	return &FS{f.c, f.ctx, path.Join(f.root, dir)}, nil
}

// Stat describes a file or directory. Its Sys is a *[client.Attr], which has the number of hard links, and the inode
// number by which two names of one file can be recognized.
func (f *FS) Stat(name string) (fs.FileInfo, error) {
	a, err := f.describe(name, true)
	if err != nil {
		return nil, f.fail("stat", name, err)
	}
	return &info{path.Base(name), a}, nil
}

// Lstat describes a file or directory. If it is a symlink, Lstat describes the symlink, and not its target.
func (f *FS) Lstat(name string) (fs.FileInfo, error) {
	a, err := f.describe(name, false)
	if err != nil {
		return nil, f.fail("lstat", name, err)
	}
	return &info{path.Base(name), a}, nil
}

// ReadLink returns the target of a symlink, as it was written.
func (f *FS) ReadLink(name string) (string, error) {
	a, err := f.find(name, false)
	if err == nil && a.ID.Kind() != eggs.KindSymlink {
		err = eggs.E("", eggs.Invalid, "not a symlink")
	}
	if err != nil {
		return "", f.fail("readlink", name, err)
	}
	return a.Symlink, nil
}

// Open opens a file or directory for reading. A file is also an [io.ReaderAt] and an [io.Seeker]. A directory is an
// [fs.ReadDirFile]; its ReadDir(n) lists directories that are too large for memory.
func (f *FS) Open(name string) (fs.File, error) {
	a, err := f.describe(name, true)
	if err != nil {
		return nil, f.fail("open", name, err)
	}
	if a.ID.IsDir() {
		return newDir(f, name, a), nil
	}
	r, err := f.c.Open(f.ctx, a.ID)
	if err != nil {
		return nil, f.fail("open", name, err)
	}
	return newFile(f, name, a, r), nil
}

// ReadFile returns the content of a file.
func (f *FS) ReadFile(name string) ([]byte, error) {
	file, err := f.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	r, ok := file.(*openFile)
	if !ok {
		return nil, f.fail("read", name, eggs.IsDir)
	}
	data := make([]byte, r.r.Size())
	n, err := r.ReadAt(data, 0)
	if n == len(data) {
		err = nil
	}
	return data[:n], err
}

// ReadDir lists a directory, sorted by name.
func (f *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	a, err := f.find(name, true)
	if err != nil {
		return nil, f.fail("open", name, err)
	}
	if !a.ID.IsDir() {
		return nil, f.fail("readdir", name, eggs.NotDir)
	}
	return newDir(f, name, a).ReadDir(-1)
}
