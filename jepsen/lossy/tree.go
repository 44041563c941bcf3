package lossy

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	page   = 4096 // bytes that are saved together before they change
	sector = 512  // bytes that a disk writes whole
)

// inode is a file or a directory. The tree's mutex guards everything but a file's content, which the inode's own mutex
// guards. The tree's mutex is locked first.
type inode struct {
	id    uint64
	dir   bool
	mode  uint32
	refs  int // names now, names on disk, and open handles
	links int // names now
	mtime time.Time

	now map[string]*inode // directory: the names that programs see
	old map[string]change // what the disk has of those that changed since the last sync

	listed atomic.Bool // it is in tree.dirty

	mu        sync.Mutex
	size      int64            // bytes now
	disk      int64            // bytes on disk
	allocated int64            // bytes that are reserved, also when the disk is full
	pages     map[int64][]byte // the pages that differ on disk, as they are there, by number
	punched   map[int64]bool   // those of them in which a hole was punched
	lost      map[int64]bool   // the pages that cannot be read
	sparse    bool             // fallocate(2) was called, so the size says nothing about the space
}

// change is what the disk has for a name that has changed: was, or nothing if that is nil. with is the other name of a
// rename, which reaches the disk at the same moment.
type change struct {
	was  *inode
	with *place
}

type place struct {
	dir  *inode
	name string
}

// tree is all inodes, and the directory of their contents.
type tree struct {
	mu    sync.Mutex
	store string
	next  uint64
	root  *inode
	dirty map[*inode]bool
}

func newTree(store string) (*tree, error) {
	if err := os.MkdirAll(store, 0o700); err != nil {
		return nil, err
	}
	t := &tree{store: store, next: 1, dirty: map[*inode]bool{}}
	t.root = t.make(true, 0o755)
	t.root.refs = 1
	return t, nil
}

func (t *tree) make(dir bool, mode uint32) *inode {
	i := &inode{id: t.next, dir: dir, mode: mode & 0o7777, mtime: time.Now()}
	t.next++
	if dir {
		i.now, i.old = map[string]*inode{}, map[string]change{}
	}
	return i
}

func (t *tree) path(i *inode) string { return filepath.Join(t.store, strconv.FormatUint(i.id, 10)) }

// setName makes name in dir lead to i, or to nothing if i is nil. It saves what the disk has for the name.
func (t *tree) setName(dir *inode, name string, i *inode, with *place) {
	was := dir.now[name]
	if c, changed := dir.old[name]; !changed {
		if was != nil {
			was.refs++
		}
		dir.old[name] = change{was, with}
	} else if with != nil {
		c.with = with
		dir.old[name] = c
	}
	t.dirty[dir] = true
	dir.mtime = time.Now()
	if i != nil {
		i.refs, i.links = i.refs+1, i.links+1
		dir.now[name] = i
	} else {
		delete(dir.now, name)
	}
	if was != nil {
		was.links--
		t.unref(was)
	}
}

// unref drops one reference, and with the last one the inode.
func (t *tree) unref(i *inode) {
	if i.refs--; i.refs > 0 {
		return
	}
	delete(t.dirty, i)
	if !i.dir {
		_ = os.Remove(t.path(i))
		return
	}
	for _, c := range i.old {
		if c.was != nil {
			t.unref(c.was)
		}
	}
	for _, child := range i.now {
		child.links--
		t.unref(child)
	}
}

// syncDir puts a directory's names on disk.
func (t *tree) syncDir(dir *inode) {
	for name := range dir.old {
		t.persistName(dir, name)
	}
	delete(t.dirty, dir)
}

// persistName puts one name on disk, and the other name of its rename.
func (t *tree) persistName(dir *inode, name string) {
	c, ok := dir.old[name]
	if !ok {
		return
	}
	delete(dir.old, name)
	if c.was != nil {
		t.unref(c.was)
	}
	if c.with != nil {
		t.persistName(c.with.dir, c.with.name)
	}
}

// saveOld saves what the disk has of the bytes from off to end, before they change. The caller holds i.mu.
func (i *inode) saveOld(f *os.File, off, end int64) error {
	end = min(end, i.disk)
	for p := off / page; p*page < end; p++ {
		if _, ok := i.pages[p]; ok {
			continue
		}
		b := make([]byte, min(page, i.disk-p*page))
		if k, err := f.ReadAt(b, p*page); k < len(b) && err != nil {
			if p*page+int64(k) < i.size { // behind the end there is nothing to save
				return err
			}
		}
		if i.pages == nil {
			i.pages = map[int64][]byte{}
		}
		i.pages[p] = b
	}
	return nil
}

// write puts bytes into the file as programs see it.
func (t *tree) write(i *inode, f *os.File, p []byte, off int64, now bool) error {
	t.markDirty(i)
	i.mu.Lock()
	defer i.mu.Unlock()
	end := off + int64(len(p))
	if err := i.saveOld(f, off, end); err != nil {
		return err
	}
	if _, err := f.WriteAt(p, off); err != nil {
		return err
	}
	i.size = max(i.size, end)
	i.mtime = time.Now()
	if now {
		i.persist()
	}
	return nil
}

// allocate is fallocate(2) with the mode 0 or FALLOC_FL_KEEP_SIZE.
func (t *tree) allocate(i *inode, f *os.File, mode uint32, off, size int64) error {
	t.markDirty(i)
	i.mu.Lock()
	defer i.mu.Unlock()
	if err := unix.Fallocate(int(f.Fd()), mode, off, size); err != nil {
		return err
	}
	i.allocated, i.sparse = max(i.allocated, off+size), true
	if mode&unix.FALLOC_FL_KEEP_SIZE == 0 {
		i.size = max(i.size, off+size)
	}
	return nil
}

// punch punches a hole. The disk keeps the old bytes until the next sync.
func (t *tree) punch(i *inode, f *os.File, off, size int64) error {
	t.markDirty(i)
	i.mu.Lock()
	defer i.mu.Unlock()
	end := off + size
	for at := off; at < end; { // only what has data is saved: most of a large range is a hole already
		data, err := f.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break
		}
		if err == nil {
			at, err = f.Seek(data, unix.SEEK_HOLE)
		}
		if err == nil {
			err = i.saveOld(f, data, min(at, end))
		}
		if err != nil {
			return err
		}
	}
	for p := range i.pages {
		if p*page >= off && (p+1)*page <= end {
			if i.punched == nil {
				i.punched = map[int64]bool{}
			}
			i.punched[p] = true
		}
	}
	maps.DeleteFunc(i.lost, func(p int64, _ bool) bool { return p*page >= off && (p+1)*page <= end })
	i.sparse = true
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, size)
}

// unreadable reports whether a page of a range was lost.
func (i *inode) unreadable(off, size int64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	for p := range i.lost {
		if off < (p+1)*page && off+size > p*page {
			return true
		}
	}
	return false
}

// resize truncates or extends.
func (t *tree) resize(i *inode, size int64) error {
	f, err := os.OpenFile(t.path(i), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	t.markDirty(i)
	i.mu.Lock()
	defer i.mu.Unlock()
	if size < i.size {
		if err := i.saveOld(f, size, i.size); err != nil {
			return err
		}
	}
	if err := f.Truncate(size); err != nil {
		return err
	}
	i.size, i.mtime = size, time.Now()
	return nil
}

// markDirty notes, until the next power loss, that the file may differ from what is on disk. The caller holds neither
// mutex: attr locks a file's while the tree's is held.
func (t *tree) markDirty(i *inode) {
	if i.listed.Swap(true) {
		return
	}
	t.mu.Lock()
	t.dirty[i] = true
	t.mu.Unlock()
}

// sync puts a file's bytes on disk.
func (t *tree) sync(i *inode) {
	i.mu.Lock()
	i.persist()
	i.mu.Unlock()
}

func (i *inode) persist() { i.pages, i.punched, i.disk = nil, nil, i.size }

// powerLoss restores what the disk has. Each sector that was not synced is on disk with probability chance, and so are
// the changes of each directory, all or none.
func (t *tree) powerLoss(chance float64, rng *rand.Rand) (undone int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.dirty {
		if !i.dir {
			k, ferr := t.undoFile(i, chance, rng)
			if undone += k; ferr != nil && err == nil {
				err = ferr
			}
		}
	}
	for i := range t.dirty {
		if i.dir && i.refs > 0 {
			if chance > 0 && rng.Float64() < chance {
				t.syncDir(i)
				continue
			}
			undone += len(i.old)
			t.undoDir(i)
		}
	}
	t.dirty = map[*inode]bool{}
	return undone, err
}

func (t *tree) undoDir(dir *inode) {
	old := dir.old
	dir.old = map[string]change{}
	for name, c := range old {
		cur := dir.now[name]
		delete(dir.now, name)
		if c.was != nil { // the reference of the name on disk becomes that of the present name
			dir.now[name] = c.was
			c.was.links++
		}
		if cur != nil {
			cur.links--
			t.unref(cur)
		}
	}
}

func (t *tree) undoFile(i *inode, chance float64, rng *rand.Rand) (undone int, err error) {
	f, err := os.OpenFile(t.path(i), os.O_RDWR, 0)
	if os.IsNotExist(err) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	i.mu.Lock()
	defer i.mu.Unlock()
	kept := i.disk
	if i.size > i.disk && chance > 0 && rng.Float64() < chance { // a part of what was appended is on disk
		kept += rng.Int64N(i.size-i.disk+1) / sector * sector
	}
	if i.size != i.disk {
		undone++
	}
	if err := f.Truncate(kept); err != nil {
		return undone, err
	}
	for p, b := range i.pages {
		undone++
		unit := sector
		if chance == 0 || i.punched[p] { // a file system frees whole pages
			unit = page
		}
		for s := 0; s < len(b); s += unit {
			if chance > 0 && rng.Float64() < chance && p*page+int64(s) < i.size {
				continue
			}
			if _, err := f.WriteAt(b[s:min(s+unit, len(b))], p*page+int64(s)); err != nil {
				return undone, err
			}
		}
	}
	i.pages, i.punched, i.size, i.disk = nil, nil, kept, kept
	i.listed.Store(false)
	return undone, nil
}
