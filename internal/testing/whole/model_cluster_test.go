package whole

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/node"
	"eggsfs/wire"
)

// A cluster of the model has at least so many nodes, each with at least a flash disk and two others. Every policy of
// the test then fits.
const (
	leastNodes = 3
	leastDisks = 3
	diskBytes  = 24 << 20
)

// testDisk is a file system of its own, in memory. So it really can be full or read-only.
type testDisk struct {
	server *Server
	mount  string
	class  uint8
}

func (d *testDisk) path() string { return filepath.Join(d.mount, "disk") }

func (d *testDisk) String() string { return fmt.Sprint(filepath.Base(d.mount), " of ", d.server) }

// ownMounts lets a process mount file systems that nobody else sees, and that end with it.
func ownMounts() *syscall.SysProcAttr {
	if os.Geteuid() == 0 {
		return &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	}
	return &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
	}
}

// needOwnMounts skips the test where ownMounts has no effect. Containers and some distributions deny users a namespace,
// or any privilege in it.
func needOwnMounts(t *testing.T) {
	probe := exec.Command("mount", "-t", "tmpfs", "none", t.TempDir())
	probe.SysProcAttr = ownMounts()
	if err := probe.Run(); err != nil {
		t.Skipf("needs a mount namespace: %v", err)
	}
}

func (m *model) startCluster() {
	for range leastNodes {
		m.newServer()
	}
	m.must(m.Begin())
	m.connect()
	m.firstCluster = m.facts().Cluster
	m.settle()
}

func (m *model) connect() {
	var err error
	m.client, m.host, err = m.Client(m.ctx, 2*time.Minute)
	m.must(err)
}

// newServer prepares a node with disks.
func (m *model) newServer() *Server {
	s, err := m.add()
	m.must(err)
	m.must(s.Shift(m.skipped))
	s.disks = 0
	m.newDisk(s, eggs.ClassFlash)
	for range leastDisks - 1 {
		m.newDisk(s, eggs.ClassAny)
	}
	return s
}

// newDisk prepares a disk, which its node serves from the next start on.
func (m *model) newDisk(s *Server, class uint8) *testDisk {
	mount, err := os.MkdirTemp(m.dir, "disk")
	m.must(err)
	d := &testDisk{server: s, mount: mount, class: class}
	m.mountEmpty(d)
	m.disks, s.paths = append(m.disks, d), append(s.paths, node.Disk{Path: d.path(), Class: class})
	return d
}

// mountEmpty mounts a new file system in the place of a disk.
func (m *model) mountEmpty(d *testDisk) {
	m.must(syscall.Mount("tmpfs", d.mount, "tmpfs", 0, fmt.Sprint("size=", cmp.Or(m.diskSize, diskBytes))))
	m.must(os.Mkdir(d.path(), 0o755))
}

// unplug takes a disk away from its running node, and returns the function that brings it back intact.
func (m *model) unplug(d *testDisk) (plugIn func()) {
	shelf, err := os.MkdirTemp(m.dir, "unplugged")
	m.must(err)
	m.must(syscall.Mount(d.mount, shelf, "", syscall.MS_MOVE, ""))
	m.dead.Store(d.path(), true)
	return func() {
		m.dead.Delete(d.path())
		m.must(syscall.Mount(shelf, d.mount, "", syscall.MS_MOVE, ""))
	}
}

// dropDisk takes a disk out of its machine, and destroys it.
func (m *model) dropDisk(d *testDisk) {
	m.must(syscall.Unmount(d.mount, syscall.MNT_DETACH))
	m.disks = slices.DeleteFunc(m.disks, func(x *testDisk) bool { return x == d })
	d.server.paths = slices.DeleteFunc(d.server.paths, func(x node.Disk) bool { return x.Path == d.path() })
}

// fill has other data take so many bytes of a disk, or all that are free. With 0 it removes them.
func (m *model) fill(d *testDisk, bytes int) {
	if err := os.WriteFile(filepath.Join(d.mount, "other"), make([]byte, bytes), 0o644); !errors.Is(err, syscall.ENOSPC) {
		m.must(err)
	}
}

// idOf returns the id of a disk that its node has formatted.
func (m *model) idOf(d *testDisk) uint64 {
	id, err := disk.ReadIdentity(d.path())
	m.must(err)
	return uint64(id.Disk)
}

// nodeOf returns the id of a node that runs.
func (m *model) nodeOf(s *Server) uint64 {
	for _, n := range m.facts().Nodes {
		if n.Address == s.host.IP+ownPort && !n.Removed {
			return n.Id
		}
	}
	m.failf("%s is no member", s)
	return 0
}

func (m *model) facts() *wire.Facts {
	facts, err := clusterfacts.Fetch(m.ctx, m.client)
	m.must(err)
	return facts
}

func (m *model) cdc(r *wire.CdcRequest) {
	m.t.Helper()
	_, err := m.client.CDC(m.ctx, r)
	m.must(err)
}

// restart stops nodes, calls between, and starts them again.
func (m *model) restart(some []*Server, between func()) {
	m.must(m.Stop(some))
	between()
	m.must(m.Ready())
}

// age returns the true time since the installation.
func (m *model) age() time.Duration { return time.Since(m.began) + m.skipped }

// skipClocks moves all clocks ahead. The nodes' timers, such as the pauses between retries, do not advance.
func (m *model) skipClocks(d time.Duration) {
	if d <= 0 {
		return
	}
	m.skipped += d
	synctest.Wait() // no node reads its clock file meanwhile
	for _, s := range m.Servers {
		m.must(s.Skip(m.skipped + s.clockError))
	}
	time.Sleep(time.Second) // until each has read it
}

// storedBlock is where the data of a block begin on a disk.
type storedBlock struct {
	path   string
	offset int64
}

// blocksOn finds the blocks of a disk in its files, without the help of its node or its index.
func (m *model) blocksOn(d *testDisk) map[uint64]storedBlock {
	synctest.Wait() // nothing writes meanwhile
	blocks, header := map[uint64]storedBlock{}, make([]byte, 36)
	paths, err := filepath.Glob(filepath.Join(d.path(), "segments", "*"))
	m.must(err)
	for _, path := range paths {
		f, err := os.Open(path)
		m.must(err)
		for at := int64(0); ; at += pageBytes {
			at, err = f.Seek(at, unix.SEEK_DATA)
			if errors.Is(err, unix.ENXIO) {
				break
			}
			m.must(err)
			_, err = f.ReadAt(header, at)
			m.must(err)
			if bytes.HasPrefix(header, []byte("EGGSREC")) {
				blocks[binary.LittleEndian.Uint64(header[8:])] = storedBlock{path, at + pageBytes}
				at += int64(binary.LittleEndian.Uint32(header[32:])) / pageBytes * pageBytes
			}
		}
		m.must(f.Close())
	}
	paths, err = filepath.Glob(filepath.Join(d.path(), "blocks", "*", "*"))
	m.must(err)
	for _, path := range paths {
		if id, err := strconv.ParseUint(filepath.Base(path), 16, 64); err == nil {
			blocks[id] = storedBlock{path, pageBytes}
		}
	}
	return blocks
}

// storedBlocks returns the disk of each block that really is on one.
func (m *model) storedBlocks() map[uint64]*testDisk {
	all := map[uint64]*testDisk{}
	for _, d := range m.disks {
		for id := range m.blocksOn(d) {
			all[id] = d
		}
	}
	return all
}
