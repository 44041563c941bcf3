package fuse

import (
	"errors"
	"io"
	"math/bits"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// block is the unit, in bytes, of what an overlay covers: a page, since mapped files are written by pages.
const block = 4096

// overlay is changes over a base. A block whose bit is set lies in file, at its own offset. Another block lies in base
// up to baseLen, unless it was punched, and is zeros beyond. The local file is unlinked as soon as it is made, so a
// crash leaves nothing behind.
type overlay struct {
	lim     *limits
	base    io.ReaderAt // may be nil
	baseLen int64
	retired client.Writer // the base, if it is a writer that nobody else needs
	file    *os.File      // made by the first change
	bits    []uint64
	used    int64       // bytes of set bits
	punched blockRanges // of the base
}

func (o *overlay) has(b int64) bool {
	return b>>6 < int64(len(o.bits)) && o.bits[b>>6]&(1<<(b&63)) != 0
}

func (o *overlay) set(b int64) {
	if need := b>>6 + 1; need > int64(len(o.bits)) {
		o.bits = append(o.bits, make([]uint64, max(need-int64(len(o.bits)), int64(len(o.bits))))...)
	}
	if !o.has(b) {
		o.bits[b>>6] |= 1 << (b & 63)
		o.used += block
		o.lim.spill.Add(block)
	}
}

// unset clears the bits of the blocks [from, to).
func (o *overlay) unset(from, to int64) {
	for b := o.nextLocal(from, to); b < to; b = o.nextLocal(b+1, to) {
		o.bits[b>>6] &^= 1 << (b & 63)
		o.used -= block
		o.lim.spill.Add(-block)
	}
}

// nextLocal returns the first block of [from, to) that lies in the local file, or to.
func (o *overlay) nextLocal(from, to int64) int64 {
	for b := from; b < to && b>>6 < int64(len(o.bits)); b = (b | 63) + 1 {
		if rest := o.bits[b>>6] >> (b & 63); rest != 0 {
			return min(b+int64(bits.TrailingZeros64(rest)), to)
		}
	}
	return to
}

// blocksIn returns how many blocks size bytes occupy.
func blocksIn(size int64) int64 { return size/block + min(size%block, 1) }

func (o *overlay) closeBase() {
	if l, ok := o.base.(*lazyReader); ok {
		l.close()
	}
	if o.retired != nil {
		o.retired.Abort()
	}
	o.base, o.baseLen, o.retired, o.punched = nil, 0, nil, nil
}

func (o *overlay) close() {
	o.closeBase()
	o.lim.spill.Add(-o.used)
	o.used, o.bits = 0, nil
	if o.file != nil {
		o.file.Close()
		o.file = nil
	}
}

func spillError(err error) error {
	k := eggs.IO
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		k = eggs.NoSpace
	}
	return &eggs.Error{Op: "fuse.spill", Kind: k, Err: err}
}

// open makes the local file and checks that n more bytes are allowed.
func (o *overlay) open(n int64) error {
	if o.lim.spill.Load()+n > o.lim.spillMax {
		return eggs.E("fuse.spill", eggs.NoSpace, "too many bytes in local files of the mount: eggsfuse --spill-max")
	}
	if o.file != nil {
		return nil
	}
	fd, err := unix.Open(o.lim.spillDir, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err == nil {
		o.file = os.NewFile(uintptr(fd), "spill")
		return nil
	}
	f, err := os.CreateTemp(o.lim.spillDir, ".eggsfuse-")
	if err != nil {
		return spillError(err)
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return spillError(err)
	}
	o.file = f
	return nil
}

// copyUp copies a block of the base to the local file, because a part of it will change.
func (o *overlay) copyUp(b int64) error {
	if o.has(b) {
		return nil
	}
	if n := min(o.baseLen-b*block, block); o.base != nil && n > 0 && !o.punched.has(b) {
		var p [block]byte
		if err := readFull(o.base, p[:n], b*block); err != nil {
			return err
		}
		if _, err := o.file.WriteAt(p[:n], b*block); err != nil {
			return spillError(err)
		}
	}
	o.set(b)
	return nil
}

// prepare makes the local file ready for a change of [off, to). It copies up the blocks at the edges.
func (o *overlay) prepare(off, to int64) error {
	if err := o.open(to - off); err != nil {
		return err
	}
	if off%block != 0 {
		if err := o.copyUp(off / block); err != nil {
			return err
		}
	}
	if to%block != 0 {
		if err := o.copyUp(to / block); err != nil {
			return err
		}
	}
	return nil
}

func (o *overlay) write(p []byte, off int64) error {
	to := off + int64(len(p))
	if err := o.prepare(off, to); err != nil {
		return err
	}
	if _, err := o.file.WriteAt(p, off); err != nil {
		return spillError(err)
	}
	for b := off / block; b*block < to; b++ {
		o.set(b)
	}
	return nil
}

const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE

// zero makes a range zeros. Only the partial blocks at its edges take space in the local file.
func (o *overlay) zero(off, n int64) error {
	end := off + n
	from, to := blocksIn(off), end/block
	if from >= to {
		return o.write(zeros[:n], off)
	}
	for _, edge := range [][2]int64{{off, from * block}, {to * block, end}} {
		if edge[0] == edge[1] {
			continue
		}
		if err := o.write(zeros[:edge[1]-edge[0]], edge[0]); err != nil {
			return err
		}
	}
	if err := o.discard(from, to); err != nil {
		return err
	}
	if from*block < o.baseLen {
		o.punched = o.punched.with(blockRange{from, to})
	}
	return nil
}

// discard removes the blocks [from, to) from the local file. They must read as zeros there, since copyUp does not
// clear them.
func (o *overlay) discard(from, to int64) error {
	if o.file != nil && unix.Fallocate(int(o.file.Fd()), punch, from*block, (to-from)*block) != nil {
		for b := o.nextLocal(from, to); b < to; b = o.nextLocal(b+1, to) { // the local file system has no holes
			if _, err := o.file.WriteAt(zeros[:block], b*block); err != nil {
				return spillError(err)
			}
		}
	}
	o.unset(from, to)
	return nil
}

func (o *overlay) truncate(size int64) error {
	o.baseLen = min(o.baseLen, size)
	if o.file == nil {
		return nil
	}
	st, err := o.file.Stat()
	if err == nil && st.Size() > size {
		err = o.file.Truncate(size)
	}
	if err != nil {
		return spillError(err)
	}
	o.unset(blocksIn(size), int64(len(o.bits))<<6)
	return nil
}

// read fills p. What lies beyond the local file and the base is zeros.
func (o *overlay) read(p []byte, off int64) error {
	for len(p) > 0 {
		b := off / block
		source := o.sourceOf(b)
		to := (b + 1) * block
		for to-off < int64(len(p)) && o.sourceOf(to/block) == source {
			to += block
		}
		part := p[:min(int64(len(p)), to-off)]
		if err := o.readPart(part, off, source); err != nil {
			return err
		}
		p, off = p[len(part):], off+int64(len(part))
	}
	return nil
}

// blockSource is where the bytes of a block are.
type blockSource uint8

const (
	inBase blockSource = iota
	inLocalFile
	inHole
)

func (o *overlay) sourceOf(b int64) blockSource {
	switch {
	case o.has(b):
		return inLocalFile
	case o.base == nil || o.punched.has(b):
		return inHole
	}
	return inBase
}

func (o *overlay) readPart(p []byte, off int64, source blockSource) error {
	if source == inLocalFile {
		n, err := o.file.ReadAt(p, off)
		if err != nil && err != io.EOF {
			return spillError(err)
		}
		clear(p[n:])
		return nil
	}
	n := max(0, min(int64(len(p)), o.baseLen-off))
	clear(p[n:])
	if source == inHole || n == 0 {
		clear(p)
		return nil
	}
	return readFull(o.base, p[:n], off)
}
