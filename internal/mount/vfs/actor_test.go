package vfs

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// runWithActors runs a test with and without write-behind. Each thread has a program of its own.
func runWithActors(t *testing.T, test func(*testFS)) {
	for _, behind := range []bool{false, true} {
		t.Run(fmt.Sprint("write-behind=", behind), func(t *testing.T) {
			o := client.Options{WriteBehind: behind}
			runOnNodes(t, memcluster.Config{Nodes: 2}, o, filesTag(false), func(m *testFS) {
				m.config.Actor = func(thread, uid uint32) actor.Actor {
					return actor.Actor{UID: uid, HasUID: true, Program: fmt.Sprint("p", thread)}
				}
				test(m)
			})
		})
	}
}

func numberedUser(n uint32) Caller { return Caller{PID: n, UID: n} }

// endedBy checks which numbered users have ended the versions of a name.
func (m *testFS) endedBy(dir eggs.InodeID, name string, users ...uint32) {
	m.t.Helper()
	m.ok(m.Sync())
	versions, err := m.other.Versions(m.ctx, dir, name)
	m.ok(err)
	got, want := "", ""
	for _, v := range versions {
		if v.To != 0 {
			got += fmt.Sprintf(" %d:%s", v.Actor.GetUid(), v.Actor.GetProgram())
		}
	}
	for _, n := range users {
		want += fmt.Sprintf(" %d:p%d", n, n)
	}
	if got != want {
		m.t.Errorf("%s was ended by%s, want%s", name, got, want)
	}
}

func (m *testFS) overwriteAs(c Caller, name string) {
	m.t.Helper()
	open := func() (*Handle, error) {
		return m.Open(m.ctx, c, m.lookupInRoot(c, name).ID, unix.O_WRONLY|unix.O_TRUNC)
	}
	h, err := open()
	if eggs.KindOf(err) == eggs.Stale {
		h, err = open()
	}
	m.ok(err)
	m.ok(h.Write(c, []byte("new"), 0, unix.O_WRONLY, false))
	m.closeFile(h)
}

// TestActorsOfCalls: each system call that ends a name records its own caller.
func TestActorsOfCalls(t *testing.T) {
	runWithActors(t, func(m *testFS) {
		root, sub := eggs.Root, m.mkdir(eggs.Root, "sub")
		for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
			memcluster.Put(m.t, m.backend, root, name, 3)
		}
		memcluster.Put(m.t, m.backend, sub, "c", 3)
		m.mkdir(root, "dir")
		m.mkdir(sub, "dir")
		m.ok(m.Rename(m.ctx, numberedUser(1), root, "a", root, "b", 0))
		m.overwriteAs(numberedUser(6), "f")
		m.ok(m.Rename(m.ctx, numberedUser(2), root, "c", sub, "c", 0))
		m.ok(m.Rename(m.ctx, numberedUser(3), root, "d", root, "e", unix.RENAME_EXCHANGE))
		m.ok(m.Rename(m.ctx, numberedUser(4), root, "dir", sub, "dir", 0))
		m.ok(m.Rmdir(m.ctx, numberedUser(5), sub, "dir"))

		open := m.open("tmp", unix.O_WRONLY|unix.O_CREAT)
		m.writeAt(open, 0, "x")
		m.ok(m.Rename(m.ctx, numberedUser(7), root, "tmp", root, "g", 0))
		m.closeFile(open)

		_, err := m.Link(Caller{}, m.lookupInRoot(Caller{}, "h").ID, root, "link")
		m.ok(err)
		m.overwriteAs(numberedUser(8), "h")
		m.ok(m.Unlink(numberedUser(9), root, "link"))

		for name, user := range map[string]uint32{"a": 1, "b": 1, "c": 2, "d": 3, "e": 3, "dir": 4, "f": 6, "g": 7, "h": 8} {
			m.endedBy(root, name, user)
		}
		m.endedBy(sub, "c", 2)
		m.endedBy(sub, "dir", 4, 5)
		m.endedBy(root, "link", 8, 9)
	})
}

// TestActorsInFailover: write-behind joins the deletions of two users, and repeats the request at a new leader.
func TestActorsInFailover(t *testing.T) {
	runWithActors(t, func(m *testFS) {
		const files = 8
		for i := range files {
			memcluster.Put(m.t, m.backend, eggs.Root, fmt.Sprint(i), 3)
		}
		m.ok(m.Sync())
		before := m.world.Count(wire.MethodShard)
		for i := range uint32(files) {
			m.ok(m.Unlink(numberedUser(1+i%2), eggs.Root, fmt.Sprint(i)))
		}
		if m.options.WriteBehind && m.world.Count(wire.MethodShard) != before {
			m.t.Fatal("the deletions were not deferred")
		}
		group := eggs.Root.Shard().Group()
		m.world.Elect(group, 1-m.world.Leader(group))
		m.world.Publish()
		m.world.Lose(wire.MethodShard, 1)
		time.Sleep(time.Minute)
		for i := range uint32(files) {
			m.endedBy(eggs.Root, fmt.Sprint(i), 1+i%2)
		}
	})
}

// TestNewFileNeedsNoActor: creating a file under a free name does not read /proc for it.
func TestNewFileNeedsNoActor(t *testing.T) {
	for _, changeable := range []bool{false, true} {
		runInCluster(t, client.Options{}, filesTag(changeable), func(m *testFS) {
			m.config.Actor = func(uint32, uint32) actor.Actor {
				m.t.Errorf("changeable=%v: the caller was identified", changeable)
				return actor.Actor{}
			}
			m.put("f", unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC, 0, "x")
			m.has("f", "x")
		})
	}
}
