package lossy

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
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
		MountOptions: fuse.MountOptions{
			DisableSplice: true, // a pipe is too small for the largest reads, and the library logs each
			FsName:        m.name, Name: "lossy", DirectMount: true, AllowOther: true,
			MaxWrite: maxWrite, MaxBackground: 64,
		},
	})
	if err != nil {
		return fmt.Errorf("lossy: mount at %s: %w", m.dir, err)
	}
	m.server = server
	return nil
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
	for limit := time.Now().Add(unmountLimit); ; time.Sleep(20 * time.Millisecond) {
		err := syscall.Unmount(m.dir, 0)
		if err == nil {
			break
		}
		if err != syscall.EBUSY || time.Now().After(limit) {
			if derr := syscall.Unmount(m.dir, syscall.MNT_DETACH); derr != nil {
				return fmt.Errorf("lossy: unmount %s: %w", m.dir, err)
			}
			break
		}
	}
	done := make(chan struct{})
	go func() { m.server.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-time.After(unmountLimit):
		return fmt.Errorf("lossy: %s is still in use after %s", m.dir, unmountLimit)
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

// Files lists the files below a directory, "." for all, by paths below the mount point. It does not use the mount: a
// process must not hold files of a mount that it serves when it starts another process.
func (m *FS) Files(folder string) []string {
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
	if folder == "." {
		walk("", m.t.root)
	} else if top := m.t.root.now[folder]; top != nil && top.dir {
		walk(folder, top)
	}
	slices.Sort(all)
	return all
}

// Size is a file's, in bytes; 0 when it is not there.
func (m *FS) Size(path string) int64 {
	m.t.mu.Lock()
	defer m.t.mu.Unlock()
	i := m.t.root
	for _, part := range strings.Split(filepath.Clean(path), "/") {
		if i = i.now[part]; i == nil {
			return 0
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.size
}

// FlipBit flips one bit of a file, given by its path below the mount point.
func (m *FS) FlipBit(path string, bit int64) error {
	return m.damage(path, func(i *inode) error { return FlipBit(m.t.path(i), bit) })
}

// LosePage makes a page of a file unreadable for as long as the file exists: reads of it fail with EIO, like those of
// a bad sector.
func (m *FS) LosePage(path string, offset int64) error {
	return m.damage(path, func(i *inode) error {
		i.lost.Store(offset/page + 1)
		return nil
	})
}

// damage changes the content of a file, and has the kernel drop what it has cached of it.
func (m *FS) damage(path string, how func(*inode) error) error {
	m.t.mu.Lock()
	i, known := m.t.root, m.root.EmbeddedInode()
	for _, part := range strings.Split(filepath.Clean(path), "/") {
		if i = i.now[part]; i == nil {
			m.t.mu.Unlock()
			return fmt.Errorf("lossy: %s: %w", path, os.ErrNotExist)
		}
		if known != nil {
			known = known.GetChild(part)
		}
	}
	m.t.mu.Unlock()
	if err := how(i); err != nil {
		return err
	}
	if known != nil {
		if e := known.NotifyContent(0, 0); e != 0 && e != syscall.ENOENT {
			return fmt.Errorf("lossy: %s: %w", path, e)
		}
	}
	return nil
}

// FlipBit flips one bit of a plain file.
func FlipBit(path string, bit int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], bit/8); err != nil {
		return fmt.Errorf("lossy: flip a bit of %s: %w", path, err)
	}
	b[0] ^= 1 << (bit % 8)
	_, err = f.WriteAt(b[:], bit/8)
	return err
}
