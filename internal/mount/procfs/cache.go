package procfs

import (
	"slices"
	"sync"
	"time"

	"eggsfs/internal/lru/capacity"

	"golang.org/x/sys/unix"
)

// maxProcs is the number of processes in a procCache, at two descriptors each. It is rare for more processes than that
// to write many small files at once.
const maxProcs = 32

// procCache speeds up the inspection of processes that close many files in a row. It keeps their files in /proc/PID
// open, because opening and closing them costs more than reading them. An open file never refers to a later process
// that reuses the id.
type procCache struct {
	mu   sync.Mutex
	list []procFiles // most recently used last
}

var sharedCache procCache // for all mounts of this process

// procFiles are descriptors of /proc/PID/statm and /proc/PID/fd, or -1.
type procFiles struct {
	pid       uint32
	statm, fd int
	stable    stableDescriptors
}

// accessOf is a fast path of AccessOf for a process that is inspected repeatedly. With skipStable it relies on
// stableDescriptors. ok is false if the process is exiting, is inside execve(2), or cannot be inspected.
func (c *procCache) accessOf(pid uint32, f File, skipStable bool) (a Access, ok bool) {
	p := c.take(pid)
	if a, ok = p.accessOf(f, skipStable); ok {
		c.put(p)
	} else {
		p.close()
	}
	return a, ok
}

// take removes a process's files from the cache, for the exclusive use of the caller.
func (c *procCache) take(pid uint32) procFiles {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.list, func(p procFiles) bool { return p.pid == pid })
	if i < 0 {
		return procFiles{pid: pid, statm: -1, fd: -1}
	}
	p := c.list[i]
	c.list = slices.Delete(c.list, i, i+1)
	return p
}

func (c *procCache) put(p procFiles) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.list) >= capacity.Of(maxProcs) {
		c.list[0].close()
		c.list = slices.Delete(c.list, 0, 1)
	}
	c.list = append(c.list, p)
}

func (p *procFiles) accessOf(f File, skipStable bool) (a Access, ok bool) {
	var err error
	if p.statm < 0 {
		if p.statm, err = openStatm(p.pid); err != nil {
			return NoAccess, false
		}
	}
	if _, code := readStatm(p.statm); !code { // opening /proc/PID/fd could block
		return NoAccess, false
	}
	if p.fd < 0 {
		p.fd, err = openDescriptors(p.pid)
	} else {
		_, err = unix.Seek(p.fd, 0, unix.SEEK_SET)
	}
	if err != nil {
		return NoAccess, false
	}
	if !skipStable {
		a, err = accessIn(p.fd, p.pid, f, nil)
	} else if now := time.Now(); !p.stable.lacks(p.fd, f, now) {
		a, err = p.stable.search(p.fd, p.pid, f, now)
	}
	return a, err == nil
}

func (p *procFiles) close() {
	for _, fd := range []int{p.statm, p.fd} {
		if fd >= 0 {
			unix.Close(fd)
		}
	}
}
