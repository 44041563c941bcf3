package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/wire"
)

// mkdirBeside creates a directory in the shard of its parent.
func (x *writeBehindTest) mkdirBeside(dir eggs.InodeID, name string) eggs.InodeID {
	x.Helper()
	a, err := x.wb.Mkdir(bg, dir, name, client.CreateOptions{Mode: 0o755, Beside: dir})
	x.ok(err)
	return a.ID
}

// TestDeferredRmdir: no client finds a tree once its removal has returned, which needs no coordinator. The tree can be
// restored at once, with its policies.
func TestDeferredRmdir(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		outer := x.mkdirBeside(x.dir, "outer")
		inner := x.mkdirBeside(outer, "inner")
		put(t, x.wb, inner, "f", []byte("content"))
		x.ok(x.wb.SetPolicy(bg, inner, &wire.Policies{Inline: &wire.InlinePolicy{MaxSize: 77}}, 0))
		wantTree(t, x.wb, x.dir, "outer/\nouter/inner/\nouter/inner/f=content")
		if err := x.wb.Rmdir(bg, outer, "inner"); eggs.KindOf(err) != eggs.NotEmpty {
			t.Fatalf("the removal of a directory with a file: %v", err)
		}
		transactions := x.w.Count(wire.MethodCdc)
		removeAll(t, x.wb, x.dir, "outer")
		if n := x.w.Count(wire.MethodCdc) - transactions; n != 0 || x.wb.Pending() == 0 {
			t.Errorf("%d requests went to the coordinator, and %d are pending", n, x.wb.Pending())
		}
		for _, c := range []*client.Client{x.other, x.wb} {
			a, err := c.Stat(bg, inner)
			if x.ok(err); !a.Removed {
				t.Error("the inner directory is not removed")
			}
			wantTree(t, c, x.dir, "")
		}
		x.ok(x.wb.Sync(bg))
		x.ok(x.other.ResurrectDir(bg, outer, x.dir, "back"))
		x.ok(x.other.ResurrectDir(bg, inner, outer, "inner"))
		wantTree(t, x.wb, x.dir, "back/\nback/inner/")
		if p, err := x.wb.Policies(bg, inner); err != nil || p.Inline.MaxSize != 77 {
			t.Errorf("the restored policy is %+v: %v", p.Inline, err)
		}
	})
}

// TestWriterPreventsDeferredRmdir: a file that is being written keeps its directory, although no listing has it.
func TestWriterPreventsDeferredRmdir(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		for _, writer := range []*client.Client{x.wb, x.w.Client()} {
			dir := x.mkdirBeside(x.dir, "d")
			put(t, writer, dir, "earlier", nil) // it caches the policies
			time.Sleep(10 * time.Minute)        // and its registration ends
			x.ok(x.wb.Unlink(bg, dir, "earlier", 0))
			wantTree(t, x.wb, x.dir, "d/")
			w, err := writer.Create(bg, dir, "f", client.CreateOptions{})
			x.ok(err)
			wantKind(t, x.wb.Rmdir(bg, x.dir, "d"), eggs.NotEmpty)
			mustClose(t, w)
			removeAll(t, x.wb, x.dir, "d")
			x.ok(x.wb.Sync(bg))
		}
	})
}
