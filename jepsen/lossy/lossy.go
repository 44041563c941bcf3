package lossy

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

const (
	maxWrite     = 1 << 20 // bytes of one request
	unmountLimit = 10 * time.Second
)

// FS is one mounted file system.
type FS struct {
	t      *tree
	dir    string
	name   string
	root   *node
	server *fuse.Server
	fault  atomic.Pointer[Fault]
	hits   atomic.Uint64
	space  atomic.Pointer[space]
}

// space is how large the disk says it is, in bytes.
type space struct{ capacity, free uint64 }

// SetSpace has the disk say that it is so large, and has so many free bytes, whatever is written. At first it says what
// the machine's disk does.
func (m *FS) SetSpace(capacity, free uint64) { m.space.Store(&space{capacity, free}) }

// Mount mounts an empty file system at dir, with its contents in the empty directory
// store. name is its name in /proc/mounts.
func Mount(dir, store, name string) (*FS, error) {
	t, err := newTree(store)
	if err != nil {
		return nil, err
	}
	m := &FS{t: t, dir: dir, name: name}
	return m, m.mount()
}

func (m *FS) mount() error {
	if err := os.MkdirAll(m.dir, 0o755); err != nil {
		return err
	}
	hour := time.Hour
	m.root = &node{m: m, i: m.t.root}
	server, err := fs.Mount(m.dir, m.root, &fs.Options{
		AttrTimeout: &hour, EntryTimeout: &hour,
		RootStableAttr: &fs.StableAttr{Ino: m.t.root.id, Mode: syscall.S_IFDIR},
		DisableSplice:  true, // a pipe is too small for the largest reads, and the library logs each
		FsName:         m.name, Name: "lossy", DirectMount: true, AllowOther: true,
		MaxWrite: maxWrite, MaxBackground: 64,
	})
	if err != nil {
		return fmt.Errorf("lossy: mount at %s: %w", m.dir, err)
	}
	m.server = server
	closeDevicesOnExec()
	return nil
}

// closeDevicesOnExec sets the flag that go-fuse omits after mount(2). A node that inherits /dev/fuse keeps the
// connection open after this process has died, and then hangs in it.
func closeDevicesOnExec() {
	links, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range links {
		if target, _ := os.Readlink(link); target == "/dev/fuse" {
			fd, _ := strconv.Atoi(filepath.Base(link))
			syscall.CloseOnExec(fd)
		}
	}
}

// Close unmounts, even if the mount is in use, and removes the store directory.
func (m *FS) Close() error {
	err := m.unmount()
	if rerr := os.RemoveAll(m.t.store); err == nil {
		err = rerr
	}
	return err
}

func (m *FS) unmount() error {
	m.SetFault(nil)
	var users []string
	for limit := time.Now().Add(unmountLimit); ; time.Sleep(20 * time.Millisecond) {
		err := syscall.Unmount(m.dir, 0)
		if err == nil {
			break
		}
		if err != syscall.EBUSY || time.Now().After(limit) {
			users = usersOf(m.dir)
			if derr := syscall.Unmount(m.dir, syscall.MNT_DETACH); derr != nil {
				return fmt.Errorf("lossy: unmount %s: %w", m.dir, err)
			}
			break
		}
	}
	// A mount namespace that any process created meanwhile has a copy of the mount, which keeps it in use. Removing
	// the mount point detaches all copies.
	if syscall.Rmdir(m.dir) == nil {
		if err := os.Mkdir(m.dir, 0o755); err != nil {
			return fmt.Errorf("lossy: unmount %s: %w", m.dir, err)
		}
	}
	done := make(chan struct{})
	go func() { m.server.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-time.After(unmountLimit):
		return fmt.Errorf("lossy: %s is still in use after %s, by %q", m.dir, unmountLimit, users)
	}
}

// PowerLoss restores what a disk would have, and mounts again. All processes that used the file system must be dead.
// chance is how likely each change that was not synced is on disk anyway. PowerLoss returns how many pages and
// names it has restored.
func (m *FS) PowerLoss(chance float64, seed uint64) (undone int, err error) {
	if err := m.unmount(); err != nil {
		return 0, err
	}
	if undone, err = m.t.powerLoss(chance, rand.New(rand.NewPCG(seed, 0))); err != nil {
		return undone, err
	}
	return undone, m.mount()
}

// Files lists all files, by their paths below the mount point. It does not use the mount: a process must not hold files
// of a mount that it serves when it starts another process.
func (m *FS) Files() []string {
	m.t.mu.Lock()
	defer m.t.mu.Unlock()
	var all []string
	var walk func(path string, i *inode)
	walk = func(path string, i *inode) {
		for name, child := range i.now {
			if p := filepath.Join(path, name); child.dir {
				walk(p, child)
			} else {
				all = append(all, p)
			}
		}
	}
	walk("", m.t.root)
	slices.Sort(all)
	return all
}

// Content returns the plain file that holds the content of a file, or "" if there is no such file. Faults do not apply
// to it, and whoever changes it must call Invalidate.
func (m *FS) Content(path string) string {
	if i, _ := m.find(path); i != nil {
		return m.t.path(i)
	}
	return ""
}

// LosePage makes a page of a file unreadable until a hole is punched there: reads of it fail with EIO, like those of a
// bad sector.
func (m *FS) LosePage(path string, offset int64) error {
	i, _ := m.find(path)
	if i == nil {
		return fmt.Errorf("lossy: %s: %w", path, os.ErrNotExist)
	}
	i.mu.Lock()
	if i.lost == nil {
		i.lost = map[int64]bool{}
	}
	i.lost[offset/page] = true
	i.mu.Unlock()
	return m.Invalidate(path, offset)
}

// HasLostPage reports whether a page of a file is unreadable.
func (m *FS) HasLostPage(path string) bool {
	i, _ := m.find(path)
	return i != nil && i.unreadable(0, math.MaxInt64)
}

// Invalidate has the kernel drop a page of a file from its cache.
func (m *FS) Invalidate(path string, offset int64) error {
	if _, known := m.find(path); known != nil {
		if e := known.NotifyContent(offset/page*page, page); e != 0 && e != syscall.ENOENT {
			return fmt.Errorf("lossy: %s: %w", path, e)
		}
	}
	return nil
}

// find returns the inode at a path, and the kernel's if it has one.
func (m *FS) find(path string) (*inode, *fs.Inode) {
	m.t.mu.Lock()
	defer m.t.mu.Unlock()
	i, known := m.t.root, m.root.EmbeddedInode()
	for part := range strings.SplitSeq(filepath.Clean(path), "/") {
		if i = i.now[part]; i == nil {
			return nil, nil
		}
		if known != nil {
			known = known.GetChild(part)
		}
	}
	return i, known
}
