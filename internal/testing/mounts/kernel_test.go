package mounts

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/mount/vfs"
)

// kernel turns system calls into the requests that Linux sends to a mount. It caches file sizes and pages, and no
// names. It is also the mount's /proc: each process has one thread, and maps nothing.
type kernel struct {
	fs          *vfs.FS
	lookups     map[eggs.InodeID]uint64
	sizes       map[eggs.InodeID]int64
	pages       sync.Map // eggs.InodeID → string: a file fits in one page
	descriptors []*descriptor
	killed      uint32 // the process that is being killed
}

// descriptor is a file descriptor of a process. dup(2) and fork(2) copy it.
type descriptor struct {
	pid, parent uint32 // parent is 0 unless the descriptor is inherited
	node        eggs.InodeID
	flags       uint32
	handle      *vfs.Handle
	open        *openFile // its counterpart in the model
}

func mayWrite(flags uint32) bool { return flags&unix.O_ACCMODE != unix.O_RDONLY }

// overwrite returns data with p at an offset. A gap is filled with zeros.
func overwrite(data string, off int, p string) string {
	data += strings.Repeat("\x00", max(0, off+len(p)-len(data)))
	return data[:off] + p + data[off+len(p):]
}

func (k *kernel) setSize(node eggs.InodeID, size int64) {
	if k.sizes[node] != size {
		k.InvalidatePages(node)
	}
	k.sizes[node] = size
}

func (k *kernel) lookup(pid uint32, p string) (e vfs.Entry, err error) {
	if p == "/" {
		e.ID = eggs.Root
		return e, nil
	}
	if e, err = k.lookup(pid, path.Dir(p)); err == nil {
		e, err = k.fs.Lookup(k.fs.Context(), vfs.Caller{PID: pid}, e.ID, path.Base(p))
	}
	if err == nil {
		k.lookups[e.ID]++
		k.setSize(e.ID, e.Size)
	}
	return e, err
}

// forget evicts the inodes that are not open.
func (k *kernel) forget() {
	for _, node := range slices.Sorted(maps.Keys(k.lookups)) {
		if !slices.ContainsFunc(k.descriptors, func(d *descriptor) bool { return d.node == node }) {
			k.fs.Forget(node, k.lookups[node])
			delete(k.lookups, node)
			k.InvalidatePages(node)
		}
	}
}

// open resolves the path a second time after ESTALE.
func (k *kernel) open(pid uint32, dir eggs.InodeID, p string, flags uint32) (d *descriptor, err error) {
	d = &descriptor{pid: pid, flags: flags}
	for range 2 {
		var e vfs.Entry
		switch e, err = k.lookup(pid, p); {
		case errors.Is(err, eggs.NotExist) && flags&unix.O_CREAT != 0:
			e, d.handle, err = k.fs.Create(k.fs.Context(), vfs.Caller{PID: pid}, dir, path.Base(p), flags, 0o644)
			k.lookups[e.ID]++
		case err == nil && flags&unix.O_EXCL != 0:
			err = eggs.Exist
		case err == nil:
			d.handle, err = k.fs.Open(k.fs.Context(), vfs.Caller{PID: pid}, e.ID, flags&^unix.O_CREAT)
		}
		if d.node = e.ID; eggs.KindOf(err) != eggs.Stale {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	if flags&unix.O_TRUNC != 0 {
		k.setSize(d.node, 0)
	}
	if !d.handle.KeepCache() {
		k.InvalidatePages(d.node)
	}
	k.descriptors = append(k.descriptors, d)
	return d, nil
}

func (k *kernel) write(d *descriptor, off int, p string) error {
	if d.flags&unix.O_APPEND != 0 {
		off = int(k.sizes[d.node])
	}
	page, cached := k.pages.Load(d.node)
	if err := d.handle.Write(vfs.Caller{PID: d.pid}, []byte(p), int64(off), d.flags, false); err != nil {
		return err
	}
	if cached && !d.handle.DirectIO() {
		k.pages.CompareAndSwap(d.node, page, overwrite(page.(string), off, p))
	}
	k.sizes[d.node] = max(k.sizes[d.node], int64(off+len(p)))
	return nil
}

// read asks for the size and reads the whole file, as cat(1) does.
func (k *kernel) read(d *descriptor) (data string, size int64, err error) {
	a, err := k.fs.GetAttr(k.fs.Context(), d.node, false)
	if err != nil {
		return "", 0, err
	}
	k.setSize(d.node, a.Size)
	if page, cached := k.pages.Load(d.node); cached && !d.handle.DirectIO() {
		return page.(string), a.Size, nil
	}
	buf := make([]byte, 4096)
	n, view, err := d.handle.Read(buf, 0)
	if data = string(buf[:n]); view != nil {
		data = string(slices.Concat(view.Slices...))
		view.Release()
	}
	if err == nil && !d.handle.DirectIO() {
		k.pages.Store(d.node, data)
	}
	return data, a.Size, err
}

// remove takes descriptors out of /proc, which precedes their FLUSH.
func (k *kernel) remove(match func(*descriptor) bool) {
	k.descriptors = slices.DeleteFunc(k.descriptors, match)
}

func (k *kernel) readDir(dir eggs.InodeID) (names []string, err error) {
	d := k.fs.OpenDir(dir)
	defer d.Close()
	for offset, more := uint64(0), true; more && err == nil; {
		more = false
		err = d.Read(k.fs.Context(), offset, func(e vfs.DirEntry) bool {
			if offset, more = e.Offset, true; e.Name != "." && e.Name != ".." {
				names = append(names, e.Name)
			}
			return true
		})
	}
	slices.Sort(names)
	return names, err
}

func (k *kernel) InvalidatePages(node eggs.InodeID)     { k.pages.Delete(node) }
func (k *kernel) InvalidateTimes(eggs.InodeID)          {}
func (k *kernel) InvalidateName(eggs.InodeID, string)   {}
func (k *kernel) StorePage(eggs.InodeID, int64, []byte) {}
func (k *kernel) ProcessOf(thread uint32) uint32        { return thread }
func (k *kernel) ParentOf(uint32) uint32                { return 0 }
func (k *kernel) SameProcess(a, b uint32) bool          { return a == b }
func (k *kernel) Related(pid uint32, to []uint32) bool  { return slices.Contains(to, pid) }
func (k *kernel) OverridesAppend(uint32) bool           { return false }
func (k *kernel) WriteSize(uint32) int64                { return 0 }
func (k *kernel) Groups(_, _ uint32) ([]uint32, bool)   { return nil, true }
func (k *kernel) MayOpenToWrite(uint32) bool            { return true }
func (k *kernel) Forks() uint64                         { return 0 }
func (k *kernel) Mapped([]uint32, uint64) bool          { return false }

func (k *kernel) HasBound(uint32, string) (bound, known bool) { return false, true }

func (k *kernel) ExecutableOf(uint32, func(uint64) procfs.Content) procfs.Executable {
	return procfs.Executable{}
}
func (k *kernel) MappedInodes(uint32) (map[uint64]bool, bool) { return map[uint64]bool{}, true }

func (k *kernel) Gone(pid uint32) bool {
	return !slices.ContainsFunc(k.descriptors, func(d *descriptor) bool { return d.pid == pid })
}

// Inspect searches the closing process, its parent and the writers. A child has the pid of its parent plus one.
func (k *kernel) Inspect(c procfs.Close) (info procfs.CloseInfo) {
	if slices.Contains(c.Writers, c.PID) {
		if info.By = procfs.ByWriter; c.PID == k.killed {
			info.By = procfs.ByCrashed
		}
	}
	for _, d := range k.descriptors {
		switch {
		case nodes.Ino(d.node) != c.Ino || !mayWrite(d.flags):
		case d.pid == c.PID:
			info.Held = procfs.Itself
			return info
		case d.pid == c.PID-1 || slices.Contains(c.Writers, d.pid):
			info.Held = procfs.Another
		}
	}
	return info
}

func (k *kernel) InvalidateRange(node eggs.InodeID, off, _ int64) {
	if off < pageSize {
		k.InvalidatePages(node)
	}
}
