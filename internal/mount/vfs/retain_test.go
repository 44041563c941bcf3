package vfs

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

const shortRetention = 10 * time.Minute

var input = strings.Repeat("an input ", 20_000)

// runRetaining runs a test with write-once and with changeable files, whose old versions stay for keep.
func runRetaining(t *testing.T, keep time.Duration, test func(*testFS)) {
	for name, changeable := range map[string]bool{"write-once": false, "changeable": true} {
		p := memcluster.Policy(keep, 0)
		p.Files = &wire.FilesPolicy{Changeable: changeable}
		t.Run(name, func(t *testing.T) {
			runOnNodes(t, memcluster.Config{Nodes: 1, Disks: 6}, client.Options{}, p, test)
		})
	}
}

// collectAfter skips time, and destroys what is due then.
func (m *testFS) collectAfter(d time.Duration) {
	m.t.Helper()
	time.Sleep(time.Second) // for requests in the background
	m.world.Advance(d)
	for range 3 { // a link, its version, and the holder of its spans
		_, err := gc.NewCollector(gc.Config{Client: m.other}).CollectAll(m.t.Context())
		m.ok(err)
	}
}

// readAll asks for the size and reads, as the kernel does.
func (m *testFS) readAll(h *Handle) (string, error) {
	a, err := h.GetAttr(m.ctx)
	if err != nil {
		return "", err
	}
	p := make([]byte, a.Size)
	n, view, err := h.Read(p, 0)
	if view != nil {
		defer view.Release()
		return string(slices.Concat(view.Slices...)), err
	}
	return string(p[:n]), err
}

func (m *testFS) stillReads(h *Handle, want string) {
	m.t.Helper()
	if got, err := m.readAll(h); err != nil || got != want {
		m.t.Fatalf("the open file has %d bytes, %v; want its %d", len(got), err, len(want))
	}
}

func (m *testFS) noBlocksLeft() {
	m.t.Helper()
	if n := m.world.Blocks(); n != 0 {
		m.t.Fatalf("%d blocks are left", n)
	}
}

// retainCounter counts the calls of Retain, and fails them while refuse is set.
type retainCounter struct {
	Backend
	calls  atomic.Int32
	refuse atomic.Bool
}

func (r *retainCounter) Retain(ctx context.Context, id eggs.InodeID) (client.Writer, error) {
	r.calls.Add(1)
	if r.refuse.Load() {
		return nil, eggs.NoSpace
	}
	return r.Backend.Retain(ctx, id)
}

// polling returns another mount, which polls in the background, its calls of Retain, and its warnings.
func (m *testFS) polling(b Backend) (*testFS, *retainCounter, *bytes.Buffer) {
	config, counter, log := m.config, &retainCounter{Backend: b}, &bytes.Buffer{}
	config.Backend, config.PollInterval = counter, 0
	config.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	p := &testFS{FS: New(config), t: m.t, testCluster: m.testCluster}
	m.t.Cleanup(p.Close)
	return p, counter, log
}

// nameLosses are the ways in which the file d/f loses its last name. other is another mount, and a poll follows each.
var nameLosses = map[string]func(m, other *testFS, d eggs.InodeID){
	"deleted here":      func(m, _ *testFS, d eggs.InodeID) { m.ok(m.Unlink(Caller{}, d, "f")) },
	"deleted elsewhere": func(m, other *testFS, d eggs.InodeID) { m.ok(other.Unlink(Caller{}, d, "f")) },
	"replaced here": func(m, _ *testFS, d eggs.InodeID) {
		m.putElsewhere("new", "x")
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "new", d, "f", 0))
	},
	"replaced elsewhere": func(m, other *testFS, d eggs.InodeID) {
		m.putElsewhere("new", "x")
		m.ok(other.Rename(m.ctx, Caller{}, eggs.Root, "new", d, "f", 0))
	},
	"overwritten elsewhere": func(m, other *testFS, d eggs.InodeID) {
		h := other.openIn(d, "f", unix.O_WRONLY|unix.O_TRUNC)
		defer h.Release()
		other.append(h, "x")
		m.ok(h.Flush(Caller{}, 0))
	},
	"removed with its directory": func(m, other *testFS, d eggs.InodeID) {
		m.ok(other.Unlink(Caller{}, d, "f"))
		m.ok(other.Rmdir(m.ctx, Caller{}, eggs.Root, "d"))
	},
	"renamed, and deleted later": func(m, other *testFS, d eggs.InodeID) {
		m.ok(other.Rename(m.ctx, Caller{}, d, "f", eggs.Root, "g", 0))
		m.Poll()
		m.ok(other.Unlink(Caller{}, eggs.Root, "g"))
	},
	"linked, and both names deleted": func(m, other *testFS, d eggs.InodeID) {
		e, err := other.Lookup(m.ctx, Caller{}, d, "f")
		m.ok(err)
		_, err = other.Link(Caller{}, e.ID, eggs.Root, "g")
		m.ok(err)
		m.ok(other.Unlink(Caller{}, d, "f"))
		m.Poll()
		m.ok(other.Unlink(Caller{}, eggs.Root, "g"))
	},
}

func (m *testFS) openIn(dir eggs.InodeID, name string, flags uint32) *Handle {
	m.t.Helper()
	for try := 0; ; try++ {
		e, err := m.Lookup(m.ctx, Caller{}, dir, name)
		m.ok(err)
		h, err := m.Open(m.ctx, Caller{}, e.ID, flags)
		if eggs.KindOf(err) != eggs.Stale || try > 0 {
			m.ok(err)
			return h
		}
	}
}

// TestOpenFileOutlivesItsName: a version stays readable until its last handle is released, and is collected then. Only
// a changeable file that another version had replaced was retained, so a budget made jobs fail with ENOENT or SIGBUS.
func TestOpenFileOutlivesItsName(t *testing.T) {
	needs.Time(t)
	for how, lose := range nameLosses {
		t.Run(how, func(t *testing.T) {
			runRetaining(t, shortRetention, func(m *testFS) {
				d := memcluster.Mkdir(m.t, m.other, eggs.Root, "d")
				m.putElsewhere("f", input)
				m.ok(m.other.Rename(m.ctx, eggs.Root, "f", d, "f", false))
				first, mapped := m.openIn(d, "f", unix.O_RDONLY), m.openIn(d, "f", unix.O_RDONLY)
				m.ok(mapped.Flush(Caller{}, 0)) // the descriptor is closed, and the mapping has the handle
				lose(m, m.mount(m.t, m.config), d)
				m.Poll()
				first.Release()
				m.collectAfter(time.Hour)
				m.stillReads(mapped, input)
				mapped.Release()
				m.collectAfter(time.Hour)
				m.noBlocksLeft()
			})
		})
	}
}

// TestRetainedKindsOfFiles: the collector leaves no record of a file without spans of its own, so the mount has to keep
// its attributes, too. A write-once file that is open for writing has no reader.
func TestRetainedKindsOfFiles(t *testing.T) {
	needs.Time(t)
	runRetaining(t, shortRetention, func(m *testFS) {
		large := strings.Repeat(input, 8)
		contents := map[string]string{"empty": "", "inline": "x", "source": large, "writable": input, "linked": input}
		for name, content := range contents {
			m.putElsewhere(name, content)
		}
		source, err := m.other.Walk(m.ctx, "/source")
		m.ok(err)
		w, err := m.other.CreateCopy(m.ctx, &source, eggs.Root, "copy", client.CreateOptions{})
		m.ok(err)
		_, err = w.Close(m.ctx)
		m.ok(err)
		contents["copy"] = large
		e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "linked")
		m.ok(err)
		_, err = m.Link(Caller{}, e.ID, eggs.Root, "link")
		m.ok(err)
		contents["link"] = input
		handles := map[string]*Handle{"writable": m.openIn(eggs.Root, "writable", unix.O_RDWR)}
		for name := range contents {
			if handles[name] == nil {
				handles[name] = m.open(name, unix.O_RDONLY)
			}
			m.ok(m.other.Unlink(m.ctx, eggs.Root, name, 0))
		}
		m.Poll()
		m.Poll() // the first one has found the base of the writable file
		m.collectAfter(time.Hour)
		for name, h := range handles {
			m.t.Log(name)
			m.stillReads(h, contents[name])
			h.Release()
		}
		m.collectAfter(time.Hour)
		m.noBlocksLeft()
	})
}

// TestRetainInBackground: a mount retains a version in time by itself and once for all its readers, keeps it for longer
// than an idle unfinished file lasts, and loses it when it is gone.
func TestRetainInBackground(t *testing.T) {
	needs.Time(t)
	runRetaining(t, shortRetention, func(m *testFS) {
		c := m.world.ClientWith(m.options)
		p, counter, _ := m.polling(c)
		m.putElsewhere("f", input)
		h := p.open("f", unix.O_RDONLY)
		p.open("f", unix.O_RDONLY)
		m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
		time.Sleep(retainInterval + 2*pollInterval)
		m.collectAfter(shortRetention)
		time.Sleep(3 * time.Hour)
		m.collectAfter(0)
		p.stillReads(h, input)
		if n := counter.calls.Load(); n != 1 {
			m.t.Errorf("the version was retained %d times", n)
		}
		p.Close()
		m.ok(c.Close())
		m.collectAfter(time.Duration(client.UnfinishedLife))
		m.noBlocksLeft()
	})
}

// TestShutdownEndsRetaining: the blocks of a retained version do not outlast a mount that ends in order, whether its
// program has just closed the file or still has it open.
func TestShutdownEndsRetaining(t *testing.T) {
	needs.Time(t)
	runRetaining(t, shortRetention, func(m *testFS) {
		var h *Handle
		for _, name := range []string{"open", "closed"} {
			m.putElsewhere(name, input)
			h = m.open(name, unix.O_RDONLY)
			m.ok(m.other.Unlink(m.ctx, eggs.Root, name, 0))
		}
		m.Poll()
		m.collectAfter(shortRetention)
		m.stillReads(h, input)
		h.Release()
		m.ok(m.Shutdown(func() <-chan struct{} { return inBackground(func() {}) }))
		m.ok(m.backend.Close())
		m.collectAfter(time.Minute)
		m.noBlocksLeft()
	})
}

// TestRetainAfterOutage: what a mount retains expires while it is cut off for hours. It then reads the old version, if
// the policy has kept that, and retains it again.
func TestRetainAfterOutage(t *testing.T) {
	needs.Time(t)
	runRetaining(t, 24*time.Hour, func(m *testFS) {
		m.putElsewhere("f", input)
		h := m.open("f", unix.O_RDONLY)
		m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
		m.Poll()
		m.partition(true)
		m.collectAfter(3 * time.Hour)
		m.partition(false)
		m.stillReads(h, input)
		time.Sleep(21 * time.Minute) // until the next keep-alive
		m.Poll()
		m.ok(m.other.SetPolicy(m.ctx, eggs.Root, memcluster.Policy(0, 0), 0))
		m.collectAfter(shortRetention)
		if versions, err := m.other.Versions(m.ctx, eggs.Root, "f"); len(versions) > 0 {
			m.t.Fatalf("the version was not collected: %v, %v", versions, err)
		}
		m.stillReads(h, input)
		if !m.FS.versions.retained(h.Published()).isAlive() {
			m.t.Error("the version was not retained again")
		}
	})
}

// TestNamedInputsCostNoChanges: open files that have names cause no change, and no query for each. That includes those
// that this mount or another has renamed or linked.
func TestNamedInputsCostNoChanges(t *testing.T) {
	needs.Time(t)
	runRetaining(t, shortRetention, func(m *testFS) {
		const inputs, minutes = 1000, 3
		p, counter, _ := m.polling(m.backend)
		sub := memcluster.Mkdir(m.t, m.other, eggs.Root, "sub")
		for i := range inputs {
			m.putElsewhere(fmt.Sprint(i), "x")
		}
		for i := range inputs {
			p.open(fmt.Sprint(i), unix.O_RDONLY)
		}
		m.ok(p.Rename(m.ctx, Caller{}, eggs.Root, "0", sub, "here", 0))
		m.ok(m.other.Rename(m.ctx, eggs.Root, "1", eggs.Root, "renamed", false))
		m.ok(m.other.Rename(m.ctx, eggs.Root, "2", sub, "moved", false))
		_, err := m.other.Link(m.ctx, eggs.Root, "3", sub, "linked")
		m.ok(err)
		m.ok(m.other.Unlink(m.ctx, eggs.Root, "3", 0))
		time.Sleep(2 * retainInterval)
		var searches atomic.Int32
		m.hook.Set(func(c memcluster.Call) error {
			if c.Op == "Locate" || c.Op == "ReadDir" {
				searches.Add(1)
			}
			return nil
		})
		changes, queries := m.world.Count(wire.MethodShard), m.world.Count(wire.MethodShardQuery)
		time.Sleep(minutes * retainInterval)
		changes, queries = m.world.Count(wire.MethodShard)-changes, m.world.Count(wire.MethodShardQuery)-queries
		m.t.Logf("%d changes and %d queries in %d minutes", changes, queries, minutes)
		atMost(m, "retained versions", int(counter.calls.Load()), 0)
		atMost(m, "changes", changes, 0)
		atMost(m, "repeated searches", int(searches.Load()), 0)
		atMost(m, "queries", queries, inputs/4)
	})
}

// TestRetainFails: a mount tries once a minute for each version and warns once a minute for all, until it succeeds or
// the version is gone. With a reader key it does neither. It tried and warned at each poll of a replaced file.
func TestRetainFails(t *testing.T) {
	runRetaining(t, shortRetention, func(m *testFS) {
		key, err := m.world.Key.IssueIn(0, auth.Reader, "reader")
		m.ok(err)
		dial, err := rpc.Dialer(m.options.Network, m.world.Key, 0)
		m.ok(err)
		c, err := client.New(client.Options{Router: m.world, Key: key, Dial: dial, Network: m.options.Network})
		m.ok(err)
		defer c.Close()
		reader, readerCalls, readerLog := m.polling(c)
		refused, calls, log := m.polling(m.backend)
		calls.refuse.Store(true)
		const files, minutes = 5, 3
		var h *Handle
		for i := range files {
			m.putElsewhere(fmt.Sprint(i), input)
			reader.open(fmt.Sprint(i), unix.O_RDONLY)
			h = refused.open(fmt.Sprint(i), unix.O_RDONLY)
			m.putElsewhere(fmt.Sprint(i), "x")
		}
		time.Sleep(minutes * retainInterval)
		atMost(m, "attempts", int(calls.calls.Load()), files*(minutes+1))
		calls.refuse.Store(false)
		time.Sleep(retainInterval + 2*pollInterval)
		m.collectAfter(time.Hour)
		refused.stillReads(h, input)
		if n := strings.Count(log.String(), "may be lost"); n == 0 || n > minutes+1 {
			m.t.Errorf("%d warnings in %d minutes:\n%s", n, minutes, log)
		}
		atMost(m, "attempts with a reader key", int(readerCalls.calls.Load()), 0)
		atMost(m, "bytes of the log with a reader key", readerLog.Len(), 0)
	})
}

// TestCollectedBeforeCheck: a version that is gone before the mount's check fails to read, and is not checked again.
func TestCollectedBeforeCheck(t *testing.T) {
	runRetaining(t, 0, func(m *testFS) {
		m.putElsewhere("f", input)
		h := m.open("f", unix.O_RDONLY)
		m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
		m.collectAfter(time.Hour)
		m.Poll()
		atMost(m, "further checks", len(m.versionTasks(0)), 0)
		if got, err := m.readAll(h); err == nil {
			m.t.Errorf("the collected file has %d bytes", len(got))
		}
	})
}

// TestSnapshotReaderRetainsNothing: a file that was opened in .snapshot goes with its version, and its reads then fail.
func TestSnapshotReaderRetainsNothing(t *testing.T) {
	runRetaining(t, shortRetention, func(m *testFS) {
		id := memcluster.Put(m.t, m.other, eggs.Root, "f", len(input))
		m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
		h, err := m.OpenSnapshot(Caller{}, id, id, unix.O_RDONLY)
		m.ok(err)
		m.Poll()
		m.collectAfter(time.Hour)
		m.noBlocksLeft()
		_, _, err = h.Read(make([]byte, 1), 0)
		m.fails("read", err, eggs.NotExist)
	})
}

// TestViewRetainsNothing: the mount of a past time checked its open files at each poll, although it can retain none.
func TestViewRetainsNothing(t *testing.T) {
	runRetaining(t, shortRetention, func(m *testFS) {
		m.putElsewhere("f", input)
		time.Sleep(time.Minute)
		p, _, _ := m.polling(ReadOnly(m.other.At(eggs.TimeOf(time.Now().Add(-time.Second))).(View)))
		p.stillReads(p.open("f", unix.O_RDONLY), input)
		atMost(m, "checks", len(p.versionTasks(0)), 0)
	})
}

// TestRetainedIsInvisible: a retained version is no unfinished file, and counts against no quota or budget.
func TestRetainedIsInvisible(t *testing.T) {
	runRetaining(t, shortRetention, func(m *testFS) {
		m.putElsewhere("f", input)
		h := m.open("f", unix.O_RDONLY)
		m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
		m.Poll()
		atMost(m, "old bytes beside the version", m.retainedBytes(), len(input))
		m.collectAfter(time.Hour)
		m.stillReads(h, input)
		atMost(m, "old bytes", m.retainedBytes(), 0)
		m.has("f", "")
		m.ok(m.other.Unfinished(m.ctx, 0, func(u client.UnfinishedFile) error { return fmt.Errorf("listed: %+v", u) }))
		memcluster.Check(m.t, m.other)
	})
}
