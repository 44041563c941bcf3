package procfs

import (
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/lru"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/model/actor"
)

const (
	// maxActors is how many threads are cached, at about 250 bytes each.
	maxActors = 4096
	// maxActorAge is shorter than a machine needs to reuse a thread's id. Within it, the program is read again whenever
	// the entry's age has doubled, since a shell's child opens files before its execve(2).
	maxActorAge = 10 * time.Second
	// cgroupWait is how long a request waits for its job. Moving a process to a cgroup takes tens of milliseconds.
	cgroupWait = 250 * time.Millisecond
)

// Actors finds the programs and jobs of threads. It never reads their arguments or environment.
type Actors struct {
	threads lru.Cache[uint32, *threadActor]

	readCgroups func(thread uint32) string
	overdue     atomic.Int32 // calls of readCgroups that are still running after cgroupWait
}

// threadActor is immutable.
type threadActor struct {
	process      uint32
	program, job string
	first, read  time.Time // when the job was read, and when the program was
}

// NewActors returns an empty cache.
func NewActors() *Actors {
	return &Actors{
		threads:     lru.New[uint32, *threadActor](capacity.Of(maxActors)),
		readCgroups: func(thread uint32) string { return readSmall(thread, "/cgroup") },
	}
}

// Of returns the actor of a request. It is cheap enough for each one, but may name the program before an execve(2).
func (c *Actors) Of(thread, uid uint32) actor.Actor { return c.find(thread, uid, false) }

// Current is Of with the program that the thread runs now. It takes three system calls.
func (c *Actors) Current(thread, uid uint32) actor.Actor { return c.find(thread, uid, true) }

func (c *Actors) find(thread, uid uint32, current bool) actor.Actor {
	if thread == 0 { // of another pid namespace
		return actor.Actor{UID: uid, HasUID: true}
	}
	now := time.Now()
	t, _ := c.threads.Get(thread)
	if t == nil || now.Sub(t.first) > maxActorAge {
		t = &threadActor{process: ProcessOf(thread), job: c.jobOf(thread), first: now}
		current = true
	}
	if current || now.Sub(t.read) > t.read.Sub(t.first)+time.Millisecond {
		t = new(*t)
		t.program = strings.TrimSuffix(readSmall(t.process, "/comm"), "\n") // threads have names of their own
		t.read = now
		c.threads.Add(thread, t)
	}
	return actor.Actor{UID: uid, HasUID: true, Program: t.program, Job: t.job}
}

// jobOf returns the job of a thread, or "" if the kernel does not answer in time.
//
// Older kernels take cgroup_mutex for /proc/PID/cgroup. Whoever moves a process to a cpuset holds that mutex while it
// waits for the process's mmap_lock, whose holder may be waiting for this mount in a page fault.
func (c *Actors) jobOf(thread uint32) string {
	if c.overdue.Load() > 0 { // each blocked read occupies a thread
		return ""
	}
	answer := make(chan string, 1)
	go func() { answer <- c.readCgroups(thread) }()
	select {
	case cgroups := <-answer:
		return actor.JobOf(cgroups)
	case <-time.After(cgroupWait):
	}
	c.overdue.Add(1)
	go func() {
		<-answer
		c.overdue.Add(-1)
	}()
	return ""
}

// readSmall returns up to 4 KiB of a file of a process, or "".
func readSmall(pid uint32, name string) string {
	fd, err := unix.Open(procPath(pid, name), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	var buf [4096]byte
	n, _ := unix.Read(fd, buf[:])
	return string(buf[:max(n, 0)])
}
