package disk

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// countersMaxAge is how long a reading of the kernel's counters is reused. Every waiting request asks for them.
	countersMaxAge = 200 * time.Millisecond
	// loopMajor is the major number of loop devices. Their counters include the files that were attached earlier.
	loopMajor   = 7
	sectorBytes = 512
)

// deviceWork is what a block device has completed, for all programs.
type deviceWork struct {
	reads, writes int64
	bytes         int64
	busy          time.Duration // with any request in progress
	waited        time.Duration // the sum over all requests
}

func (w deviceWork) requests() int64 { return w.reads + w.writes }

func (w deviceWork) minus(o deviceWork) deviceWork {
	return deviceWork{w.reads - o.reads, w.writes - o.writes, w.bytes - o.bytes, w.busy - o.busy, w.waited - o.waited}
}

// parseWork reads a device's file "stat": see Documentation/block/stat.rst of Linux.
func parseWork(stat string) (w deviceWork, err error) {
	var readSectors, readMs, writeSectors, writeMs, busyMs, unused int64
	_, err = fmt.Sscan(stat, &w.reads, &unused, &readSectors, &readMs, &w.writes, &unused, &writeSectors, &writeMs,
		&unused, &busyMs)
	w.bytes = (readSectors + writeSectors) * sectorBytes
	w.busy, w.waited = time.Duration(busyMs)*time.Millisecond, time.Duration(readMs+writeMs)*time.Millisecond
	return w, err
}

// deviceCounters follows the kernel's counters of the device below a file system. The zero value has no device, like
// ZFS, Btrfs and network file systems.
type deviceCounters struct {
	stat string // the path

	mu        sync.Mutex
	read      time.Time
	requests  int64
	completed time.Time // the first reading that showed the last completion
	seeks     seekDetector
}

func sysfsDir(device uint64) string {
	return fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(device), unix.Minor(device))
}

// open begins with a device's directory in sysfs. If fromNow is false, its work since the machine started counts too.
func (c *deviceCounters) open(dir string, fromNow bool) {
	c.stat = dir + "/stat"
	work, err := c.readWork()
	if err != nil {
		c.stat = ""
		return
	}
	claim, err := os.ReadFile(dir + "/queue/rotational")
	if err != nil {
		claim, _ = os.ReadFile(dir + "/../queue/rotational") // of a partition
	}
	c.requests, c.seeks.claimsRotation = work.requests(), strings.HasPrefix(string(claim), "1")
	if !fromNow {
		c.seeks.vote(work)
		c.seeks.votes *= maxVotes // it is worth many samples
	}
	c.seeks.restart(work)
}

func (c *deviceCounters) readWork() (deviceWork, error) {
	stat, err := os.ReadFile(c.stat)
	if err != nil {
		return deviceWork{}, err
	}
	return parseWork(string(stat))
}

// refresh reads the counters unless they are recent. mu is held.
func (c *deviceCounters) refresh() {
	if c.stat == "" || time.Since(c.read) < countersMaxAge {
		return
	}
	c.read = time.Now()
	work, err := c.readWork()
	if err != nil {
		return
	}
	if work.requests() != c.requests {
		c.requests, c.completed = work.requests(), c.read
	}
	c.seeks.observe(work)
}

// silence returns the time since the device last completed a request, or centuries if none was seen.
func (c *deviceCounters) silence() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh()
	return time.Since(c.completed)
}

// Seeks reports whether the device has lately taken as long for its requests as a hard disk does. It should be called
// every few seconds, and does no I/O on the device.
func (f *Dir) Seeks() bool {
	c := &f.counters
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh()
	return c.seeks.verdict
}
