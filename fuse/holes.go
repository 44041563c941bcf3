package fuse

import (
	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// blocks is st_blocks, in which holes do not count.
func blocks(a *client.Attr) uint64 { return uint64(a.Room()+511) / 512 }

// mayHaveDirtyPages reports whether the kernel may hold data that a program wrote through a mapping, even in a hole.
func (f *fileSystem) mayHaveDirtyPages(node eggs.InodeID) bool {
	d := f.drafts.node(node)
	return d != nil && d.mappable.Load()
}

// Lseek answers SEEK_DATA and SEEK_HOLE.
func (f *fileSystem) Lseek(cancel <-chan struct{}, in *gofuse.LseekIn, out *gofuse.LseekOut) gofuse.Status {
	mapped := f.mayHaveDirtyPages(f.inode(in.NodeId))
	a, err := f.attrOf(cancel, &in.InHeader)
	if err != nil {
		return statusOf(err)
	}
	if d := f.drafts.node(f.inode(in.NodeId)); mapped || d != nil && d.info().unpublished {
		a.Holes = nil // it may be written to anywhere
	}
	to, ok := seek(a.Size, a.Holes, int64(in.Offset), in.Whence == unix.SEEK_DATA)
	if !ok {
		return gofuse.Status(unix.ENXIO)
	}
	out.Offset = uint64(to)
	return gofuse.OK
}

// seek finds the next data, or the next hole, from off on. There is a hole at the end of each file.
func seek(size int64, holes []client.Hole, off int64, data bool) (int64, bool) {
	if off < 0 || off >= size {
		return 0, false
	}
	for _, h := range holes {
		switch end := h.Offset + h.Size; {
		case end <= off:
		case data && h.Offset <= off:
			off = end
		case data:
			return off, true
		default:
			return max(off, h.Offset), true
		}
	}
	if !data {
		return size, true
	}
	return off, off < size
}
