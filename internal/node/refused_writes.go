package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/node/authz"
	"eggsfs/wire"
)

const (
	// policyWait is how long a status waits for paths and policies that are not cached.
	policyWait = 200 * time.Millisecond
	// maxRefusedPath is PATH_MAX, in bytes. A longer path is left out of a status.
	maxRefusedPath = 4096
)

// noteRefusedWrites counts all that a mount has reported, or fails, and then the mount reports it again.
func (n *Node) noteRefusedWrites(ctx context.Context, reported []*wire.RefusedWrites) error {
	var rows []*wire.RefusedWrites
	confinedTo := authz.VolumeOf(ctx)
	ctx = authz.Unconfined(ctx)
	for _, r := range reported {
		dir := eggs.InodeID(r.Dir)
		if !dir.IsDir() {
			continue
		}
		volume, err := n.client.VolumeOf(ctx, dir)
		if err == nil {
			var path string
			path, err = n.client.PathOf(ctx, dir)
			r.Path = []byte(path)
		}
		if errkind.IgnoreNotExist(err) != nil {
			return err
		}
		if err == nil && cmp.Or(confinedTo, volume) == volume && len(r.Path) <= maxRefusedPath {
			rows = append(rows, r)
		}
	}
	n.stats.refusals.Add(rows...)
	return nil
}

// refusedWrites returns the refusals in directories that are still at their path, and write-once.
func (n *Node) refusedWrites() []*wire.RefusedWrites {
	ctx, cancel := context.WithTimeout(n.ctx, policyWait)
	defer cancel()
	return slices.DeleteFunc(n.stats.refusals.Rows(), func(r *wire.RefusedWrites) bool {
		a, err := n.client.Walk(ctx, string(r.Path))
		gone := eggs.KindOf(err) == eggs.NotExist || eggs.KindOf(err) == eggs.NotDir
		replaced := err == nil && uint64(a.ID) != r.Dir
		if gone || replaced {
			return true
		}
		p, _ := n.client.Policies(ctx, eggs.InodeID(r.Dir))
		return p.Files.Changeable
	})
}
