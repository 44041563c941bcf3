package vfs

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// runShared runs a test with two mounts that both have a file open in a changeable directory, so neither is its delegate.
func runShared(t *testing.T, test func(a, b *testFS)) {
	p := &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}
	runOnNodes(t, memcluster.Config{Nodes: 1, Disks: 6}, client.Options{}, p, func(a *testFS) {
		b := a.second()
		for i := range 4 {
			[]*testFS{a, b}[i%2].open(fmt.Sprint("open", i), unix.O_RDWR)
		}
		time.Sleep(fewRequests)
		test(a, b)
	})
}

// TestRequestsOfSharedCreate counts what a new file costs until its close. Its only queries are the lookup of its name,
// and with O_RDWR one more before its first write.
func TestRequestsOfSharedCreate(t *testing.T) {
	for _, c := range []struct {
		flags            uint32
		commits, queries int
	}{
		{unix.O_RDWR, 2, 2},
		{toCopy, 2, 1},
	} {
		runShared(t, func(a, b *testFS) {
			create := func(m *testFS, name string) {
				_, err := m.Lookup(m.ctx, Caller{}, eggs.Root, name)
				m.fails("lookup", err, eggs.NotExist)
				_, h, err := m.Create(m.ctx, Caller{}, eggs.Root, name, c.flags|unix.O_CREAT, 0o644)
				m.ok(err)
				m.writeAt(h, 0, name)
				m.closeFile(h)
			}
			const warm, counted = 20, 20 // after 16 recalls the directory is not leased
			var commits, queries int
			for i := range warm + counted {
				if i == warm {
					commits, queries = a.world.Count(wire.MethodShard), a.world.Count(wire.MethodShardQuery)
				}
				create([]*testFS{a, b}[i%2], fmt.Sprint("f", i))
			}
			commits, queries = a.world.Count(wire.MethodShard)-commits, a.world.Count(wire.MethodShardQuery)-queries
			if commits/counted != c.commits || queries != c.queries*counted {
				t.Errorf("%+v: %d files took %d commits and %d queries", c, counted, commits, queries)
			}
			a.has("f39", "f39")
		})
	}
}

// TestLinkTakesLease: the lease that comes with the empty version orders writes like any other.
func TestLinkTakesLease(t *testing.T) {
	runShared(t, func(a, b *testFS) {
		x := a.open("f", unix.O_RDWR)
		a.writeAt(x, 0, "....")
		y := b.open("f", unix.O_RDWR)
		b.writeAt(y, 2, "BB")
		b.closeFile(y)
		a.closeFile(x)
		a.has("f", "..BB")
	})
}

// TestLinkYieldsToCreator: an empty version does not take a name from the mount that is writing a file for it.
func TestLinkYieldsToCreator(t *testing.T) {
	runShared(t, func(a, b *testFS) {
		x := a.open("f", unix.O_WRONLY)
		a.writeAt(x, 2, "AA")
		y := b.open("f", unix.O_RDWR)
		b.writeAt(y, 0, "BBB")
		b.closeFile(y)
		a.closeFile(x)
		a.has("f", "BBBA")
	})
}

// TestLateLinkTakesLease: a link arrives after its mount has given up, and has ended the lease. Another mount can still
// write the file.
func TestLateLinkTakesLease(t *testing.T) {
	runShared(t, func(a, b *testFS) {
		w, err := a.client.CreateFile(a.ctx, eggs.Root, "f", client.CreateOptions{Mode: 0o644})
		a.ok(err)
		l := a.writeLeases().NewLease(registration.LeaseTarget{Dir: eggs.Root, Name: "f", File: w.ID()}, nil)
		if !l.AskByLink() {
			t.Fatal("the link would take no lease")
		}
		w.Succeed(client.Succession{First: w.ID(), New: true, Link: &client.VersionLink{Lease: l.Link()}})
		l.EndLink(0, eggs.Indeterminate)
		l.End()
		time.Sleep(time.Second)
		_, err = w.Close(a.ctx)
		a.ok(err)
		b.put("f", 0, 0, "new")
		a.has("f", "new")
	})
}

// TestChangeOfNewOpenFile: the close of a new file does not look it up, yet respects what a client without leases has
// done to it.
func TestChangeOfNewOpenFile(t *testing.T) {
	runShared(t, func(a, _ *testFS) {
		open := func(name string) (*Handle, eggs.InodeID) {
			h := a.open(name, unix.O_RDWR)
			a.writeAt(h, 0, "data")
			e, err := a.other.Lookup(a.ctx, eggs.Root, name)
			a.ok(err)
			return h, e.Target
		}
		h, id := open("removed")
		a.ok(a.other.Unlink(a.ctx, eggs.Root, "removed", id))
		a.closeFile(h)
		a.isAbsent("removed")

		h, _ = open("renamed")
		a.ok(a.other.Rename(a.ctx, eggs.Root, "renamed", eggs.Root, "to", false))
		a.closeFile(h)
		a.isAbsent("renamed")
		a.has("to", "data")

		h, id = open("private")
		_, err := a.other.SetAttr(a.ctx, id, client.SetAttr{Mode: new(uint32(0o600))})
		a.ok(err)
		a.closeFile(h)
		if got := a.storedAttr("private"); got.Mode&0o777 != 0o600 || got.Size != 4 {
			t.Errorf("mode %o and %d bytes, want 600 and 4", got.Mode, got.Size)
		}
	})
}
