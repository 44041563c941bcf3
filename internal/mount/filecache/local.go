package filecache

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// blockSize is how many bytes have a checksum of their own.
	blockSize = 64 << 10
	// trustTime is how long a copy is trusted after it was checked.
	trustTime = 24 * time.Hour
	// useTime is how often a copy's use is recorded on disk. After a restart the order is known to that.
	useTime = time.Hour

	sumsMagic = "eggscop1"
	sumsHead  = len(sumsMagic) + 8
)

var (
	errDamaged = errors.New("the copy is damaged")
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

func checksum(p []byte) uint32 { return crc32.Checksum(p, castagnoli) }

// blocks is how many blocks so many bytes have.
func blocks(size int64) int { return int((size + blockSize - 1) / blockSize) }

// local is a whole copy that is open.
type local struct {
	file      *os.File
	size      int64
	unchecked atomic.Int64 // blocks that are not trusted
	sums      string       // the file of the checksums
	trust     func()       // is called when all blocks are trusted

	mu      sync.Mutex
	want    []uint32 // the checksums; nil until they are needed
	checked []bool
}

// openLocal opens a copy, and decides whether it is trusted.
func (c *Cache) openLocal(e *entry) (*local, error) {
	path, now := c.cacheDir.name(e.key), time.Now()
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	st, err := file.Stat()
	if err == nil && st.Size() != e.size {
		err = errDamaged
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	l := &local{file: file, size: e.size, sums: path + sumsSuffix}
	stamp := st.ModTime().UnixNano()
	if e.stamp != stamp || now.Sub(time.Unix(e.checked, 0)) > trustTime {
		l.unchecked.Store(int64(blocks(e.size)))
	}
	l.trust = func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if e := c.copies.byKey[e.key]; e != nil {
			e.stamp, e.checked = stamp, now.Unix()
		}
	}
	if now.Sub(time.Unix(e.used, 0)) > useTime {
		c.cacheDir.touch(e.key, now)
		c.mu.Lock()
		if e := c.copies.byKey[e.key]; e != nil {
			e.used = now.Unix()
		}
		c.mu.Unlock()
	}
	return l, nil
}

// readAt reads from the copy, after a check of what is not trusted.
func (l *local) readAt(p []byte, off int64) (int, error) {
	if off >= l.size {
		return 0, io.EOF
	}
	var end error
	if int64(len(p)) > l.size-off {
		p, end = p[:l.size-off], io.EOF
	}
	if l.unchecked.Load() > 0 {
		for b := int(off / blockSize); b < blocks(off+int64(len(p))); b++ {
			if err := l.check(b); err != nil {
				return 0, err
			}
		}
	}
	n, err := l.file.ReadAt(p, off)
	if n < len(p) {
		if err == io.EOF { // it was truncated
			err = errDamaged
		}
		return n, err
	}
	return n, end
}

var blockBuffers = sync.Pool{New: func() any { return new([blockSize]byte) }}

// check compares a block with its checksum, unless it is trusted.
func (l *local) check(b int) error {
	l.mu.Lock()
	if l.want == nil {
		if err := l.loadSums(); err != nil {
			l.mu.Unlock()
			return err
		}
	}
	done := l.checked[b]
	l.mu.Unlock()
	if done {
		return nil
	}
	buf := blockBuffers.Get().(*[blockSize]byte)
	defer blockBuffers.Put(buf)
	off := int64(b) * blockSize
	p := buf[:min(blockSize, l.size-off)]
	if n, err := l.file.ReadAt(p, off); n < len(p) {
		if err == io.EOF {
			err = errDamaged
		}
		return err
	}
	if checksum(p) != l.want[b] {
		return errDamaged
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.checked[b] {
		l.checked[b] = true
		if l.unchecked.Add(-1) == 0 {
			l.trust()
		}
	}
	return nil
}

// checkAll checks the whole copy, or what it can until late. It returns how many bytes are trusted.
func (l *local) checkAll(late <-chan time.Time) (int64, error) {
	for b := 0; b < blocks(l.size) && l.unchecked.Load() > 0; b++ {
		select {
		case <-late:
			return max(0, l.size-l.unchecked.Load()*blockSize), nil
		default:
		}
		if err := l.check(b); err != nil {
			return 0, err
		}
	}
	return l.size, nil
}

// loadSums reads the checksums. mu is held.
func (l *local) loadSums() error {
	text, err := os.ReadFile(l.sums)
	if errors.Is(err, os.ErrNotExist) {
		return errDamaged
	}
	if err != nil {
		return err
	}
	n := blocks(l.size)
	if len(text) != sumsHead+4*n+4 || string(text[:len(sumsMagic)]) != sumsMagic ||
		binary.LittleEndian.Uint64(text[len(sumsMagic):]) != uint64(l.size) ||
		binary.LittleEndian.Uint32(text[len(text)-4:]) != checksum(text[:len(text)-4]) {
		return errDamaged
	}
	l.want, l.checked = make([]uint32, n), make([]bool, n)
	for i := range l.want {
		l.want[i] = binary.LittleEndian.Uint32(text[sumsHead+4*i:])
	}
	return nil
}

// writeSums writes the checksums of a copy.
func writeSums(path string, size int64, sums []uint32) error {
	text := slices.Grow([]byte(sumsMagic), 8+4*len(sums)+4)
	text = binary.LittleEndian.AppendUint64(text, uint64(size))
	for _, s := range sums {
		text = binary.LittleEndian.AppendUint32(text, s)
	}
	return os.WriteFile(path, binary.LittleEndian.AppendUint32(text, checksum(text)), 0o600)
}
