package cluster

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/internal/procs"
)

// Mount is one eggsfuse at a folder.
type Mount struct {
	Dir string
	Net int // its number in the cluster's network, by which it can be cut off

	c    *Cluster
	path string // of eggsfuse
	args []string
	mu   sync.Mutex
	cmd  *exec.Cmd // nil: it does not run

	stopEnd atomic.Int64 // Unix ns at which the last Close ended; the maximum during a Close
}

// Mount mounts the cluster at a new folder. flags go before the address.
func (c *Cluster) Mount(flags ...string) (*Mount, error) { return c.MountOf(c.cfg.Bin, flags...) }

// MountOf is Mount with the binary in the folder bin.
func (c *Cluster) MountOf(bin string, flags ...string) (*Mount, error) {
	dir, err := os.MkdirTemp(c.cfg.Dir, "mnt")
	if err != nil {
		return nil, err
	}
	m := &Mount{Dir: dir, c: c, path: filepath.Join(bin, "eggsfuse")}
	if c.net != nil {
		if m.Net, err = c.net.AddClient(); err != nil {
			return nil, err
		}
	}
	m.args = append(append([]string{"--foreground", "--key-file", c.Key()}, flags...),
		strings.Join(c.Addrs(), ","), dir)
	if err := m.Start(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	c.mounts = append(c.mounts, m)
	c.mu.Unlock()
	return m, nil
}

// Start mounts again after Kill.
func (m *Mount) Start() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cmd != nil {
		return nil
	}
	log, err := os.OpenFile(m.Dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(m.path, m.args...)
	cmd.Stderr, cmd.Stdout, cmd.Env = log, log, m.c.env()
	start := cmd.Start
	if m.c.net != nil {
		start = func() error { return m.c.net.Within(m.Net, cmd.Start) }
	}
	if err := start(); err != nil {
		return err
	}
	for limit := time.Now().Add(mountLimit); time.Now().Before(limit); time.Sleep(10 * time.Millisecond) {
		if mounted(m.Dir) {
			m.cmd = cmd
			return nil
		}
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	return fmt.Errorf("cluster: no mount at %s after %s:\n%s", m.Dir, mountLimit, procs.LogTail(m.Dir+".log"))
}

func mounted(dir string) bool {
	b, err := os.ReadFile("/proc/mounts")
	return err == nil && strings.Contains(string(b), " "+dir+" fuse")
}

// PID is the mount daemon's, 0 when it does not run.
func (m *Mount) PID() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cmd == nil {
		return 0
	}
	return m.cmd.Process.Pid
}

// Kill is kill -9 of the daemon; the mount point is cleared away.
func (m *Mount) Kill() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cmd == nil {
		return
	}
	_ = m.cmd.Process.Kill()
	_ = m.cmd.Wait()
	m.cmd = nil
	_ = syscall.Unmount(m.Dir, syscall.MNT_DETACH)
}

// Pause is SIGSTOP of the daemon: the programs that use the mount wait, and the nodes hear nothing from it.
func (m *Mount) Pause() { m.signal(syscall.SIGSTOP) }

// Resume is SIGCONT.
func (m *Mount) Resume() { m.signal(syscall.SIGCONT) }

func (m *Mount) signal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cmd != nil {
		_ = m.cmd.Process.Signal(s)
	}
}

// Close unmounts and waits for the daemon, which is killed when that takes too long.
func (m *Mount) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cmd == nil {
		return
	}
	m.stopEnd.Store(math.MaxInt64)
	defer func() { m.stopEnd.Store(time.Now().UnixNano()) }()
	_ = m.cmd.Process.Signal(syscall.SIGTERM)
	timer := time.AfterFunc(stopLimit, func() { _ = m.cmd.Process.Kill() })
	_ = m.cmd.Wait()
	timer.Stop()
	m.cmd = nil
	_ = syscall.Unmount(m.Dir, syscall.MNT_DETACH)
}

// StoppedSince reports whether Close was in progress at any time since t. Kill does not count.
func (m *Mount) StoppedSince(t time.Time) bool { return m.stopEnd.Load() >= t.UnixNano() }
