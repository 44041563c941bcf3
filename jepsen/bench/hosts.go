package main

import (
	"context"
	"os"
	"slices"
	"syscall"
	"time"
)

// host is a file system that is compared with others.
type host struct {
	system string // as --systems names it
	label  string
	about  string   // for the head of the report: what a reader must know of it
	parts  []string // what is measured on it
	start  func(ctx context.Context) (*running, error)
}

// running is a host that was started.
type running struct {
	mount   func() (s system, unmount func(), err error) // a new mount each time, with empty caches
	end     func()
	library *system // EggsFS only: its client library, which makes many files sooner than a mount
	group   *group  // SeaweedFS only: its servers, and the address of the one with the names
	filer   string

	moveHome func(name string) error // moves what library has made to where mounts work; nil: it is there
}

// hosts lists the file systems in the order in which they are measured. Loopback's usual timeouts let the kernel
// answer for a second without asking.
func (e *env) hosts() []host {
	all, few := []string{"mount", "list", "jobs", "dataset", "large"}, []string{"mount", "jobs", "large"}
	return []host{
		{"library", "library", "", []string{"list", "large"}, e.eggsLibrary},
		{"mount", "mount", "", all, e.eggsMount("mount", "mount:")},
		{
			"behind", "mount, write-behind", "timed until everything is durable",
			[]string{"mount", "jobs", "dataset"},
			e.eggsMount("behind", "mount, write-behind:", "--write-behind"),
		},
		{"loopback", "loopback", "", few, e.loopback("loopback", "loopback:", time.Second)},
		{
			"loopback", "loopback, time-outs 0", "the kernel asks it about each name, as it asks a mount of EggsFS",
			[]string{"list", "jobs"},
			e.loopback("loopback0", "loopback, time-outs 0:", 0),
		},
		{"plain", "plain folder", "", few, e.plain},
		{"seaweedfs", "SeaweedFS", "two copies, nothing synced", all, e.seaweed},
		{"juicefs", "JuiceFS", "one copy on the client's disk, Redis synced each second", all, e.juice},
		{"cephfs", "CephFS", "three synced replicas, ceph-fuse", all, e.ceph},
	}
}

// compares reports whether a part is measured on a system. Unless systems were chosen, dataset includes the peers.
func (e *env) compares(part, system string) bool {
	peer := system == "seaweedfs" || system == "juicefs" || system == "cephfs"
	return slices.Contains(e.systems, system) || part == "dataset" && peer && !e.chosen
}

// compare measures a part on each host that was asked for. One runs at a time, and has no files from before.
// The jobs change what they measure, so each of their trials is such a run, and the hosts take turns.
func (e *env) compare(ctx context.Context, name, title string, f func(context.Context, string, *running) error) {
	turns := e.hosts()
	if name == "jobs" {
		turns = slices.Repeat(turns, max(e.trials, 1))
	}
	failed := map[string]bool{}
	for _, h := range turns {
		wanted := e.wants(name) && e.compares(name, h.system) && slices.Contains(h.parts, name)
		if !wanted || failed[h.label] || ctx.Err() != nil {
			continue
		}
		e.rep.describe(h.label, h.about)
		syscall.Sync() // what the one before has written is not this one's load
		run := func() error {
			r, err := h.start(ctx)
			if err != nil {
				return err
			}
			defer r.end()
			return f(ctx, title, r)
		}
		var err error
		if h.system == "plain" || h.system == "loopback" {
			err = run()
		} else {
			err = e.onHosts(name, title, run)
		}
		if err != nil && ctx.Err() == nil {
			failed[h.label] = true
			e.rep.fail(title, h.label, "", err)
		}
	}
}

// eggsMount is EggsFS through a mount.
func (e *env) eggsMount(name, label string, flags ...string) func(context.Context) (*running, error) {
	return func(ctx context.Context) (*running, error) {
		c, err := e.cluster(ctx, 3)
		if err != nil {
			return nil, err
		}
		l := c.viaLibrary()
		r, top := &running{end: c.close, library: &l}, ""
		if e.inHome {
			if err := c.makeHome(ctx); err != nil {
				c.close()
				return nil, err
			}
			top = home
			r.moveHome = func(name string) error {
				_, err := c.Eggs(ctx, "mv", "/"+name, home+"/"+name)
				return err
			}
		}
		r.mount = func() (system, func(), error) {
			s, unmount, err := c.viaMount(name, label, flags...)
			s.dir += top
			return s, unmount, err
		}
		return r, nil
	}
}

// eggsLibrary is EggsFS through the client library.
func (e *env) eggsLibrary(ctx context.Context) (*running, error) {
	c, err := e.cluster(ctx, 3)
	if err != nil {
		return nil, err
	}
	return unmounted(c.viaLibrary(), c.close), nil
}

// plain is a directory on the disk itself.
func (e *env) plain(context.Context) (*running, error) {
	dir, err := os.MkdirTemp(e.dir, "plain")
	if err != nil {
		return nil, err
	}
	s := system{name: "plain", label: "plain folder:", dir: dir, pids: func() []int { return nil }}
	return unmounted(s, func() { os.RemoveAll(dir) }), nil
}

// unmounted is a host that needs no mount.
func unmounted(s system, end func()) *running {
	return &running{mount: func() (system, func(), error) { return s, func() {}, nil }, end: end}
}
