package whole

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

// Faults of disks and of the network. None destroys more than one disk's blocks, which every policy survives.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "lose-disk", by: operator, cost: 1, do: (*model).loseDisk},
		{name: "read-only-disks", by: operator, cost: 3, do: (*model).readOnlyDisks},
		{name: "drain-read-only-disk", by: operator, cost: 2, do: (*model).drainReadOnlyDisk},
		{name: "lose-segments", by: operator, cost: 1, do: (*model).loseSegments},
		{name: "full-disks", by: operator, cost: 1, do: (*model).fullDisks},
		{name: "lose-replies", by: operator, do: (*model).loseReplies},
	}})
}

// loseDisk destroys a disk while its node is stopped. The operator adds another, and retires it.
func (m *model) loseDisk() {
	m.retire(m.replaceLostDisk())
	m.meanwhile()
}

// replaceLostDisk is loseDisk up to the retirement, which starts the rebuild. It returns the id of the lost disk.
func (m *model) replaceLostDisk() uint64 {
	d := pick(m, m.disks)
	id := m.idOf(d)
	m.note("%s", d)
	m.restart([]*Server{d.server}, func() { m.dropDisk(d) })
	m.checkStatus()
	m.checkAllContent()
	m.addDisk(d.server, d.class)
	return id
}

// someDisks returns half of the disks or more, which is more than any parity makes up for.
func (m *model) someDisks() (some []*testDisk) {
	for _, i := range m.rng.Perm(len(m.disks))[m.rng.IntN(len(m.disks)/2):] {
		some = append(some, m.disks[i])
	}
	m.note("%v", some)
	return some
}

// withoutWrites checks that all files can be read while too few disks may take blocks.
func (m *model) withoutWrites() {
	m.noWrites = true
	m.checkAllContent()
	m.meanwhile()
	m.checkAllContent()
	m.noWrites = false
}

func (m *model) readOnlyDisks() {
	some := m.someDisks()
	remount := func(flags uintptr) {
		m.restart(m.Servers, func() {
			for _, d := range some {
				m.must(syscall.Mount("", d.mount, "", syscall.MS_REMOUNT|flags, ""))
			}
		})
	}
	remount(syscall.MS_RDONLY)
	m.withoutWrites()
	remount(0)
}

// drainReadOnlyDisk replaces a disk that can't erase the blocks that have left it.
func (m *model) drainReadOnlyDisk() {
	d := pick(m, m.disks)
	id := m.idOf(d)
	m.addDisk(d.server, d.class)
	m.note("%s", d)
	m.restart([]*Server{d.server}, func() { m.must(syscall.Mount("", d.mount, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, "")) })
	m.cdc(putDisk(&wire.DiskFact{Id: id, Draining: true}, maskDiskDraining))
	m.await("no file needs the disk", func() error {
		left, err := repair.RemainingOn(m.ctx, m.client, []eggs.DiskID{eggs.DiskID(id)})
		if err == nil && left.Linked > 0 {
			err = fmt.Errorf("files left: %+v", left)
		}
		return err
	})
	m.retire(id)
	m.restart([]*Server{d.server}, func() { m.dropDisk(d) })
}

// fullDisks has other data fill some disks for a while.
func (m *model) fullDisks() {
	some := m.someDisks()
	for _, d := range some {
		m.fill(d, diskBytes)
	}
	m.withoutWrites()
	for _, d := range some {
		m.fill(d, 0)
	}
	time.Sleep(10 * time.Second) // for the nodes to measure their disks, and for clients to try them again
}

// loseSegments removes the segment files of a disk while its node is stopped. The disk's index lists them.
func (m *model) loseSegments() {
	d := pick(m, m.disks)
	m.restart([]*Server{d.server}, func() {
		files, err := filepath.Glob(filepath.Join(d.path(), "segments", "*"))
		m.must(err)
		m.note("%d segments of %s", len(files), d)
		for _, f := range files {
			m.must(os.Remove(f))
		}
	})
}

// loseReplies drops what the nodes send to the client, for moments, and then resets its connections. So it repeats
// requests that were applied.
func (m *model) loseReplies() {
	stop, stopped := make(chan struct{}), make(chan struct{})
	var pauses []time.Duration
	for range 30 {
		pauses = append(pauses, time.Duration(m.rng.Int64N(int64(8*time.Millisecond))))
	}
	set := func(p memnet.Path) {
		for _, s := range m.Servers {
			m.Net.Set(s.host.IP, m.host, p)
		}
	}
	go func() {
		defer close(stopped)
		for _, pause := range pauses {
			select {
			case <-stop:
				return
			case <-time.After(pause):
			}
			set(memnet.Path{Cut: true})
			time.Sleep(20 * time.Millisecond)
			m.Net.Down(m.host)
			set(memnet.Path{})
		}
	}()
	m.meanwhile()
	close(stop)
	<-stopped
}
