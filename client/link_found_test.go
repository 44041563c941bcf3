package client_test

import (
	"reflect"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
)

// TestLinkFound: the result is what a lookup finds, also after a change of the file, or after a refusal.
func TestLinkFound(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c, other := w.ClientWith(client.Options{Lease: true}), w.ClientWith(client.Options{Lease: true})
		for _, dir := range []eggs.InodeID{eggs.Root, farDir(t, c)} {
			put(t, c, dir, "taken", nil)
			for _, name := range []string{"plain", "changed", "refused"} {
				put(t, c, eggs.Root, "a", []byte(name))
				wantFile(t, other, eggs.Root, "a", name, 0)
				found := entry(t, c, eggs.Root, "a").Attr
				switch name {
				case "changed":
					_, err := other.SetAttr(bg, found.ID, client.SetAttr{Mode: new(uint32(0o400))})
					must(t, err)
				case "refused":
					_, err := c.LinkFound(bg, eggs.Root, "a", found, dir, "taken")
					if eggs.KindOf(err) != eggs.Exist || found.Anchor != entry(t, other, eggs.Root, "a").Anchor {
						t.Fatalf("%v, with anchor %v", err, found.Anchor)
					}
				}
				got, err := c.LinkFound(bg, eggs.Root, "a", found, dir, name)
				must(t, err)
				for _, reader := range []*client.Client{c, other} {
					if e := entry(t, reader, dir, name); !reflect.DeepEqual(got, *e.Attr) || e.Anchor != got.Anchor {
						t.Errorf("%s: the link returns %+v, and a lookup %+v, %+v", name, got, e, *e.Attr)
					}
				}
				wantFile(t, c, eggs.Root, "a", name, 2)
				wantFile(t, other, eggs.Root, "a", name, 2)
			}
		}
	})
}

// TestLookupDuringFirstLink: the linker itself leases the new anchor between the steps, while that has one name.
func TestLookupDuringFirstLink(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c := w.ClientWith(client.Options{Lease: true})
		far := farDir(t, c)
		put(t, c, eggs.Root, "a", []byte("x"))
		w.SlowCommits(20 * time.Millisecond)
		done := make(chan error, 1)
		go func() {
			_, err := c.Link(bg, eggs.Root, "a", far, "b")
			done <- err
		}()
		for ; len(done) == 0; time.Sleep(time.Millisecond) {
			entry(t, c, eggs.Root, "a")
		}
		must(t, <-done)
		// The linker's own change keeps the file out of its cache, but not the anchor, which has the places.
		anchor := entry(t, w.Client(), far, "b").Anchor
		cached, err := c.Stat(bg, anchor)
		must(t, err)
		stored, err := w.Client().Stat(bg, anchor)
		if must(t, err); !reflect.DeepEqual(cached, stored) {
			t.Errorf("the linker has the anchor\n%+v, want\n%+v", cached, stored)
		}
		wantFile(t, c, far, "b", "x", 2)
	})
}
