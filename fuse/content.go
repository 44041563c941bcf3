package fuse

import (
	"errors"
	"io"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
)

// limits are what the contents of one mount share.
type limits struct {
	fileMemory  int64
	totalMemory int64
	spillDir    string
	spillMax    int64

	memory atomic.Int64 // bytes of buffers
	spill  atomic.Int64 // bytes of local files
}

const (
	// fillMax is the largest gap, in bytes, that is filled with zeros when a program that otherwise appends skips over
	// it.
	fillMax = mib
	// maxHole is how many bytes one write or truncate may leave unwritten. They take no room, but each 128 MiB a
	// request to the cluster, so that a TiB takes minutes to close.
	maxHole = 1 << 40
	// maxSize is the largest file: the kernel's own limit.
	maxSize = 1<<63 - 1
)

// content is the bytes of a draft; see the package comment. The caller serialises.
//
// Bytes from end to size are zeros that nobody has written yet. Without an overlay, the bytes below end lie in buf, or
// in sent when that is set.
type content struct {
	lim    *limits
	size   int64
	end    int64
	buf    []byte
	sent   client.Writer
	over   *overlay
	random bool // something was written twice
	pieces int  // spans that fsync(2) cut

	// What a writer got of buf before the close, so that it is durable (unfinished.go).
	ahead struct {
		to    client.Writer
		bytes int64
		stale bool // some of that has changed since
	}
}

func (c *content) limit() int64 {
	if c.lim.memory.Load() > c.lim.totalMemory {
		return smallMemory
	}
	return c.lim.fileMemory
}

// resize changes the buffer's length, and accounts for its capacity.
func (c *content) resize(n int) {
	if n <= cap(c.buf) {
		old := len(c.buf)
		c.buf = c.buf[:n]
		if n > old {
			clear(c.buf[old:])
		}
		return
	}
	room := n
	if len(c.buf) > 0 {
		room = max(n, min(2*cap(c.buf), int(c.lim.fileMemory)))
	}
	c.lim.memory.Add(int64(room - cap(c.buf)))
	grown := make([]byte, n, room)
	copy(grown, c.buf)
	c.buf = grown
}

// drop frees memory and local files.
func (c *content) drop() {
	c.lim.memory.Add(-int64(cap(c.buf)))
	c.buf = nil
	if c.over != nil {
		c.over.close()
		c.over = nil
	}
	c.sent = nil
}

// write puts p at off. writer returns the writer to stream to; nil: all stays on this machine.
func (c *content) write(p []byte, off int64, writer func() (client.Writer, error)) error {
	to := off + int64(len(p))
	if off < 0 || to < off || off-c.size > maxHole {
		return eggs.E("fuse.write", eggs.TooLarge, "the hole is too large")
	}
	if len(p) == 0 {
		return nil
	}
	if off < c.end {
		c.random = true
	}
	switch {
	case c.over != nil:
	case c.sent != nil:
		if off >= c.end && c.appends(off) {
			return c.append(p, off)
		}
	case to <= max(c.limit(), int64(len(c.buf))):
		if to > int64(len(c.buf)) {
			c.resize(int(to))
		}
		c.invalidate(off)
		copy(c.buf[off:], p)
		c.end = max(c.end, to)
		c.size = max(c.size, to)
		return nil
	case writer != nil && !c.random && off >= c.end && c.appends(off):
		w, err := writer()
		if err != nil {
			return err
		}
		if err := writeAll(w, c.buf[c.sentTo(w):]); err != nil {
			return err
		}
		c.lim.memory.Add(-int64(cap(c.buf)))
		c.buf, c.sent = nil, w
		return c.append(p, off)
	}
	if err := c.toOverlay(); err != nil {
		return err
	}
	if err := c.over.write(p, off); err != nil {
		return err
	}
	c.size = max(c.size, to)
	return nil
}

// append streams p, after zeros up to off.
func (c *content) append(p []byte, off int64) error {
	if err := c.padTo(off); err != nil {
		return err
	}
	if err := writeAll(c.sent, p); err != nil {
		return err
	}
	c.end += int64(len(p))
	c.size = max(c.size, c.end)
	return nil
}

var zeros [64 << 10]byte

// padTo streams zeros up to off.
func (c *content) padTo(off int64) error {
	if off <= c.end {
		return nil
	}
	if err := skip(c.sent, off-c.end); err != nil {
		return err
	}
	c.end = off
	return nil
}

func writeAll(w client.Writer, p []byte) error {
	if len(p) == 0 {
		return nil
	}
	n, err := w.Write(p)
	if err == nil && n < len(p) {
		err = &eggs.Error{Op: "fuse.write", Inode: w.ID(), Kind: eggs.IO, Err: io.ErrShortWrite}
	}
	return err
}

// toOverlay makes the present content the base of an overlay.
func (c *content) toOverlay() error {
	if c.over != nil {
		return nil
	}
	o := &overlay{lim: c.lim}
	if c.sent != nil {
		o.base, o.baseLen = c.sent, c.end
	} else if len(c.buf) > 0 {
		if err := o.write(c.buf[:c.end], 0); err != nil {
			o.close()
			return err
		}
	}
	c.lim.memory.Add(-int64(cap(c.buf)))
	c.buf, c.sent, c.over = nil, nil, o
	return nil
}

// truncate cuts the content, or extends it with zeros.
func (c *content) truncate(size int64) error {
	if size-c.size > maxHole {
		return eggs.E("fuse.truncate", eggs.TooLarge, "the hole is too large")
	}
	if size == 0 && c.over != nil && c.over.base == nil {
		c.over.close()
		c.over, c.end = nil, 0
		c.invalidate(0)
	}
	switch {
	case c.over != nil:
		if err := c.over.truncate(size); err != nil {
			return err
		}
	case size >= c.end:
	case c.sent != nil:
		if err := c.toOverlay(); err != nil {
			return err
		}
		if err := c.over.truncate(size); err != nil {
			return err
		}
	default:
		c.invalidate(size)
		c.resize(int(size))
		c.end = size
	}
	c.size = size
	return nil
}

// zero makes a range zeros, without making the file longer.
func (c *content) zero(off, n int64) error {
	n = min(n, c.size-off)
	if off < 0 || n <= 0 || c.over == nil && off >= c.end {
		return nil
	}
	if c.over == nil && c.sent == nil {
		c.invalidate(off)
		clear(c.buf[off:min(off+n, c.end)])
		return nil
	}
	if err := c.toOverlay(); err != nil {
		return err
	}
	return c.over.zero(off, n)
}

// load takes a small file without changes into memory, where a change costs least.
func (c *content) load() error {
	if c.over == nil || c.over.file != nil || c.over.baseLen != c.size || c.size > c.limit() {
		return nil
	}
	whole := content{lim: c.lim, size: c.size, end: c.size}
	whole.resize(int(c.size))
	if err := c.over.read(whole.buf, 0); err != nil {
		whole.drop()
		return err
	}
	c.drop()
	*c = whole
	return nil
}

// read fills p from off and returns how many bytes there are.
func (c *content) read(p []byte, off int64) (int, error) {
	if off >= c.size {
		return 0, nil
	}
	p = p[:min(int64(len(p)), c.size-off)]
	if c.over != nil {
		return len(p), c.over.read(p, off)
	}
	have := p[:max(0, min(int64(len(p)), c.end-off))]
	clear(p[len(have):])
	if c.sent != nil {
		return len(p), readFull(c.sent, have, off)
	}
	if len(have) > 0 {
		copy(have, c.buf[off:])
	}
	return len(p), nil
}

// readFull reads exactly len(p) bytes. To find fewer is corruption, not an end.
func readFull(r io.ReaderAt, p []byte, off int64) error {
	if len(p) == 0 {
		return nil
	}
	n, err := r.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return &eggs.Error{Op: "fuse.read", Kind: eggs.IO, Err: io.ErrUnexpectedEOF}
	}
	return err
}

// send gives w everything that it has not got yet.
func (c *content) send(w client.Writer) error {
	if c.over != nil {
		return c.over.send(w, c.size)
	}
	if c.sent == nil {
		if err := writeAll(w, c.buf[c.sentTo(w):c.end]); err != nil {
			return err
		}
		if c.end == c.size {
			return nil
		}
		tail := content{lim: c.lim, sent: w, end: c.end}
		return tail.padTo(c.size)
	}
	return c.padTo(c.size)
}

// published makes base, the published file, what further changes build on. What is in memory stays there.
func (c *content) published(base io.ReaderAt) {
	if c.over == nil && c.sent == nil {
		return
	}
	size := c.size
	c.drop()
	c.size, c.end = size, size
	c.over = &overlay{lim: c.lim, base: base, baseLen: size}
}
