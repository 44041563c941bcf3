package vfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// The kinds of wait during which a mount is evicted.
const (
	lateRequest = "request" // a message arrives after the eviction
	lateAnswer  = "answer"  // it arrives before, and its answer afterwards
	slowCall    = "call"    // a call of its client takes a minute, in which heartbeats report the eviction
)

const victimHost = "10.0.9.9"

// eviction is one run of a case. It is the victim's network.
type eviction struct {
	wire.Network
	victim, rival *testFS
	kind          string
	at            int64        // the number of the wait
	left          atomic.Int64 // waits until then
	meanwhile     func()
	running       sync.WaitGroup
	happened      atomic.Bool
}

type watchedConn struct {
	net.Conn
	e *eviction
}

func (e *eviction) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := e.Network.Dial(ctx, addr)
	return watchedConn{c, e}, err
}

func (c watchedConn) Write(p []byte) (int, error) {
	if e := c.e; e.kind != slowCall && e.left.Add(-1) == 0 {
		e.rival.net.Set(victimHost, clusterHost, memnet.Path{Cut: e.kind == lateRequest})
		e.rival.net.Set(clusterHost, victimHost, memnet.Path{Cut: true})
		e.running.Go(func() {
			defer e.rival.net.Heal()
			time.Sleep(100 * time.Millisecond)
			e.strike()
		})
	}
	return c.Conn.Write(p)
}

func (e *eviction) strike() {
	e.happened.Store(true)
	e.evict()
	e.meanwhile()
}

func (e *eviction) evict() {
	m := e.rival
	f, _ := m.other.Lookup(m.ctx, eggs.Root, "f") // not each case has it
	for _, dir := range []eggs.InodeID{eggs.Root, cmp.Or(f.Anchor, eggs.Root)} {
		_, err := peers.Evict(m.ctx, m.other, e.victim.backend.ID(), dir)
		m.ok(err)
	}
}

// during runs the victim's calls. At the run's wait it evicts the victim, and calls meanwhile. It reports whether the
// calls had so many waits.
func (e *eviction) during(calls, meanwhile func()) bool {
	e.meanwhile = meanwhile
	e.left.Store(e.at)
	e.victim.hook.Set(func(memcluster.Call) error {
		if e.kind == slowCall && e.left.Add(-1) == 0 {
			e.strike()
			time.Sleep(time.Minute)
		}
		return nil
	})
	calls()
	e.left.Store(0)
	e.running.Wait()
	return e.happened.Load()
}

// evictAtEveryWait repeats a case, once for each of the victim's messages and calls.
func evictAtEveryWait(t *testing.T, changeable bool, test func(*eviction)) {
	for _, kind := range []string{lateRequest, lateAnswer, slowCall} {
		for at := int64(1); ; at++ {
			e := &eviction{kind: kind, at: at}
			runTwo(t, changeable, func(a, b *testFS) {
				e.Network, e.rival = a.net.Host(victimHost), b
				own := &testCluster{net: a.net, world: a.world, other: a.other, options: a.options}
				own.options.Network, own.options.Timeout = e, time.Hour
				e.victim = own.mount(a.t, a.config)
				defer e.victim.Close()
				defer func() {
					if a.t.Failed() {
						a.t.Logf("the mount was evicted at its %s %d", kind, at)
					}
				}()
				test(e)
			})
			if !e.happened.Load() {
				if at == 1 {
					t.Fatalf("the case has no %s", kind)
				}
				break
			}
		}
	}
}

// evictionSituations happen to a file with unpublished changes. Each may return a call during which the victim can be
// evicted, too.
var evictionSituations = map[string]func(e *eviction, h *Handle) func() error{
	"alone":          func(*eviction, *Handle) func() error { return nil },
	"evicted before": func(e *eviction, _ *Handle) func() error { e.evict(); return nil },
	"shared": func(e *eviction, h *Handle) func() error {
		if b := e.rival; h.truncates() {
			b.open("f", toCopy)
		} else {
			theirs := b.open("f", unix.O_RDWR)
			b.writeAt(theirs, 4, "b")
			b.ok(theirs.Fsync())
		}
		return nil
	},
	"linked by the library": func(e *eviction, h *Handle) func() error {
		_, err := e.rival.other.Link(e.rival.ctx, eggs.Root, "f", eggs.Root, "g")
		e.rival.ok(err)
		return h.file.updateName
	},
}

// TestEvictionAtEveryWait is the table test of package leasing. Whenever a mount is evicted, it never overwrites what
// another one has synced since. If it reports no error, its own bytes have been published.
func TestEvictionAtEveryWait(t *testing.T) {
	needs.Time(t)
	for _, writer := range []string{"in place", "replacement", "write-once"} {
		for name, situation := range evictionSituations {
			t.Run(fmt.Sprint(writer, "/", name), func(t *testing.T) {
				evictAtEveryWait(t, writer != "write-once", func(e *eviction) { e.overwrite(writer == "in place", situation) })
			})
		}
	}
	t.Run("exclusive rename", func(t *testing.T) { evictAtEveryWait(t, true, (*eviction).renameExclusively) })
	t.Run("chmod", func(t *testing.T) { evictAtEveryWait(t, true, (*eviction).chmod) })
}

func (e *eviction) overwrite(inPlace bool, situation func(*eviction, *Handle) func() error) {
	write := func(m *testFS, content string) *Handle {
		if !inPlace {
			return m.startCopy("f", content)
		}
		h := m.open("f", unix.O_RDWR)
		m.writeAt(h, 0, content)
		return h
	}
	a, b := e.victim, e.rival
	a.put("f", 0, 0, "........")
	h := write(a, "late")
	first, err := situation(e, h), error(nil)
	evicted := e.during(func() {
		if first != nil {
			err = first()
		}
		err = errors.Join(err, tryWrite(h, 4, 1), h.Flush(Caller{}, 0))
	}, func() {
		c := b.second()
		c.closeFile(write(c, "BBBB"))
	})
	h.Release()
	current, all := b.contentsOf("f")
	switch {
	case evicted && !strings.HasPrefix(current, "BBBB"):
		a.t.Errorf("the other mount's bytes are overwritten: %q; the calls returned %v", current, err)
	case !evicted && (err != nil || !strings.HasPrefix(current, "latex")):
		a.t.Errorf("without a conflict the file has %q, and the calls returned %v", current, err)
	case err == nil && !strings.Contains(all, "late"):
		a.t.Errorf("all calls have succeeded, but the published versions are %q", all)
	}
}

// contentsOf returns the content of a file, and that of all its published versions.
func (m *testFS) contentsOf(name string) (current, all string) {
	e, err := m.other.Lookup(m.ctx, eggs.Root, name)
	m.ok(err)
	at := homeOf(e.Attr, dentry{eggs.Root, name})
	versions, err := m.other.Versions(m.ctx, at.dir, at.name)
	m.ok(err)
	for _, v := range versions {
		r, err := m.other.Open(m.ctx, v.Target)
		m.ok(err)
		data, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
		m.ok(errors.Join(err, r.Close()))
		if v.To == 0 {
			current = string(data)
		}
		if !v.Unfinished() {
			all += string(data) + " "
		}
	}
	return current, all
}

// renameExclusively: the close reports a lost name, and so does the rename if the mount knows of its eviction.
func (e *eviction) renameExclusively() {
	a := e.victim
	a.putElsewhere("displaced", "old")
	h := a.startCopy("temp", "late")
	a.ok(a.Rename(a.ctx, Caller{}, eggs.Root, "temp", eggs.Root, "displaced", 0))
	var err error
	if !e.during(func() {
		err = a.Rename(a.ctx, Caller{}, eggs.Root, "displaced", eggs.Root, "lock", unix.RENAME_NOREPLACE)
	},
		func() { a.putElsewhere("lock", "winner") }) {
		a.ok(err)
		return
	}
	if closed := h.Flush(Caller{}, 0); e.kind != slowCall {
		err = cmp.Or(err, closed)
	}
	a.fails("rename", err, eggs.Exist)
	a.published("lock", "winner")
}

// chmod needs no lease, so it succeeds, and follows the new version.
func (e *eviction) chmod() {
	a, b := e.victim, e.rival
	a.putElsewhere("f", "old")
	f, err := a.Lookup(a.ctx, Caller{}, eggs.Root, "f")
	a.ok(err)
	e.during(func() { _, err = a.SetAttr(Caller{}, f.ID, nil, nil, client.SetAttr{Mode: new(uint32(0o600))}) }, func() {
		h := b.open("f", unix.O_RDWR)
		b.writeAt(h, 0, "new")
		b.closeFile(h)
	})
	a.ok(err)
	if now, err := a.other.Lookup(a.ctx, eggs.Root, "f"); err != nil || now.Attr.Mode != 0o600 {
		a.t.Errorf("after the chmod: %+v, %v", now.Attr, err)
	}
}

// TestDelegateAwaitsNoHeartbeat: under a delegation a grant names no version, which must not make a mount doubt it.
func TestDelegateAwaitsNoHeartbeat(t *testing.T) {
	runTwo(t, true, func(a, _ *testFS) {
		a.put("f", 0, 0, "....")
		before := a.world.Count(wire.MethodHeartbeat)
		for range 10 {
			h := a.open("f", unix.O_RDWR)
			a.writeAt(h, 1, "x")
			a.closeFile(h)
		}
		if n := a.world.Count(wire.MethodHeartbeat) - before; n > 0 {
			a.t.Errorf("ten changes took %d heartbeats", n)
		}
	})
}

// TestMoveAwaitsSilentDelegate: a move passed a delegate with unpublished writes, which then covered synced ones.
func TestMoveAwaitsSilentDelegate(t *testing.T) {
	runMounts(t, true, func(b, a *lockMount) {
		dir, err := b.Mkdir(Caller{}, eggs.Root, "dir", 0o755)
		b.ok(err)
		b.put("f", "....")
		time.Sleep(time.Minute)
		h := a.open("f", unix.O_RDWR)
		if a.write(h, "late"); !h.file.lease.State().Delegated {
			a.t.Fatal("the writer has no delegation")
		}
		a.cut(true)
		b.ok(b.Rename(b.ctx, Caller{}, eggs.Root, "f", dir.ID, "f", 0))
		e, err := b.Lookup(b.ctx, Caller{}, dir.ID, "f")
		b.ok(err)
		theirs, err := b.Open(b.ctx, Caller{}, e.ID, unix.O_RDWR)
		b.ok(err)
		b.write(theirs, "BBBB")
		b.ok(theirs.Fsync())
		a.cut(false)
		a.fails("close", h.Flush(Caller{}, 0), eggs.Evicted)
		b.reads(theirs, "BBBB")
	})
}
