package fuse

import (
	"context"
	"errors"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/eggs"
	"eggsfs/internal/filecache"
	"eggsfs/internal/mountctl"
)

// warmStep is how long a request to warm a file waits before it says how far that is.
const warmStep = 500 * time.Millisecond

// openCopies opens the cache on a local disk. Without it the mount works as well, only slower, so that a failure ends
// nothing.
func (f *fileSystem) openCopies(c *Config) error {
	if c.CacheDir == "" {
		return nil
	}
	copies, err := filecache.New(filecache.Config{
		Dir: c.CacheDir, Name: c.Cluster.String(), Size: c.CacheSize, Logger: c.Logger,
		Open: func(ctx context.Context, k filecache.Key) (filecache.OriginalCloser, error) {
			return f.client.Open(ctx, eggs.InodeID(k))
		},
	})
	if err != nil {
		c.Logger.Warn("the mount has no cache", "err", err)
		return err
	}
	f.copies = copies
	return nil
}

func (f *fileSystem) closeCopies() {
	if f.copies != nil {
		f.copies.Close()
	}
}

// openReader opens a finished file for a handle.
func (f *fileSystem) openReader(id eggs.InodeID) *lazyReader {
	r := &lazyReader{ctx: f.ctx, client: f.client, id: id, measures: f.measures}
	if f.copies != nil {
		r.copy = f.copies.Open(filecache.Key(id))
	}
	return r
}

// Ioctl answers what the command line asks through an open file.
func (f *fileSystem) Ioctl(
	cancel <-chan struct{}, in *gofuse.IoctlIn, _ []byte, _ *gofuse.IoctlOut, buf []byte,
) gofuse.Status {
	h := f.handles.get(in.Fh)
	switch {
	case in.Cmd != mountctl.Warm || h == nil || h.inode == nil:
		return gofuse.Status(syscall.ENOTTY)
	case f.copies == nil:
		return gofuse.Status(syscall.ENODEV)
	}
	id := h.published()
	if id == 0 {
		return gofuse.EBUSY
	}
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	have, size, err := f.copies.Warm(ctx, filecache.Key(id), warmStep)
	switch {
	case errors.Is(err, eggs.TooLarge):
		return gofuse.Status(syscall.EFBIG)
	case err != nil:
		return statusOf(err)
	}
	a := mountctl.Answer{Have: have, Size: size, Room: f.copies.Room(), Tiny: filecache.TinySize}
	if !a.Put(buf) {
		return gofuse.EINVAL
	}
	return gofuse.OK
}
