package vfs

import (
	"cmp"
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/gate"
	"eggsfs/internal/mount/nfs"
	"eggsfs/internal/mount/pagecache"
)

var (
	errStaleHandle = eggs.E("fuse.export", eggs.Stale, "the handle's file has no name that this mount knows")
	errResend      = eggs.E("fuse.fsync", eggs.Timeout, "clients must send their uncommitted writes again")
)

// Export has the rules of a mount for Linux's NFS server, whose file handles are nodes:
//
//  1. A handle is a file's first version. It shows the newest one, and is stale once the file has no name.
//  2. A local table leads from a handle to the last known name, which a lookup verifies.
//  3. Content changes only in changeable directories, since no request marks the end of a write-once file.
//  4. When a file may have lost accepted writes, its fsync fails, and for a moment all others. The server then changes
//     its write verifier, and all clients resend what is uncommitted.
type Export struct {
	fs     *FS
	table  *nfs.Table
	losses *nfs.Losses
	moves  [61]gate.Mutex // by node; held exclusively while this mount renames the file
}

// Export must precede the first request. The FS must have nfs.Threads and no time-outs, and never get a Create.
func (fs *FS) Export(table *nfs.Table) *Export {
	fs.nodes.Stable = true
	losses := nfs.NewLosses()
	fs.inodes.onDiscard = losses.Add
	fs.names.onName = func(node eggs.InodeID, at, shown dentry) {
		if !at.inAnchor() {
			shown = at
		}
		if !node.IsDir() {
			table.Put(node, nfs.Name{Anchor: at.anchor(), Dir: shown.dir, Name: shown.name})
		}
	}
	return &Export{fs: fs, table: table, losses: losses}
}

// LookupHandle answers the lookup of ".", by which the kernel asks for a node that it has forgotten.
func (x *Export) LookupHandle(ctx context.Context, node eggs.InodeID) (Entry, error) {
	if node.IsDir() {
		return x.lookupDir(ctx, node)
	}
	fs, move := x.fs, x.moveLock(node)
	move.RLock()
	defer move.RUnlock()
	at, known := x.lastName(node)
	if !known {
		return Entry{}, errStaleHandle
	}
	p, err := fs.findFile(ctx, at, fs.inodes.versionOf(node), versionsOf(node))
	switch {
	case p.version == nil:
		return Entry{}, cmp.Or[error](err, errStaleHandle)
	case p.at != p.home():
		return fs.lookupLink(ctx, Caller{}, p.at, p.version)
	}
	return fs.lookupFile(ctx, Caller{}, p.at, p.version)
}

// lastName returns the name or the home at which a file was last seen.
func (x *Export) lastName(node eggs.InodeID) (dentry, bool) {
	if at, known := x.fs.names.get(node); known {
		return at, true
	}
	name, known := x.table.Get(node)
	at := dentry{name.Dir, name.Name}
	if name.Anchor != 0 {
		at = x.fs.noteLink(&client.Attr{Anchor: name.Anchor}, at)
	}
	return at, known
}

func (x *Export) lookupDir(ctx context.Context, dir eggs.InodeID) (Entry, error) {
	fs := x.fs
	a, err := fs.client.Stat(ctx, dir)
	if err != nil || a.Removed || dir.IsAnchor() {
		return Entry{}, cmp.Or[error](errkind.IgnoreNotExist(err), errStaleHandle)
	}
	if dir != fs.config.Root {
		fs.NoteEntry(&a)
	}
	if !fs.AddLookups(dir, 1) {
		fs.names.count(dir, FileType(dir, nil), dentry{}, dentry{})
	}
	return fs.entry(&a), nil
}

// LookupParent answers the lookup of "..". For a directory outside the mount, the kernel's ascent fails at the top.
func (x *Export) LookupParent(ctx context.Context, dir eggs.InodeID) (Entry, error) {
	a, err := x.fs.client.Stat(ctx, dir)
	if err != nil || a.Owner == 0 || dir == x.fs.config.Root {
		return Entry{}, cmp.Or[error](errkind.IgnoreNotExist(err), errStaleHandle)
	}
	return x.lookupDir(ctx, a.Owner)
}

// Revalidate stands in for the lookup that precedes a request on other mounts. changes: of the file's content.
func (x *Export) Revalidate(ctx context.Context, c Caller, node eggs.InodeID, changes bool) error {
	answered := x.fs.inodes.file(node).watchDrops()
	e, err := x.LookupHandle(ctx, node)
	if err != nil {
		return err
	}
	defer x.fs.Forget(e.ID, 1)
	if at, _ := x.fs.names.get(node); changes {
		return x.CheckChangeable(ctx, c, at.dir, at.name)
	}
	answered(e.Size)
	return nil
}

// IsOpen reports whether the server has a changeable file open. That keeps its attributes after its last name, since a
// client's CLOSE is dropped if the GETATTR before it fails.
func (x *Export) IsOpen(node eggs.InodeID) bool { return x.fs.inodes.file(node) != nil }

// CheckChangeable fails with Kind ReadOnly unless a file of that name may be created or written.
func (x *Export) CheckChangeable(ctx context.Context, c Caller, dir eggs.InodeID, name string) error {
	if may, err := x.fs.mayChangeNow(ctx, dir); may || err != nil {
		return err
	}
	x.fs.explainWriteOnce(c, dentry{dir, name}, "cannot be written through NFS")
	return eggs.E("fuse.export", eggs.ReadOnly, "the directory is write-once")
}

// MayUse reports false for a writer whose directory has become write-once since Revalidate.
func (*Export) MayUse(h *Handle) bool { return h.file == nil || h.file.isChangeable() }

// BeginRename keeps the handle of a name's file from being looked up between its two names.
func (x *Export) BeginRename(dir eggs.InodeID, name string) (end func()) {
	move := x.moveLock(x.fs.names.nodeAt(dentry{dir, name}))
	move.Lock()
	return move.Unlock
}

func (x *Export) moveLock(node eggs.InodeID) *gate.Mutex {
	return &x.moves[node%eggs.InodeID(len(x.moves))]
}

// Publish follows any change of a file other than a write, since clients neither commit nor repeat it.
func (x *Export) Publish(node eggs.InodeID) error {
	f := x.fs.inodes.file(node)
	if f == nil {
		return nil
	}
	defer f.settle(pagecache.Truncate) // which does not wait for the kernel
	f.io.Lock()
	defer f.io.Unlock()
	if f.err != nil || !f.state.unpublished() {
		return f.err
	}
	return f.commit(requester{})
}

// Fsync is Handle.Fsync under rule 4. byServer: a failure changes the write verifier.
func (x *Export) Fsync(h *Handle, byServer bool) error {
	if !h.publishes {
		return h.Fsync()
	}
	switch err := h.Fsync(); {
	case err != nil: // first, or a client would resend forever what the cluster refuses
		return err
	case x.losses.MustResend(h.node, byServer):
		return errResend
	case !h.file.hasName():
		return errStaleHandle
	}
	return nil
}

// Emptied precedes the answer to a request that has created a file, or has published its truncation to 0 bytes. The
// kernel sends no write for the file until then.
func (x *Export) Emptied(node eggs.InodeID) { x.losses.Emptied(node) }
