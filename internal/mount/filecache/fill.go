package filecache

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// fetchDelay is how long readers may supply the content before the rest is fetched.
	fetchDelay = 10 * time.Second
	// pieceSize is how many bytes are fetched at a time.
	pieceSize = 1 << 20
	// widest is the largest piece: a read of the kernel's, with the rest of its first and last block.
	widest = pieceSize + 2*blockSize
	// directSize is the smallest file, in bytes, that is written with direct I/O.
	directSize = 4 << 20
	// diskPage is the alignment, in bytes, that disks want then.
	diskPage = 4096
)

// States of a block of a copy that is being made.
const (
	absent uint8 = iota
	taken        // somebody reads or writes it
	there
)

// fill is a copy that is being made.
type fill struct {
	cache  *Cache
	shared *shared
	size   int64
	made   chan struct{} // closed when there is a file, or there will be none
	file   *os.File      // nil: there is none; set before made is closed
	direct *os.File      // the same with direct I/O; nil: that is not possible, or not worth it
	soon   chan struct{} // closed when no reader supplies any more
	once   sync.Once
	done   chan struct{} // closed at the end

	mu     sync.Mutex
	change sync.Cond
	state  []uint8
	sums   []uint32
	left   int // blocks that are not there
	first  int // no block before it is absent
	err    error
}

// piece is blocks that a reader has supplied.
type piece struct {
	fill *fill
	buf  *[widest]byte
	p    []byte // a part of buf
	from int    // the first block
}

var pieceBuffers = sync.Pool{New: func() any { return new([widest]byte) }}

func newFill(c *Cache, s *shared, size int64) *fill {
	n := blocks(size)
	f := &fill{
		cache: c, shared: s, size: size, left: n, state: make([]uint8, n), sums: make([]uint32, n),
		made: make(chan struct{}), soon: make(chan struct{}), done: make(chan struct{}),
	}
	f.change.L = &f.mu
	return f
}

// fetchNow fetches the rest without further delay.
func (f *fill) fetchNow() { f.once.Do(func() { close(f.soon) }) }

// run makes the copy, in place of others.
func (f *fill) run(victims []*entry) {
	defer close(f.done)
	c, key := f.cache, f.shared.key
	for _, v := range victims {
		c.cacheDir.remove(v.key)
	}
	stop := context.AfterFunc(c.ctx, func() { f.fail(c.ctx.Err()) })
	defer stop()
	file, err := c.cacheDir.create(key, f.size)
	f.file = file
	if err == nil && f.size >= directSize {
		if f.direct, _ = os.OpenFile(file.Name(), os.O_WRONLY|unix.O_DIRECT, 0); f.direct != nil {
			defer f.direct.Close()
		}
	}
	close(f.made)
	if err == nil {
		err = f.complete()
	}
	var l *local
	var stamp int64
	if err == nil {
		l, stamp, err = f.finish()
	}
	if err != nil {
		f.fail(err)
		if file != nil {
			file.Close()
		}
		c.cacheDir.remove(key)
	}
	c.ended(f, l, stamp)
	if _, ok := errors.AsType[diskError](err); ok {
		c.noteDiskError(err)
	}
}

// finish gives a whole copy its name.
func (f *fill) finish() (*local, int64, error) {
	path := f.cache.cacheDir.name(f.shared.key)
	st, err := f.file.Stat()
	if err == nil {
		err = writeSums(path+sumsSuffix, f.size, f.sums)
	}
	if err == nil {
		err = os.Rename(path+newSuffix, path)
	}
	if err != nil {
		return nil, 0, diskError{err}
	}
	return &local{file: f.file, size: f.size, sums: path + sumsSuffix}, st.ModTime().UnixNano(), nil
}

// complete returns when all blocks are there. It fetches what readers have not supplied.
func (f *fill) complete() error {
	select {
	case <-f.soon:
	case <-time.After(fetchDelay):
	case <-f.cache.ctx.Done():
	}
	var o OriginalCloser
	defer func() {
		if o != nil {
			o.Close()
			<-f.cache.fetches
		}
	}()
	buf := pieceBuffers.Get().(*[widest]byte)
	defer pieceBuffers.Put(buf)
	for {
		from, to, err := f.next()
		if err != nil || from == to {
			return err
		}
		if o == nil {
			if o, err = f.open(); err != nil {
				return err
			}
		}
		off := int64(from) * blockSize
		p := buf[:min(int64(to)*blockSize, f.size)-off]
		if n, err := o.ReadAt(p, off); n < len(p) {
			if err == nil || err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
		f.put(p, from)
	}
}

// open opens the original, when it is this fill's turn to fetch.
func (f *fill) open() (OriginalCloser, error) {
	c := f.cache
	select {
	case c.fetches <- struct{}{}:
	case <-c.ctx.Done():
		return nil, c.ctx.Err()
	}
	o, err := c.config.Open(c.ctx, f.shared.key)
	if err != nil {
		<-c.fetches
		return nil, err
	}
	return o, nil
}

// next takes the next blocks that are absent, or waits for those that others have taken. from is to at the end.
func (f *fill) next() (from, to int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.err == nil && f.left > 0 {
		if i := slices.Index(f.state[f.first:], absent); i >= 0 {
			f.first += i
			from, to = f.take(f.first, min(len(f.state), f.first+pieceSize/blockSize))
			return from, to, nil
		}
		f.first = len(f.state)
		f.change.Wait()
	}
	return 0, 0, f.err
}

// take takes the first blocks within a range that are absent, up to one that is not. mu is held.
func (f *fill) take(from, to int) (int, int) {
	for from < to && f.state[from] != absent {
		from++
	}
	end := from
	for end < to && f.state[end] == absent {
		f.state[end] = taken
		end++
	}
	return from, end
}

// giveBack makes blocks that were taken absent again.
func (f *fill) giveBack(from, to int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := from; i < to; i++ {
		f.state[i] = absent
	}
	f.first = min(f.first, from)
	f.change.Broadcast()
}

// put writes blocks that were taken.
func (f *fill) put(p []byte, from int) {
	if err := f.write(p, int64(from)*blockSize); err != nil {
		f.fail(diskError{err})
		return
	}
	var sums []uint32
	for part := range slices.Chunk(p, blockSize) {
		sums = append(sums, checksum(part))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	copy(f.sums[from:], sums)
	for i := range sums {
		f.state[from+i] = there
	}
	f.left -= len(sums)
	f.change.Broadcast()
}

// write writes to the disk; a large file with direct I/O, since the page cache has its bytes for the reader already.
func (f *fill) write(p []byte, off int64) error {
	if whole := len(p) / diskPage * diskPage; f.direct != nil && whole > 0 {
		_, err := f.direct.WriteAt(p[:whole], off)
		if err != nil && !errors.Is(err, unix.EINVAL) { // EINVAL: the disk wants another alignment
			return err
		}
		if err == nil {
			p, off = p[whole:], off+int64(whole)
		}
	}
	_, err := f.file.WriteAt(p, off)
	return err
}

// fail ends the fill with its first error.
func (f *fill) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = err
	}
	f.change.Broadcast()
}

func (f *fill) failure() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// progress is how many bytes are there.
func (f *fill) progress() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return max(0, f.size-int64(f.left)*blockSize)
}

// readAt reads from the original, and leaves what it got to the writer.
func (f *fill) readAt(p []byte, off int64, o Original) (int, error) {
	end := min(off+int64(len(p)), f.size)
	if end-off < blockSize && end < f.size || end <= off || end-off > pieceSize {
		return o.ReadAt(p, off) // it would read much more than was asked for
	}
	select {
	case f.cache.pieces <- struct{}{}:
	default:
		return o.ReadAt(p, off)
	}
	f.mu.Lock()
	from, to := f.take(int(off/blockSize), blocks(end))
	f.mu.Unlock()
	if from == to {
		<-f.cache.pieces
		return o.ReadAt(p, off)
	}
	buf := pieceBuffers.Get().(*[widest]byte)
	low, high := min(off, int64(from)*blockSize), max(end, min(int64(to)*blockSize, f.size))
	all := buf[:high-low]
	if n, err := o.ReadAt(all, low); n < len(all) {
		f.giveBack(from, to)
		pieceBuffers.Put(buf)
		<-f.cache.pieces
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return 0, err
	}
	n := copy(p, all[off-low:])
	mine := all[int64(from)*blockSize-low : min(int64(to)*blockSize, f.size)-low]
	f.cache.queue <- piece{f, buf, mine, from} // its capacity covers all pieces
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// write writes what readers have supplied.
func (c *Cache) write() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case p := <-c.queue:
			<-p.fill.made
			if p.fill.file != nil {
				p.fill.put(p.p, p.from)
			}
			pieceBuffers.Put(p.buf)
			<-c.pieces
		}
	}
}

// allocate gives a new file its size and its space on the disk, so that a full disk says so at once.
func allocate(f *os.File, size int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		err = f.Truncate(size)
	}
	return err
}
