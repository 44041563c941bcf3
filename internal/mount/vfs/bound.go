package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// A bind mount of a file holds its node, and the kernel opens that without a lookup. The node of a changeable file
// follows its versions. But a replaced or removed file, and a version that is kept for its readers, cannot show the
// current content of their name, and writes to them would end with the last close. Opening them through a bind mount
// fails. Through /proc/PID/fd, which also makes no lookup, the old content is what the caller asks for.

// checkBound follows an open that no lookup has preceded. It fails with Kind Stale if a bind mount would show old
// content, or lose its writes.
func (fs *FS) checkBound(ctx context.Context, h *Handle) error {
	if outdated, err := fs.isOutdated(ctx, h); !outdated {
		return err
	}
	n := fs.names.info(h.node)
	path := fs.describe(n.shown)
	bound, known := fs.procs.HasBound(h.opener, "/"+path)
	mayHaveOtherName := n.at.inAnchor() && !bound
	mayBeLastRetry := h.file != nil && !h.file.isChangeable() // see package nodes
	if (!known || mayHaveOtherName) && !mayBeLastRetry {      // a path in /proc needs another descriptor
		bound = n.age() > walkTime && fs.inodes.get(h.node).handles <= 1
	}
	if !bound {
		return nil
	}
	const cause = "a bind mount has a version of the file that was replaced or removed"
	if logged, _ := fs.explained.ContainsOrAdd(explanation{h.node, cause}, struct{}{}); !logged {
		fs.log.Warn("a program got ESTALE: "+cause, "path", path, "fix", "bind the file again, or its directory")
	}
	return eggs.E("fuse.open", eggs.Stale, cause)
}

// isOutdated reports whether the name of a handle's node has other content than the handle reads.
func (fs *FS) isOutdated(ctx context.Context, h *Handle) (bool, error) {
	if f := h.file; f != nil {
		if named := f.hasName(); !named || !f.isChangeable() {
			return !named, nil
		}
		f.io.Lock()
		defer f.io.Unlock()
		return f.isBehind(), nil
	}
	at, named := fs.names.get(h.node)
	if !named {
		return false, nil
	}
	e, _, err := fs.lookup(ctx, at)
	if eggs.KindOf(err) == eggs.NotExist {
		a, err := fs.followRename(ctx, h.node, at)
		return a == nil && err == nil, err
	}
	return err == nil && e.Target != h.shownReader().id, err
}

// followRename returns the newest version of a node that has lost a name, if another mount has renamed it, or nil.
func (fs *FS) followRename(ctx context.Context, node eggs.InodeID, lost dentry) (*client.Attr, error) {
	if lost.inAnchor() {
		return nil, nil
	}
	t := fs.inodes
	found, err := fs.locateBelowRoot(ctx, lost.dir, lost.name, t.versionOf(node), versionsOf(t.firstOf(node)))
	if found.Attr != nil {
		fs.names.put(node, homeOf(found.Attr, dentry{found.Dir, found.Name}))
	}
	return found.Attr, err
}

// mayHaveMissedVersion reports whether a node that is not open may have changed since its lookup, as that of a bind
// mount may.
func (fs *FS) mayHaveMissedVersion(node eggs.InodeID) bool {
	return node.Kind() == eggs.KindFile && fs.inodes.get(node).handles == 0 &&
		!fs.names.followsLookup(node, fs.config.FileTimeout, false)
}
