package spool

import (
	"io"
	"math"
	"math/bits"
	"os"

	"golang.org/x/sys/unix"
)

// blockSize is the granularity of an overlay in bytes. It is one page, because mapped files are written back in pages.
const blockSize = 4096

// overlay holds changes on top of a base. A block whose bit is set is in the spill file, at its own offset. Any other
// block is read from base, or is zeros if it was punched or lies beyond baseLen. The spill file is unlinked on
// creation, so a crash leaves nothing behind.
type overlay struct {
	lim     *Limits
	base    Base // may be nil
	baseLen int64
	merged  *merged  // the base, if it is the result of Replay
	adopted Writer   // the base, if it is a writer that the overlay owns
	file    *os.File // the spill file, created by the first change
	bits    []uint64
	used    int64   // bytes in the blocks whose bit is set
	punched ranges  // holes punched into the base
	staged  bool    // see File.staged
	ahead   uploads // see File.UploadAhead

	inMemory    bool // the spill file is not on the local disk
	changesBase bool // a write began below baseLen; otherwise the spill file has only copies of the bytes there
	fragmented  bool // the base is a stream with so many spans that it should not be shared
	freshBase   bool // the base is a stream that UploadAhead has finished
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
		o.used += blockSize
		o.lim.spill.Add(blockSize)
	}
}

// unset clears the bits of the blocks [from, to).
func (o *overlay) unset(from, to int64) {
	for b := o.nextSpilled(from, to); b < to; b = o.nextSpilled(b+1, to) {
		o.bits[b>>6] &^= 1 << (b & 63)
		o.used -= blockSize
		o.lim.spill.Add(-blockSize)
	}
}

// nextSpilled returns the first block of [from, to) that is in the spill file, or to.
func (o *overlay) nextSpilled(from, to int64) int64 {
	for b := from; b < to && b>>6 < int64(len(o.bits)); b = (b | 63) + 1 {
		if rest := o.bits[b>>6] >> (b & 63); rest != 0 {
			return min(b+int64(bits.TrailingZeros64(rest)), to)
		}
	}
	return to
}

// blocksIn returns how many blocks size bytes occupy.
func blocksIn(size int64) int64 { return size/blockSize + min(size%blockSize, 1) }

func (o *overlay) closeBase() {
	if o.base != nil {
		o.base.Close()
	}
	if o.adopted != nil {
		o.adopted.Abort()
	}
	o.base, o.baseLen, o.merged, o.adopted, o.punched = nil, 0, nil, nil, nil
}

func (o *overlay) close() {
	o.closeBase()
	o.ahead.close()
	o.lim.spill.Add(-o.used)
	o.used, o.bits = 0, nil
	if o.file != nil {
		o.file.Close()
		o.file = nil
		o.lim.spillFiles.Add(-1)
	}
}

// createUnlinked creates a file without a name in the file system of dir.
func createUnlinked(dir string) (*os.File, error) {
	if fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600); err == nil {
		return os.NewFile(uintptr(fd), "spill"), nil
	}
	f, err := os.CreateTemp(dir, ".eggsfuse-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// copyUp copies a block of the base to the spill file before a partial write.
func (o *overlay) copyUp(b int64) error {
	if o.has(b) {
		return nil
	}
	if n := min(o.baseLen-b*blockSize, blockSize); o.base != nil && n > 0 && !o.punched.has(b) {
		var p [blockSize]byte
		if err := readFull(o.base, p[:n], b*blockSize); err != nil {
			return err
		}
		if _, err := o.file.WriteAt(p[:n], b*blockSize); err != nil {
			return o.failure(err)
		}
	}
	o.set(b)
	return nil
}

// prepare readies the spill file for a write to [off, to) by copying up the partial blocks at its edges.
func (o *overlay) prepare(off, to int64) error {
	if err := o.open(); err != nil {
		return err
	}
	if off%blockSize != 0 {
		if err := o.copyUp(off / blockSize); err != nil {
			return err
		}
	}
	if to%blockSize != 0 {
		if err := o.copyUp(to / blockSize); err != nil {
			return err
		}
	}
	return nil
}

func (o *overlay) write(p []byte, off int64) error {
	to := off + int64(len(p))
	o.ahead.invalidate(off, to)
	o.changesBase = o.changesBase || off < o.baseLen
	if err := o.prepare(off, to); err != nil {
		return err
	}
	if _, err := o.file.WriteAt(p, off); err != nil {
		return o.failure(err)
	}
	for b := off / blockSize; b*blockSize < to; b++ {
		o.set(b)
	}
	return nil
}

const punchHole = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE

// zero fills a range with zeros. Only the partial blocks at its edges use space in the spill file.
func (o *overlay) zero(off, n int64) error {
	end := off + n
	o.ahead.invalidate(off, end)
	from, to := blocksIn(off), end/blockSize
	if from >= to {
		return o.write(zeros[:n], off)
	}
	for _, edge := range [][2]int64{{off, from * blockSize}, {to * blockSize, end}} {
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
	if from*blockSize < o.baseLen {
		o.punched = o.punched.with(interval{from, to})
	}
	return nil
}

// discard removes the blocks [from, to) from the spill file. They must read as zeros there, because copyUp does not
// clear them.
func (o *overlay) discard(from, to int64) error {
	if o.file != nil && unix.Fallocate(int(o.file.Fd()), punchHole, from*blockSize, (to-from)*blockSize) != nil {
		for b := o.nextSpilled(from, to); b < to; b = o.nextSpilled(b+1, to) { // hole punching is unsupported
			if _, err := o.file.WriteAt(zeros[:blockSize], b*blockSize); err != nil {
				return o.failure(err)
			}
		}
	}
	o.unset(from, to)
	return nil
}

func (o *overlay) truncate(size int64) error {
	if o.file != nil {
		st, err := o.file.Stat()
		if err == nil && st.Size() > size {
			err = o.file.Truncate(size)
		}
		if err != nil {
			return o.failure(err)
		}
	}
	o.ahead.invalidate(size, math.MaxInt64)
	o.baseLen = min(o.baseLen, size)
	o.unset(blocksIn(size), int64(len(o.bits))<<6)
	return nil
}

// read fills p. Bytes beyond both the spill file and the base are zeros.
func (o *overlay) read(p []byte, off int64) error { return o.readOver(o.base, p, off) }

// readOver is read with a reader of the base.
func (o *overlay) readOver(base io.ReaderAt, p []byte, off int64) error {
	for len(p) > 0 {
		b := off / blockSize
		source := o.sourceOf(b)
		to := (b + 1) * blockSize
		for to-off < int64(len(p)) && o.sourceOf(to/blockSize) == source {
			to += blockSize
		}
		part := p[:min(int64(len(p)), to-off)]
		if err := o.readPart(base, part, off, source); err != nil {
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
	inSpillFile
	inHole
)

func (o *overlay) sourceOf(b int64) blockSource {
	switch {
	case o.has(b):
		return inSpillFile
	case o.base == nil || o.punched.has(b):
		return inHole
	}
	return inBase
}

func (o *overlay) readPart(base io.ReaderAt, p []byte, off int64, source blockSource) error {
	if source == inSpillFile {
		n, err := o.file.ReadAt(p, off)
		if err != nil && err != io.EOF {
			return o.failure(err)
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
	return readFull(base, p[:n], off)
}
