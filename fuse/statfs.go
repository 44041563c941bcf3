package fuse

import (
	"context"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
)

// narrow has df(1) show a quota instead of the cluster, or of another quota, if it leaves less free space.
func narrow(out *gofuse.StatfsOut, q client.Quota) {
	free := uint64(max(q.MaxBytes-q.Used.Bytes, 0)) / uint64(out.Bsize)
	if q.MaxBytes > 0 && free <= out.Bavail {
		out.Blocks = max(uint64(q.MaxBytes)/uint64(out.Bsize), 1)
		out.Bfree, out.Bavail = free, free
	}
	files := uint64(max(q.MaxFiles-q.Used.Files-q.Used.Directories, 0))
	if q.MaxFiles > 0 && (out.Files == 0 || files <= out.Ffree) {
		out.Files, out.Ffree = uint64(q.MaxFiles), files
	}
}

// StatFs reports the space for content: of the whole cluster, or of a quota that leaves less.
func (f *fileSystem) StatFs(cancel <-chan struct{}, in *gofuse.InHeader, out *gofuse.StatfsOut) gofuse.Status {
	defer f.observe(opStatFS, time.Now())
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
	out.Bavail = out.Bfree
	if inSnapshot(in.NodeId) {
		return gofuse.OK
	}
	quotas, err := f.vfs.Quotas(ctx, f.inode(in.NodeId))
	for _, q := range quotas {
		narrow(out, q)
	}
	return statusOf(err)
}
