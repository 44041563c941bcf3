package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"eggsfs/jepsen/cluster"
)

const (
	startLimit = 40 * time.Second // of another system's server or mount
	stopLimit  = 5 * time.Second
)

// rig is a running cluster and its data directory.
type rig struct {
	*cluster.Cluster
	dir string
}

// cluster starts nodes in a directory of their own and waits until they are ready.
func (e *env) cluster(ctx context.Context, nodes int, flags ...string) (*rig, error) {
	c, err := e.prepare(cluster.Config{Nodes: nodes, In: e.servers.net, Args: flags})
	if err == nil {
		err = c.Start(ctx)
	}
	if err != nil {
		c.close()
		return &rig{}, err
	}
	return c, nil
}

// prepare makes a cluster in a directory of its own; nothing runs yet.
func (e *env) prepare(cfg cluster.Config) (*rig, error) {
	dir, err := os.MkdirTemp(e.dir, "cluster")
	if err != nil {
		return &rig{}, err
	}
	cfg.Bin, cfg.Dir = e.programs, dir
	c, err := cluster.New(cfg)
	if err != nil {
		return &rig{}, err
	}
	return &rig{c, dir}, nil
}

// close kills the nodes and the mounts and removes the data.
func (c *rig) close() {
	if c.Cluster == nil {
		return
	}
	c.Close()
	os.RemoveAll(c.dir)
	c.Cluster = nil
}

func (c *rig) pids() (pids []int) {
	for _, n := range c.Nodes() {
		if p := n.PID(); p > 0 {
			pids = append(pids, p)
		}
	}
	return pids
}

// viaLibrary is the cluster through the client library.
func (c *rig) viaLibrary() system {
	return system{
		name: "library", label: "library:", pids: c.pids,
		args: []string{"--cluster", strings.Join(c.Addrs(), ","), "--key-file", c.Key()},
	}
}

// viaMount mounts the cluster.
func (c *rig) viaMount(name, label string, flags ...string) (s system, unmount func(), err error) {
	m, err := c.Mount(flags...)
	if err != nil {
		return s, nil, err
	}
	return system{
		name: name, label: label, dir: m.Dir, daemon: m.PID(),
		pids: func() []int { return append(c.pids(), m.PID()) },
	}, m.Close, nil
}

// cached mounts a cluster, given by its client library, with a cache on the disk.
func (e *env) cached(l system) (s system, unmount func(), err error) {
	dir, err := os.MkdirTemp(e.dir, "cached")
	if err != nil {
		return s, nil, err
	}
	d, unmount, err := e.fuse(dir, "cached", nil, filepath.Join(e.bin, "eggsfuse"), "--foreground",
		"--key-file", l.args[3], "--cache-dir", filepath.Join(e.dir, "cache"), l.args[1], dir)
	if err != nil {
		return s, nil, err
	}
	pids := func() []int { return append(l.pids(), d.Process.Pid) }
	s = system{name: "cached", label: "mount with a cache:", dir: dir, daemon: d.Process.Pid, pids: pids}
	return s, unmount, nil
}

// daemon is a process that runs until it is ended.
type daemon struct {
	*exec.Cmd
	log  string
	done chan struct{}
}

// daemon starts a program; its output goes to a file. env are variables besides those of this process.
func (e *env) daemon(at place, name string, env []string, program string, args ...string) (*daemon, error) {
	d := &daemon{exec.Command(program, args...), filepath.Join(e.dir, name+".log"), make(chan struct{})}
	d.Env = append(os.Environ(), env...)
	log, err := os.Create(d.log)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	d.Stdout, d.Stderr = log, log
	if err := at.within(d.Start); err != nil {
		return nil, err
	}
	go func() { _ = d.Wait(); close(d.done) }()
	e.undo = append(e.undo, d.end)
	return d, nil
}

// end asks the process to stop, and kills it if it does not.
func (d *daemon) end() {
	_ = d.Process.Signal(syscall.SIGTERM)
	select {
	case <-d.done:
	case <-time.After(stopLimit):
		_ = d.Process.Kill()
		<-d.done
	}
}

// fuse starts a program that mounts something at dir, and waits until it has.
func (e *env) fuse(dir, name string, env []string, program string, args ...string) (*daemon, func(), error) {
	d, err := e.daemon(e.clients, name, env, program, args...)
	if err != nil {
		return nil, nil, err
	}
	unmount := func() {
		if syscall.Unmount(dir, 0) == nil {
			select { // it writes what it still has, and ends
			case <-d.done:
			case <-time.After(stopLimit):
			}
		}
		d.end()
		_ = syscall.Unmount(dir, syscall.MNT_DETACH) // if it was killed
	}
	e.undo = append(e.undo, unmount)
	if err := mounted(dir, d); err != nil {
		unmount()
		return nil, nil, err
	}
	return d, unmount, nil
}

// mounted waits until something is mounted at dir, or d has ended.
func mounted(dir string, d *daemon) error {
	for end := time.Now().Add(startLimit); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if b, _ := os.ReadFile("/proc/mounts"); strings.Contains(string(b), " "+dir+" ") {
			return nil
		}
		select {
		case <-d.done:
			return fmt.Errorf("%s ended: %s", d.Path, tail(d.log))
		default:
		}
	}
	return fmt.Errorf("%s: nothing is mounted at %s after %s: %s", d.Path, dir, startLimit, tail(d.log))
}

func tail(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return last(string(b), 300)
}
