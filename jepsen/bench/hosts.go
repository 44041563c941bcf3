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
	all := []string{"mount", "shared", "list", "jobs", "listing", "walks", "dataset", "large", "writers"}
	few := []string{"mount", "jobs", "large"}
	return []host{
		{"library", "library", "", []string{"list", "large"}, e.eggsLibrary},
		{"mount", "mount", "", all, e.eggsMount("mount", "mount:")},
		{
			"behind", "mount, write-behind", "timed until everything is durable",
			[]string{"mount", "jobs", "dataset"},
			e.eggsMount("behind", "mount, write-behind:", "--write-behind"),
		},
		{
			"direct", "mount, direct_io", "",
			[]string{"large"},
			e.eggsMount("direct", "mount, direct_io:", "--direct-io"),
		},
		{
			"notls", "mount, no TLS", "--block-tls off, as the other systems have it",
			[]string{"large"},
			e.eggsMountOn(noTLS, "notls", "mount, no TLS:"),
		},
		{
			"directnotls", "mount, direct_io, no TLS", "",
			[]string{"large"},
			e.eggsMountOn(noTLS, "directnotls", "mount, direct_io, no TLS:", "--direct-io"),
		},
		{
			"stale", "mount, file timeout", "--file-timeout 1s: attributes may be as stale as JuiceFS's by default",
			[]string{"listing"},
			e.eggsMount("stale", "mount, file timeout:", "--file-timeout", "1s"),
		},
		{"loopback", "loopback", "", few, e.loopback("loopback", "loopback:", time.Second)},
		{
			"loopback", "loopback, time-outs 0", "the kernel asks it about each name, as it asks a mount of EggsFS",
			[]string{"list", "jobs"},
			e.loopback("loopback0", "loopback, time-outs 0:", 0),
		},
		{"plain", "plain folder", "large files are synced", few, e.plain},
		{"seaweedfs", "SeaweedFS", "two copies, nothing synced", all, e.seaweed},
		{
			"juicefs", "JuiceFS", "one copy in MinIO, Redis synced each second and with its client cache, no TLS", all,
			e.juice("juicefs", "JuiceFS:", "http"),
		},
		{
			"juicetls", "JuiceFS, TLS", "with TLS to MinIO",
			[]string{"large"},
			e.juice("juicetls", "JuiceFS, TLS:", "https"),
		},
		{
			"writeback", "JuiceFS, writeback", "timed until everything is uploaded",
			[]string{"jobs", "dataset"},
			e.juice("writeback", "JuiceFS, writeback:", "http", "--writeback"),
		},
		{"cephfs", "CephFS", "three synced replicas, ceph-fuse", all, e.ceph},
	}
}

var (
	peerSystems = []string{"seaweedfs", "juicefs", "writeback", "cephfs"}

	// noTLS are the flags of nodes and mounts that send blocks in the clear.
	noTLS = []string{"--block-tls", "off"}

	// baselineSystems are also measured with the baseline.
	baselineSystems = []string{"library", "mount", "behind"}
)

// compares reports whether a part is measured on a system. Unless systems were chosen, dataset includes the peers.
func (e *env) compares(part, system string) bool {
	byDefault := part == "dataset" && slices.Contains(peerSystems, system) && !e.chosen
	return byDefault || slices.Contains(e.systems, system)
}

// compare measures a part on each host that was asked for. f is one trial. Each has new servers without any files.
func (e *env) compare(ctx context.Context, name, title string, f func(context.Context, string, *running) error) {
	var turns []turn
	for _, h := range e.hosts() {
		if !e.wants(name) || !e.compares(name, h.system) || !slices.Contains(h.parts, name) {
			continue
		}
		e.rep.describe(h.label, h.about)
		trial := func() error {
			syscall.Sync() // what the turn before has written is not this one's load
			r, err := h.start(ctx)
			if err != nil {
				return err
			}
			defer r.end()
			return f(ctx, title, r)
		}
		onHosts := func() error { return e.onHosts(name, title, trial) }
		switch {
		case h.system == "plain" || h.system == "loopback":
			turns = append(turns, turn{label: h.label, build: e.build, run: trial})
		case slices.Contains(baselineSystems, h.system):
			turns = append(turns, e.withBaseline(h.label, onHosts)...)
		default:
			turns = append(turns, turn{label: h.label, build: e.build, run: onHosts})
		}
	}
	e.takeTurns(ctx, title, e.trials, turns)
}

// renewable is a mount that is replaced for cold reads, so that they profit from no cache or lease of the writer.
type renewable struct {
	system
	r       *running
	unmount func()
	peakMiB float64 // the most memory of any of its processes that have ended
}

// renewable mounts r.
func (r *running) renewable() (*renewable, error) {
	s, unmount, err := r.mount()
	return &renewable{system: s, r: r, unmount: unmount}, err
}

// renew replaces the mount by a new one, which has another path.
func (m *renewable) renew() error {
	if err := m.sync(); err != nil {
		return err
	}
	m.close()
	s, unmount, err := m.r.mount()
	if err == nil {
		m.system, m.unmount = s, unmount
	}
	return err
}

// close unmounts. It may be called again.
func (m *renewable) close() {
	m.peakMiB = m.peak()
	m.unmount()
	m.unmount, m.daemon = func() {}, 0
}

// peak is the most memory that one of the mounts has had, in MiB.
func (m *renewable) peak() float64 { return max(m.peakMiB, memory([]int{m.daemon}, "VmHWM")) }

// eggsMount is EggsFS through a mount.
func (e *env) eggsMount(name, label string, flags ...string) func(context.Context) (*running, error) {
	return e.eggsMountOn(nil, name, label, flags...)
}

// eggsMountOn is eggsMount with flags that both the nodes and the mounts get.
func (e *env) eggsMountOn(both []string, name, label string, flags ...string) func(context.Context) (*running, error) {
	return func(ctx context.Context) (*running, error) {
		c, err := e.cluster(ctx, 3, both...)
		if err != nil {
			return nil, err
		}
		l := c.viaLibrary()
		r, top := &running{end: c.close, library: &l}, ""
		if e.inHome {
			if err := e.makeHome(ctx, c); err != nil {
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
			s, unmount, err := c.viaMount(name, label, slices.Concat([]string{"--spill-dir", c.dir}, both, flags)...)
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
	s.args = []string{"--fsync"} // so that large files are as durable as in EggsFS
	return unmounted(s, func() { os.RemoveAll(dir) }), nil
}

// unmounted is a host that needs no mount.
func unmounted(s system, end func()) *running {
	return &running{mount: func() (system, func(), error) { return s, func() {}, nil }, end: end}
}
