package segment

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

const (
	indexDir = "index"
	fanout   = 170 // entries in a page
	countAt  = fanout * entryBytes
	// runBuffer is how many bytes of a run are written at a time.
	runBuffer = 64 << 10
)

// runInfo describes a run in the manifest.
type runInfo struct {
	ID      uint64
	Entries uint64
	Pages   uint32
	// Bounds spare most lookups the run, because the ids of a shard increase with time.
	Bounds [eggs.Shards]struct{ Min, Max uint64 }
}

// run is an immutable file of sorted entries.
type run struct {
	runInfo
	dir  *disk.Dir
	file *os.File // closed when the run is replaced; see Cache.handle
}

// runPage is a decoded page of a run.
type runPage struct {
	run     uint64
	number  uint32
	leaf    bool
	entries []entry
}

func runName(id uint64) string { return fmt.Sprintf("%s/run-%016x", indexDir, id) }

func random() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return le.Uint64(b[:])
}

func (r *run) covers(key uint64) bool {
	b := &r.Bounds[key>>56]
	return b.Min <= key && key <= b.Max
}

// read reads a page, through the cache unless that is nil.
func (r *run) read(c *Cache, n uint32) (*runPage, error) {
	if c != nil {
		if p := c.slot(r.ID, n).Load(); p != nil && p.run == r.ID && p.number == n {
			return p, nil
		}
	}
	b := make([]byte, pageSize)
	_, err := r.dir.ReadAt(r.file, b, int64(n)*pageSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	count := int(le.Uint16(b[countAt:]))
	if le.Uint32(b[pageCRCAt:]) != checksum(b[:pageCRCAt]) || le.Uint64(b[countAt+4:]) != r.ID+uint64(n) ||
		count == 0 || count > fanout {
		return nil, &eggs.Error{
			Op: "segment.Index", Name: r.file.Name(), Kind: eggs.Corrupt, Err: fmt.Errorf("page %d is damaged", n),
		}
	}
	p := &runPage{run: r.ID, number: n, leaf: le.Uint16(b[countAt+2:]) == 0, entries: parseEntries(b, count)}
	if c != nil {
		c.slot(r.ID, n).Store(p)
	}
	return p, nil
}

// seek returns the leaf in which key would be, and the position of the first entry that is not below it.
func (r *run) seek(c *Cache, key uint64) (leaf *runPage, at int, found bool, err error) {
	for n := r.Pages - 1; ; {
		p, err := r.read(c, n)
		if err != nil {
			return nil, 0, false, err
		}
		at, found := slices.BinarySearchFunc(p.entries, key, func(e entry, key uint64) int {
			return cmp.Compare(e.key, key)
		})
		if p.leaf {
			return p, at, found, nil
		}
		if !found {
			at = max(at-1, 0)
		}
		n = p.entries[at].segment
	}
}

// search returns the newest entry of a key in runs that are ordered by age, or the zero entry.
func search(c *Cache, runs []*run, key uint64) (entry, error) {
	for _, r := range slices.Backward(runs) {
		if !r.covers(key) {
			continue
		}
		leaf, at, found, err := r.seek(c, key)
		if err != nil {
			return entry{}, err
		}
		if found {
			return leaf.entries[at], nil
		}
	}
	return entry{}, nil
}

// cursor reads sorted entries: those in rest, and then those in the leaves of a run from page next on.
type cursor struct {
	rest []entry
	run  *run
	next uint32
}

// fill makes rest nonempty, unless the cursor is at its end.
func (c *cursor) fill() error {
	for ; len(c.rest) == 0 && c.run != nil && c.next < c.run.Pages; c.next++ {
		p, err := c.run.read(nil, c.next)
		if err != nil {
			return err
		}
		if p.leaf {
			c.rest = p.entries
		}
	}
	return nil
}

// mergeCursors yields the newest entry of each key, in order, until yield returns false. Cursors are ordered by age.
func mergeCursors(cursors []cursor, yield func(entry) bool) error {
	for {
		var least *entry
		for i := range cursors {
			c := &cursors[i]
			if err := c.fill(); err != nil {
				return err
			}
			if len(c.rest) > 0 && (least == nil || c.rest[0].key <= least.key) {
				least = &c.rest[0]
			}
		}
		if least == nil || !yield(*least) {
			return nil
		}
		for i := range cursors {
			if c := &cursors[i]; len(c.rest) > 0 && c.rest[0].key == least.key {
				c.rest = c.rest[1:]
			}
		}
	}
}

// above returns the entries of a memtable with keys above after.
func above(mem map[uint64]entry, after uint64) []entry {
	entries := make([]entry, 0, len(mem))
	for _, e := range mem {
		if e.key > after {
			entries = append(entries, e)
		}
	}
	return entries
}

func sorted(entries []entry) []entry {
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.key, b.key) })
	return entries
}

// runWriter builds a run from entries in ascending order. It ends with finish or discard.
type runWriter struct {
	run    *run
	levels [][]entry // the unfinished page of each level
	out    []byte    // the pages that are not written yet
	err    error
}

func newRunWriter(dir *disk.Dir) *runWriter {
	w := &runWriter{run: &run{ID: random(), dir: dir}}
	w.run.file, w.err = dir.OpenFile(runName(w.run.ID), os.O_RDWR|os.O_CREATE|os.O_EXCL)
	return w
}

// add reports false after an error, which finish returns.
func (w *runWriter) add(e entry) bool {
	b := &w.run.Bounds[e.key>>56]
	if b.Max == 0 {
		b.Min = e.key
	}
	b.Max = e.key
	w.run.Entries++
	w.push(0, e)
	return w.err == nil
}

func (w *runWriter) push(level int, e entry) {
	if level == len(w.levels) {
		w.levels = append(w.levels, nil)
	}
	if w.levels[level] = append(w.levels[level], e); len(w.levels[level]) == fanout {
		w.endPage(level)
	}
}

func (w *runWriter) endPage(level int) {
	entries, n := w.levels[level], w.run.Pages
	w.out = append(w.out, make([]byte, pageSize)...)
	b := w.out[len(w.out)-pageSize:]
	for i, e := range entries {
		e.put(b[i*entryBytes:])
	}
	le.PutUint16(b[countAt:], uint16(len(entries)))
	le.PutUint16(b[countAt+2:], uint16(level))
	le.PutUint64(b[countAt+4:], w.run.ID+uint64(n))
	le.PutUint32(b[pageCRCAt:], checksum(b[:pageCRCAt]))
	w.run.Pages++
	if len(w.out) >= runBuffer {
		w.flush()
	}
	w.levels[level] = entries[:0]
	w.push(level+1, entry{key: entries[0].key, segment: n})
}

func (w *runWriter) flush() {
	if w.err == nil && len(w.out) > 0 {
		w.err = w.run.dir.WriteAt(w.run.file, w.out, int64(w.run.Pages)*pageSize-int64(len(w.out)))
	}
	w.out = w.out[:0]
}

// finish returns the synced run, or nil if it has no entries. Its name is not synced.
func (w *runWriter) finish() (*run, error) {
	for level := 0; level < len(w.levels); level++ {
		pending := len(w.levels[level])
		if level > 0 && level == len(w.levels)-1 && pending == 1 {
			break // the only child is the root
		}
		if pending > 0 {
			w.endPage(level)
		}
	}
	if w.flush(); w.err == nil && w.run.Entries > 0 {
		if w.err = w.run.dir.Datasync(w.run.file); w.err == nil {
			return w.run, nil
		}
	}
	w.run.discard()
	return nil, w.err
}

// discard removes a run that is in no manifest. What is left is removed by the next Open.
func (r *run) discard() {
	if r.file != nil {
		r.file.Close()
		_ = r.dir.Remove(runName(r.ID))
	}
}
