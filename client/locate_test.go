package client_test

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// located is the file /f with two versions, of which the seeker knows the first.
type located struct {
	t      *testing.T
	w      *memcluster.World
	c      *client.Client
	first  eggs.InodeID
	newest eggs.InodeID
	far    eggs.InodeID // a directory in another shard, beyond the reach of a search
}

func newLocated(t *testing.T, cfg memcluster.Config) *located {
	x := &located{t: t, far: eggs.Root}
	x.w, x.c = newCluster(t, cfg)
	for depth := 0; depth <= 256 || x.far.Shard() == eggs.Root.Shard(); depth++ {
		x.far = mkdir(t, x.c, x.far, "d")
	}
	x.first = version(t, x.c, eggs.Root, "1", client.Succession{New: true})
	x.newest = x.first
	x.change(eggs.Root)
	return x
}

// change publishes the next version of the file f in a directory, as a mount does.
func (x *located) change(dir eggs.InodeID) {
	base, err := x.c.Stat(bg, x.newest)
	must(x.t, err)
	x.newest = version(x.t, x.c, dir, "more", client.Succession{
		First: x.first, Follows: base.ID, Replaces: base.ID, Link: &client.VersionLink{Base: base},
	})
}

func (x *located) locate() client.Location {
	isVersion := func(a *client.Attr) bool { return a.ID == x.first || a.First == x.first }
	found, err := x.w.Client().Locate(bg, eggs.Root, "f", x.first, isVersion)
	must(x.t, err)
	return found
}

func (x *located) isAt(dir eggs.InodeID, name string) {
	x.t.Helper()
	if got := x.locate(); got.Dir != dir || got.Name != name || got.Attr == nil || got.Attr.ID != x.newest {
		x.t.Errorf("found %+v, want version %v as %q in %v", got, x.newest, name, dir)
	}
}

// TestLocate: a file is found wherever it has gone, and a removed one is told from one that is not found.
func TestLocate(t *testing.T) {
	for says, scene := range map[string]func(t *testing.T, x *located){
		"renamed, and another file has its name": func(t *testing.T, x *located) {
			must(t, x.c.Rename(bg, eggs.Root, "f", eggs.Root, "g", false))
			memcluster.Put(t, x.c, eggs.Root, "f", 1)
			x.isAt(eggs.Root, "g")
		},
		"moved under another name": func(t *testing.T, x *located) {
			must(t, x.c.Rename(bg, eggs.Root, "f", x.far, "g", false))
			memcluster.Put(t, x.c, x.far, "f", 1)
			x.isAt(x.far, "g")
		},
		"moved, changed often, and moved again": func(t *testing.T, x *located) {
			must(t, x.c.Rename(bg, eggs.Root, "f", x.far, "f", false))
			for range 40 {
				x.change(x.far)
			}
			below := mkdir(t, x.c, x.far, "below")
			must(t, x.c.Rename(bg, x.far, "f", below, "g", false))
			x.isAt(below, "g")
		},
		"moved nearby and changed, and the versions that the seeker knows are erased": func(t *testing.T, x *located) {
			near := mkdir(t, x.c, eggs.Root, "near")
			memcluster.Erase(t, x.c, eggs.Root, "f")
			must(t, x.c.Rename(bg, eggs.Root, "f", near, "f", false))
			x.change(near)
			if _, erased := memcluster.Erase(t, x.c, near, "f"); !erased {
				t.Fatal("the moved version is not erased")
			}
			x.isAt(near, "f")
		},
		"removed": func(t *testing.T, x *located) {
			must(t, x.c.Rename(bg, eggs.Root, "f", eggs.Root, "g", false))
			must(t, x.c.Unlink(bg, eggs.Root, "g", 0))
			if got := x.locate(); got != (client.Location{Removed: true}) {
				t.Errorf("found %+v", got)
			}
		},
		"moved and removed": func(t *testing.T, x *located) {
			must(t, x.c.Rename(bg, eggs.Root, "f", x.far, "f", false))
			must(t, x.c.Unlink(bg, x.far, "f", 0))
			if got := x.locate(); got != (client.Location{}) {
				t.Errorf("found %+v", got)
			}
		},
	} {
		t.Run(says, func(t *testing.T) { scene(t, newLocated(t, memcluster.Config{})) })
	}
}

// TestLocateLinkedElsewhere: a file that was moved and linked is found by its anchor when it has lost that name too.
func TestLocateLinkedElsewhere(t *testing.T) {
	x := newLocated(t, memcluster.Config{})
	must(t, x.c.Rename(bg, eggs.Root, "f", x.far, "f", false))
	linked, err := x.c.Link(bg, x.far, "f", mkdir(t, x.c, x.far, "below"), "g")
	must(t, err)
	must(t, x.c.Unlink(bg, x.far, "f", 0))
	x.isAt(linked.Anchor, eggs.AnchorName)
}

// TestLocateAwaitsRecord: a move to another shard takes a second request, in which the file records its directory.
// Locate waits for that, but not for a client that has died in between.
func TestLocateAwaitsRecord(t *testing.T) {
	for _, dies := range []bool{false, true} {
		t.Run(fmt.Sprint("dies=", dies), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newLocated(t, memcluster.Config{Network: inMemory(t)})
				move := &wire.RenameFile{FromDir: uint64(eggs.Root), From: "f", ToDir: uint64(x.far), To: "g"}
				_, err := x.c.CDC(bg, &wire.CdcRequest{Op: &wire.CdcRequest_RenameFile{RenameFile: move}})
				must(t, err)
				if dies {
					if got := x.locate(); got != (client.Location{}) {
						t.Errorf("found %+v", got)
					}
					return
				}
				time.AfterFunc(3*time.Second, func() { must(t, x.c.Rename(bg, x.far, "g", x.far, "h", false)) })
				x.isAt(x.far, "h")
			})
		})
	}
}

// TestLocateDoesNotAwaitNewerRecord: a file that has come back to its directory has recorded that, so nothing is awaited.
func TestLocateDoesNotAwaitNewerRecord(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newLocated(t, memcluster.Config{Network: inMemory(t)})
		must(t, x.c.Rename(bg, eggs.Root, "f", x.far, "f", false))
		must(t, x.c.Rename(bg, x.far, "f", eggs.Root, "g", false))
		must(t, x.c.Unlink(bg, eggs.Root, "g", 0))
		start := time.Now()
		if got := x.locate(); got.Attr != nil || time.Since(start) > time.Second {
			t.Errorf("found %+v after %v", got, time.Since(start))
		}
	})
}
