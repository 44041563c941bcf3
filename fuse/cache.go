package fuse

import (
	"context"
	"errors"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/eggs"
	"eggsfs/internal/mount/filecache"
	"eggsfs/internal/mount/mountctl"
)

// warmStep is how long a request to warm a file waits before it says how far that is.
const warmStep = 500 * time.Millisecond

// openCache opens the cache on a local disk. A failure is not fatal: without a cache the mount is only slower.
func (f *fileSystem) openCache() {
	c := &f.config
	if c.CacheDir == "" {
		return
	}
	f.cache, f.cacheErr = filecache.New(filecache.Config{
		Dir: c.CacheDir, Name: c.Cluster.String(), Size: c.CacheSize, Logger: c.Logger,
		Open: func(ctx context.Context, k filecache.Key) (filecache.OriginalCloser, error) {
			return f.client.OpenNoAtime(ctx, eggs.InodeID(k))
		},
	})
	if f.cacheErr != nil {
		c.Logger.Warn("the mount has no cache", "err", f.cacheErr)
	}
}

func (f *fileSystem) closeCache() {
	if f.cache != nil {
		f.cache.Close()
	}
}

// Ioctl answers what the command line asks through an open file.
func (f *fileSystem) Ioctl(
	cancel <-chan struct{}, in *gofuse.IoctlIn, _ []byte, _ *gofuse.IoctlOut, buf []byte,
) gofuse.Status {
	h := f.handles.get(in.Fh).file
	switch {
	case in.Cmd == mountctl.Sync:
		c := callerOf(&in.InHeader, false)
		f.users.refusals.MarkSynced(c.UID)
		return f.gated(unmeasured, func() gofuse.Status { return statusOf(f.vfs.SyncCommand(c)) })
	case in.Cmd != mountctl.Warm || h == nil:
		return gofuse.Status(syscall.ENOTTY)
	case f.cache == nil:
		return gofuse.Status(syscall.ENODEV)
	}
	id := h.Published()
	if id == 0 {
		return gofuse.EBUSY
	}
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	have, size, err := f.cache.Warm(ctx, filecache.Key(id), warmStep)
	switch {
	case errors.Is(err, eggs.TooLarge):
		return gofuse.Status(syscall.EFBIG)
	case err != nil:
		return statusOf(err)
	}
	a := mountctl.Answer{Have: have, Size: size, Capacity: f.cache.Capacity(), Tiny: filecache.TinySize}
	if !a.Put(buf) {
		return gofuse.EINVAL
	}
	return gofuse.OK
}
