package fuse

import (
	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/client"
)

// Lseek answers SEEK_DATA and SEEK_HOLE.
func (f *fileSystem) Lseek(cancel <-chan struct{}, in *gofuse.LseekIn, out *gofuse.LseekOut) gofuse.Status {
	a, err := f.stat(cancel, &in.InHeader, f.vfs.StatHoles)
	if f.gate.closed.Load() { // checked afterwards, as in Read
		return refused
	}
	if err != nil {
		return statusOf(err)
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
