package fuse

import (
	"context"
	"math"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
)

// showQuotas has df(1) show the size and usage of the quota that leaves the least, instead of those of the cluster. The
// available space is also limited by the cluster's. The limit stored counts as a quota.
func showQuotas(out *gofuse.StatfsOut, quotas []client.Quota) {
	least := uint64(math.MaxUint64)
	show := func(limit, used int64) {
		free := uint64(max(limit-used, 0)) / uint64(out.Bsize)
		if limit > 0 && free <= least {
			out.Blocks = max(uint64(limit)/uint64(out.Bsize), 1)
			least, out.Bfree, out.Bavail = free, free, min(free, out.Bavail)
		}
	}
	for _, q := range quotas {
		show(q.MaxStored, q.Stored)
		show(q.MaxBytes, q.Used.Bytes)
		files := uint64(max(q.MaxFiles-q.Used.Files-q.Used.Directories, 0))
		if q.MaxFiles > 0 && (out.Files == 0 || files <= out.Ffree) {
			out.Files, out.Ffree = uint64(q.MaxFiles), files
		}
	}
}

// StatFs reports the space for content: of the whole cluster, or of a quota.
//
// It fails for the shell fish, which takes any FUSE mount for one without locks, and then loses lines of its history.
func (f *fileSystem) StatFs(cancel <-chan struct{}, in *gofuse.InHeader, out *gofuse.StatfsOut) gofuse.Status {
	defer f.observe(opStatFS, time.Now())
	if f.actors.Current(in.Pid, in.Uid).Program == "fish" {
		return gofuse.ENOSYS
	}
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	ctx, stop := context.WithTimeout(ctx, f.finiteTimeout())
	defer stop()
	s, err := f.client.StatFS(ctx)
	if err != nil {
		return statusOf(err)
	}
	per := s.Expansion
	if per < 1 {
		per = 1
	}
	const unit = 4096
	out.Bsize, out.Frsize, out.NameLen = unit, unit, eggs.MaxName
	out.Blocks = uint64(float64(s.Capacity) / per / unit)
	out.Bfree = uint64(float64(s.Free) / per / unit)
	out.Bavail = uint64(s.Available()) / unit
	if n := f.snapshots.get(in.NodeId); n != nil {
		if err := n.use(ctx); err != nil || !n.mounted {
			return statusOf(err)
		}
		quotas, err := f.vfs.Quotas(ctx, f.config.Root)
		if showQuotas(out, quotas); eggs.KindOf(err) == eggs.NotExist { // only the snapshot has the directory
			err = nil
		}
		return statusOf(err)
	}
	quotas, err := f.vfs.Quotas(ctx, f.inode(in.NodeId))
	showQuotas(out, quotas)
	return statusOf(err)
}
