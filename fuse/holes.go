package fuse

import (
	"bytes"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// zerosWriter is a client.Writer that takes zeros by their number: long runs of them are not sent, and take no room.
type zerosWriter interface {
	WriteZeros(n int64) error
}

// skip appends n zeros to w.
func skip(w client.Writer, n int64) error {
	if z, ok := w.(zerosWriter); ok && n > 0 {
		return z.WriteZeros(n)
	}
	for n > 0 {
		k := min(n, int64(len(zeros)))
		if err := writeAll(w, zeros[:k]); err != nil {
			return err
		}
		n -= k
	}
	return nil
}

// allZeros reports whether p holds nothing else.
func allZeros(p []byte) bool {
	for len(p) > 0 {
		n := min(len(p), len(zeros))
		if !bytes.Equal(p[:n], zeros[:n]) {
			return false
		}
		p = p[n:]
	}
	return true
}

// appends reports whether a write at off, which lies at or beyond the end of what was written, still appends: after a
// short gap, and beyond the end of the file, as "cp --sparse" and "rsync -S" leave holes. A gap within the file comes
// from a program that made the file long first, and will fill it in any order.
func (c *content) appends(off int64) bool { return off-c.end <= fillMax || off >= c.size }

// holes are the holes that a file under construction will have, as far as that is known.
func (c *content) holes() []client.Hole {
	if c.over != nil || c.size-c.end <= fillMax {
		return nil
	}
	return []client.Hole{{Offset: c.end, Size: c.size - c.end}}
}

// send gives w the whole content. Long runs of zeros are passed as a number.
func (o *overlay) send(w client.Writer, size int64) error {
	buf := make([]byte, min(size, mib))
	var gap int64 // zeros that w has not got yet
	for off := int64(0); off < size; {
		if to := o.gapEnd(off, size); to > off {
			gap += to - off
			off = to
			continue
		}
		p := buf[:min(size-off, int64(len(buf)))]
		if err := o.read(p, off); err != nil {
			return err
		}
		off += int64(len(p))
		if allZeros(p) {
			gap += int64(len(p))
			continue
		}
		if err := skip(w, gap); err != nil {
			return err
		}
		if err := writeAll(w, p); err != nil {
			return err
		}
		gap = 0
	}
	return skip(w, gap)
}

// gapEnd returns where the unwritten or punched range ends that off lies in, or off itself when there is data.
func (o *overlay) gapEnd(off, size int64) int64 {
	b, to := off/block, blocksIn(size)
	if off < o.baseLen {
		to = min(to, o.punched.end(b))
	}
	return max(off, min(o.nextLocal(b, to)*block, size))
}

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
