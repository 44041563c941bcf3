package vfs

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/mount/closing"
	"eggsfs/wire"
)

// TestLossesAreTold: only the mount's log named a file that was lost or not published.
func TestLossesAreTold(t *testing.T) {
	ann := Caller{PID: 1, UID: 7}
	begin := func(m *testFS, dir eggs.InodeID, size int) *Handle {
		_, h, err := m.Create(m.ctx, ann, dir, "f", unix.O_WRONLY, 0o666)
		m.ok(err)
		m.ok(h.Write(ann, []byte(strings.Repeat("x", size)), 0, h.flags, false))
		return h
	}
	kill := func(h *Handle) {
		h.file.io.Lock()
		h.file.on(closing.Crash)
		h.file.io.Unlock()
		h.Release()
	}
	outage := func(m *testFS, dir eggs.InodeID, lasts bool) {
		h := begin(m, dir, 10)
		m.partition(true)
		if h.Flush(ann, 0) == nil {
			m.t.Fatal("a close has succeeded in an outage")
		}
		m.partition(lasts)
		h.Release()
	}
	for _, c := range []struct {
		name   string
		behind bool
		lose   func(m *testFS, dir eggs.InodeID)
		fate   backlog.Fate // "": no loss
	}{
		{"a closed file is no loss", false, func(m *testFS, dir eggs.InodeID) { m.closeFile(begin(m, dir, 10)) }, ""},
		{"nor is one that its writer has removed", false, func(m *testFS, dir eggs.InodeID) {
			h := begin(m, dir, 10)
			m.ok(m.Unlink(ann, dir, "f"))
			m.closeFile(h)
		}, ""},
		{"the writer is killed", false, func(m *testFS, dir eggs.InodeID) {
			kill(begin(m, dir, 10))
		}, backlog.Kept},
		{"the same after a move between shards", false, func(m *testFS, dir eggs.InodeID) {
			h := begin(m, eggs.Root, 100_000)
			m.saveAsReader(h)
			m.ok(m.Rename(m.ctx, ann, eggs.Root, "f", dir, "f", 0))
			kill(h)
		}, backlog.Kept},
		{"a close times out", false, func(m *testFS, dir eggs.InodeID) { outage(m, dir, false) }, backlog.Kept},
		{"the outage lasts", false, func(m *testFS, dir eggs.InodeID) { outage(m, dir, true) }, backlog.Unsaved},
		{"the disks refuse a closed file", true, func(m *testFS, dir eggs.InodeID) {
			for _, d := range m.world.Disks() {
				d.Fail(eggs.E("test", eggs.NoSpace, ""))
			}
			m.closeFile(begin(m, dir, 20_000))
		}, backlog.Gone},
		{"another machine takes the name of a closed file", true, func(m *testFS, dir eggs.InodeID) {
			h := begin(m, dir, 10)
			m.ok(h.Flush(ann, 0))
			m.partition(true)
			h.Release()
			w, err := m.other.Create(m.ctx, dir, "f", client.CreateOptions{})
			m.ok(err)
			_, err = w.Close(m.ctx)
			m.ok(err)
			m.partition(false)
		}, backlog.Kept},
	} {
		t.Run(c.name, func(t *testing.T) {
			runInCluster(t, client.Options{WriteBehind: c.behind}, &wire.Policies{}, func(first *testFS) {
				var mu sync.Mutex
				var last Loss
				config, reports := first.config, 0
				config.Lost = func(l Loss) {
					mu.Lock()
					defer mu.Unlock()
					last = l
					if !l.Revises {
						reports++
					}
				}
				m := first.mount(first.t, config)
				dir := m.mkdir(eggs.Root, "d")
				c.lose(m, dir)
				time.Sleep(time.Minute)
				mu.Lock()
				defer mu.Unlock()
				if c.fate == "" && reports == 0 {
					return
				}
				isHers := last.Path == "/d/f" && slices.Equal(last.Users, []uint32{ann.UID})
				if reports != 1 || !isHers || last.Fate != c.fate || last.Behind != c.behind {
					m.t.Fatalf("%d losses; the last is %+v, want the fate %q", reports, last, c.fate)
				}
				versions, err := m.other.Versions(m.ctx, dir, "f")
				isNamed := func(v client.Version) bool { return v.Unfinished() && v.From == last.Version }
				if slices.ContainsFunc(versions, isNamed) != (c.fate == backlog.Kept) {
					m.t.Errorf("the loss is %+v, and the versions are %+v, %v", last, versions, err)
				}
			})
		})
	}
}
