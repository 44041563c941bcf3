package vfs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// attrRace is a file f with unpublished changes on one mount, and its node on another.
type attrRace struct {
	*testFS
	h    *Handle
	peer *testFS
	node eggs.InodeID
}

// runAttrRaces runs a test for each way in which a version is linked.
func runAttrRaces(t *testing.T, test func(attrRace)) {
	for _, kind := range []string{"plain", "write-behind", "linked", "moved"} {
		for _, changeable := range []bool{false, true} {
			t.Run(fmt.Sprint(kind, "/changeable=", changeable), func(t *testing.T) {
				runInCluster(t, client.Options{WriteBehind: kind == "write-behind"}, filesTag(changeable), func(m *testFS) {
					if kind == "moved" {
						m.putFromOtherShard("f")
					} else {
						m.putElsewhere("f", "old")
					}
					if kind == "linked" {
						_, err := m.Link(Caller{}, m.lookupInRoot(Caller{}, "f").ID, eggs.Root, "g")
						m.ok(err)
					}
					r := attrRace{testFS: m, peer: m.second()}
					r.node = r.peer.lookupInRoot(Caller{}, "f").ID
					r.h = m.open("f", unix.O_WRONLY)
					m.truncateTo(r.h, 0)
					m.writeAt(r.h, 0, "new")
					test(r)
				})
			})
		}
	}
}

func (m *testFS) putFromOtherShard(name string) {
	dir := eggs.Root
	for i := 0; dir.Shard() == eggs.Root.Shard(); i++ {
		dir = m.mkdir(eggs.Root, fmt.Sprint("d", i))
	}
	w, err := m.other.Create(m.ctx, dir, name, client.CreateOptions{Mode: 0o644})
	m.ok(err)
	_, err = w.Write([]byte("old"))
	m.ok(err)
	_, err = w.Close(m.ctx)
	m.ok(err)
	_, err = m.other.CDC(m.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_RenameFile{RenameFile: &wire.RenameFile{
		FromDir: uint64(dir), From: name, ToDir: uint64(eggs.Root), To: name,
	}}})
	m.ok(err)
}

func (m *testFS) setMode(node eggs.InodeID, mode uint32) error {
	_, err := m.SetAttr(Caller{}, node, nil, nil, client.SetAttr{Mode: &mode})
	return err
}

// hasMode checks the mode of the current version, and returns that.
func (r attrRace) hasMode(want uint32) client.Attr {
	r.t.Helper()
	a, err := r.other.Walk(r.ctx, "/f")
	if err != nil || a.Mode != want {
		r.t.Errorf("the mode is %o, want %o: %v", a.Mode, want, err)
	}
	return a
}

// TestLinkInheritsAttributes: changes between the publisher's lookup and its link were undone until it repaired them,
// and for good if it died first.
func TestLinkInheritsAttributes(t *testing.T) {
	shared := acl.ACL{
		{Tag: acl.Owner, Rights: 6},
		{Tag: acl.User, Rights: 4, ID: 7},
		{Tag: acl.OwningGroup},
		{Tag: acl.Mask, Rights: 4},
		{Tag: acl.Other},
	}
	runAttrRaces(t, func(r attrRace) {
		r.ok(r.peer.SetXattr(r.node, "user.gone", []byte("x"), false, false))
		var a client.Attr
		r.hook.Set(func(c memcluster.Call) error {
			switch c.Op {
			case "Close":
				_, err := r.peer.SetAttr(Caller{}, r.node, nil, nil, client.SetAttr{UID: new(uint32(5))})
				r.ok(err)
				r.ok(r.peer.SetACL(Caller{}, r.node, acl.Access, shared.Encode()))
				r.ok(r.peer.RemoveXattr(r.node, "user.gone"))
			case "Closed":
				a = r.hasMode(0o640)
			}
			return nil
		})
		r.closeFile(r.h)
		r.published("f", "new")
		if a.UID != 5 || len(a.Xattrs) != 1 || a.Xattrs[acl.Access] == nil {
			r.t.Errorf("the link has given the owner %d and %q", a.UID, a.Xattrs)
		}
	})
}

// TestChmodsDuringPublish: a chmod(2) holds at every stage of a publish. The publisher's repair could undo a second one.
func TestChmodsDuringPublish(t *testing.T) {
	runAttrRaces(t, func(r attrRace) {
		r.world.SlowCommits(10 * time.Millisecond)
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			r.closeFile(r.h)
		}()
		for mode := uint32(0o600); mode < 0o620; mode++ {
			r.ok(r.peer.setMode(r.node, mode))
			r.hasMode(mode)
			time.Sleep(15 * time.Millisecond)
			r.hasMode(mode)
		}
		<-closed
		r.published("f", "new")
	})
}

// TestUnconditionalChmodDuringPublish: a change without a condition passes the coordinator's seal, and is inherited.
func TestUnconditionalChmodDuringPublish(t *testing.T) {
	runAttrRaces(t, func(r attrRace) {
		old := r.hasMode(0o644).ID
		r.world.SlowCommits(10 * time.Millisecond)
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			r.closeFile(r.h)
		}()
		var beforeLink uint32
		for n := uint32(1); r.hasMode(0o644).ID == old; n++ {
			beforeLink = n - 1
			_, err := r.other.SetAttr(r.ctx, old, client.SetAttr{GID: &n})
			r.ok(err)
		}
		<-closed
		if a := r.hasMode(0o644); a.GID < beforeLink {
			r.t.Errorf("the file has change %d, but %d preceded the link", a.GID, beforeLink)
		}
	})
}

// TestWriterShowsPublishedPermissions: the writer's mount went on admitting users after another mount's chmod(2).
func TestWriterShowsPublishedPermissions(t *testing.T) {
	runAttrRaces(t, func(r attrRace) {
		defer r.closeFile(r.h)
		r.h.file.io.Lock() // as an upload does
		defer r.h.file.io.Unlock()
		r.ok(r.peer.setMode(r.node, 0o640))
		if e := r.lookupInRoot(Caller{}, "f"); e.Mode != 0o640 {
			r.t.Errorf("a lookup shows %o", e.Mode)
		}
		r.ok(r.peer.setMode(r.node, 0o600))
		r.ok(r.peer.SetXattr(r.node, "user.a", []byte("x"), false, false))
		if a, err := r.Stat(r.ctx, r.h.node); a.Mode != 0o600 || a.Xattrs["user.a"] == nil {
			r.t.Errorf("stat shows %o and %q: %v", a.Mode, a.Xattrs, err)
		}
	})
}

// TestLaterChmodWins: a chmod(2) to the published mode did not override the writer's earlier, deferred one.
func TestLaterChmodWins(t *testing.T) {
	runAttrRaces(t, func(r attrRace) {
		r.ok(r.setMode(r.h.node, 0o666))
		r.once("Close", func() error { return r.peer.setMode(r.node, 0o644) })
		r.closeFile(r.h)
		r.hasMode(0o644)
	})
	runAttrRaces(t, func(r attrRace) {
		r.ok(r.peer.setMode(r.node, 0o600))
		r.ok(r.setMode(r.h.node, 0o644))
		r.closeFile(r.h)
		r.hasMode(0o644)
	})
}

// TestChmodOfReplacedVersion: fchmod(2) changed only the overwritten version. It must not reach a file that has
// another owner by now.
func TestChmodOfReplacedVersion(t *testing.T) {
	runAttrRaces(t, func(r attrRace) {
		r.closeFile(r.h)
		r.ok(r.Sync())
		r.ok(r.peer.setMode(r.node, 0o600))
		a := r.hasMode(0o600)
		if a.First != 0 {
			return
		}
		_, err := r.other.SetAttr(r.ctx, a.ID, client.SetAttr{UID: new(uint32(5))})
		r.ok(err)
		r.fails("fchmod", r.peer.setMode(r.node, 0o666), eggs.Stale)
		r.hasMode(0o600)
	})
}

// TestChmodOfRestoredVersion: a restored version takes changes itself, also if its shard has not seen the restore.
func TestChmodOfRestoredVersion(t *testing.T) {
	runAttrRaces(t, func(r attrRace) {
		r.closeFile(r.h)
		if strings.Contains(r.t.Name(), "linked") {
			return
		}
		v := r.versions("f")[0]
		_, err := r.other.Shard(r.ctx, eggs.Root.Shard(), &wire.Verb{Verb: &wire.Verb_Undelete{Undelete: &wire.Undelete{
			Dir: uint64(eggs.Root), Name: "f", To: "f", Time: int64(v.From), Target: uint64(v.Target), Replace: true,
		}}})
		r.ok(err)
		r.ok(r.peer.setMode(r.node, 0o600))
		r.published("f", "old")
		r.hasMode(0o600)
	})
}

// TestRefusedLinkLeavesNoSuccessor: a version whose replacement the coordinator has not linked takes changes at once.
func TestRefusedLinkLeavesNoSuccessor(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.putFromOtherShard("f")
		node := m.lookupInRoot(Caller{}, "f").ID
		h := m.open("f", unix.O_WRONLY)
		m.writeAt(h, 0, "new")
		m.once("Close", func() error {
			m.putElsewhere("f", "unrelated")
			return nil
		})
		m.closeFile(h)
		m.ok(m.setMode(node, 0o600))
		attrRace{testFS: m}.hasMode(0o644)
	})
}

// TestDeferredChmodOfReplacedFile: the next version has the mode, or a sync reports the loss. Only a rival can cause that.
func TestDeferredChmodOfReplacedFile(t *testing.T) {
	for _, flags := range []uint32{unix.O_TRUNC, unix.O_APPEND} {
		for _, late := range []bool{false, true} {
			runInCluster(t, client.Options{WriteBehind: true}, filesTag(true), func(m *testFS) {
				m.putElsewhere("f", "old")
				time.Sleep(time.Minute)
				m.ok(m.setMode(m.lookupInRoot(Caller{}, "f").ID, 0o600))
				writer := m
				if late {
					m.partition(true)
					m.options = client.Options{Network: m.net.Host(clusterHost)}
					writer = m.second()
				}
				writer.put("f", flags, 3, "new")
				m.partition(false)
				lost := m.Sync()
				a, err := m.other.Walk(m.ctx, "/f")
				if m.ok(err); (lost != nil) != late || (a.Mode == 0o600) == late {
					t.Errorf("flags %#x, late %t: mode %o; sync: %v", flags, late, a.Mode, lost)
				}
			})
		}
	}
}
