package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestBlankFileReplacesNothing: open(O_CREAT) and close, while another client puts the name, leave that file. It was
// replaced by an empty one. A write after that close is kept as an unfinished version.
func TestBlankFileReplacesNothing(t *testing.T) {
	for _, writeBehind := range []bool{false, true} {
		runInCluster(t, client.Options{WriteBehind: writeBehind}, &wire.Policies{}, func(m *testFS) {
			h := m.open("f", unix.O_WRONLY)
			m.putElsewhere("f", "theirs")
			m.ok(h.Flush(Caller{}, 0))
			m.has("f", "theirs")
			if e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "f"); err != nil || e.Size != 6 {
				m.t.Errorf("this mount finds %d bytes, %v; want the other file", e.Size, err)
			}
			m.append(h, "ours")
			m.closeFile(h)
			m.has("f", "theirs", "ours")
		})
	}
}

// TestBlankFileSparesReservation: such a file does not take a name that another mount has created with O_EXCL.
func TestBlankFileSparesReservation(t *testing.T) {
	runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
		w, err := m.other.Create(m.ctx, eggs.Root, "lock", client.CreateOptions{Exclusive: true})
		m.ok(err)
		h := m.open("lock", unix.O_WRONLY)
		m.ok(h.Flush(Caller{}, 0))
		h.Release()
		_, err = w.Close(m.ctx)
		m.ok(err)
	})
}

// TestEmptyFileBesidePut: a put displaces an open file that was emptied, like any other. An empty file that was renamed
// replaces whatever has its name at the close.
func TestEmptyFileBesidePut(t *testing.T) {
	runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
		open := map[string]*Handle{
			"O_TRUNC": m.open("O_TRUNC", unix.O_WRONLY|unix.O_TRUNC), "truncated": m.open("truncated", unix.O_WRONLY),
			"renamed": m.open("temporary", unix.O_WRONLY),
		}
		m.ok(m.resizeNode(open["truncated"].node, 0))
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "temporary", eggs.Root, "renamed", 0))
		for name, h := range open {
			m.putElsewhere(name, "theirs")
			m.ok(h.Flush(Caller{}, 0))
			h.Release()
		}
		m.has("O_TRUNC", "theirs")
		m.has("truncated", "theirs")
		m.has("renamed", "")
	})
}
