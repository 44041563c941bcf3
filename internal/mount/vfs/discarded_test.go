package vfs

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
)

// TestOverwriteOfDiscardedReplacement: a lookup finds another thread's replacement, which then loses to another mount's.
// GETATTR failed with ESTALE, which used up the kernel's only retry, so open(O_TRUNC) failed.
func TestOverwriteOfDiscardedReplacement(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.putElsewhere("f", "old")
		e, err := a.Lookup(a.ctx, Caller{}, eggs.Root, "f")
		a.ok(err)
		_, err = a.Open(a.ctx, Caller{}, e.ID, toCopy)
		a.fails("the loser's first OPEN", err, eggs.Stale)
		loser := a.open("f", toCopy)
		b.closeFile(b.startCopy("f", "winner"))
		a.closeFile(loser)
		a.has("f", "winner")
		a.setBackend(collected{a.backend, loser.node}) // it may have left an empty file under construction

		_, err = a.GetAttr(a.ctx, loser.node, false)
		a.ok(err)
		_, err = a.Open(a.ctx, Caller{}, loser.node, unix.O_RDONLY)
		a.fails("OPEN for reading", err, eggs.Stale)
		_, err = a.Open(a.ctx, Caller{}, loser.node, toCopy)
		a.fails("the first OPEN", err, eggs.Stale)
		h := a.open("f", toCopy)
		a.writeAt(h, 0, "last")
		a.closeFile(h)
		a.has("f", "last")

		a.Forget(loser.node, 100)
		if a.inodes.recordOf(loser.node) != nil {
			t.Error("the node has a record after its FORGET")
		}
	})
}

// TestOverwriteOfResentFile: the same holds for a file that was published under another id than its node.
func TestOverwriteOfResentFile(t *testing.T) {
	runTwo(t, false, func(a, _ *testFS) {
		a.putElsewhere("f", "old")
		resent := a.startCopy("f", "resent")
		resent.file.io.Lock()
		resent.file.body.SetWriterStale(true) // as after a lost race
		resent.file.io.Unlock()
		a.closeFile(resent)
		a.setBackend(collected{a.backend, resent.node})
		time.Sleep(nodes.ConcurrentTime)

		_, err := a.GetAttr(a.ctx, resent.node, false)
		a.ok(err)
		_, err = a.Open(a.ctx, Caller{}, resent.node, toCopy)
		a.fails("the first OPEN", err, eggs.Stale)
		h := a.open("f", toCopy)
		a.writeAt(h, 0, "last")
		a.closeFile(h)
		a.has("f", "last")
	})
}
