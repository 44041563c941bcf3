package vfs

import (
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// unmarked stands for a version without fileattr.Open.
const unmarked = -1

// hasOpens checks for each version of a name, oldest first, the index of the version that its fileattr.Open names.
func (m *testFS) hasOpens(name string, want ...int) {
	m.t.Helper()
	versions, err := m.other.Versions(m.ctx, eggs.Root, name)
	m.ok(err)
	versions = testtree.Finished(versions)
	var got []int
	for _, v := range versions {
		first := v.Attr.Versioning.FirstOfOpen
		i := slices.IndexFunc(versions, func(v client.Version) bool { return v.Attr.ID == first })
		if i < 0 && first != 0 {
			m.t.Errorf("%s: version %v names the unknown version %v", name, v.Target, first)
		}
		got = append(got, i)
	}
	if !slices.Equal(got, want) {
		m.t.Errorf("%s: the opens begin with the versions %v, want %v", name, got, want)
	}
}

// runJob publishes three versions through a handle: by writeback, by fsync(2) and by close(2).
func (m *testFS) runJob(h *Handle) {
	m.writeAt(h, 0, "a")
	m.pollWhenOld()
	m.writeAt(h, 1, "b")
	m.ok(h.Fsync())
	m.writeAt(h, 2, "c")
	m.closeFile(h)
}

// All versions that one open(2) has written name the first of them, so that a restore can skip them together.
func TestVersionsNameTheirOpen(t *testing.T) {
	for name, test := range map[string]func(m *testFS){
		"a job replaces a result, and another program appends": func(m *testFS) {
			m.putElsewhere("f", "old")
			m.runJob(m.open("f", toCopy))
			m.appendLine("f", "x")
			m.hasOpens("f", unmarked, unmarked, 1, 1, 4)
		},
		"a job changes a file in place": func(m *testFS) {
			m.putElsewhere("f", "old")
			m.runJob(m.open("f", unix.O_RDWR))
			m.hasOpens("f", unmarked, 1, 1, 1)
		},
		"a job empties the file again": func(m *testFS) {
			h := m.open("f", toCopy)
			m.writeAt(h, 0, "a")
			m.ok(h.Fsync())
			m.truncateTo(h, 0)
			m.closeFile(h)
			m.hasOpens("f", unmarked, 0)
		},
		"the first version is a writeback": func(m *testFS) {
			m.runJob(m.open("f", toCopy))
			m.hasOpens("f", unmarked, 0, 0)
		},
		"the first version is an announcement": func(m *testFS) {
			h := m.open("f", unix.O_RDWR)
			m.second().lookupInRoot(Caller{}, "f")
			m.runJob(h)
			m.hasOpens("f", unmarked, 0, 0, 0)
		},
		"a second open never writes": func(m *testFS) {
			m.putElsewhere("f", "old")
			h := m.open("f", toCopy)
			m.writeAt(h, 0, "a")
			m.ok(h.Fsync())
			passive := m.open("f", unix.O_RDWR)
			m.writeAt(h, 1, "b")
			m.ok(passive.Fsync())
			m.closeFile(passive)
			m.writeAt(h, 2, "c")
			m.closeFile(h)
			m.hasOpens("f", unmarked, unmarked, 1, 1)
		},
		"two writers take turns": func(m *testFS) {
			m.putElsewhere("f", "old")
			a, b, c := m.open("f", toAppend), m.open("f", toAppend), m.second().open("f", toAppend)
			for _, writers := range [][]*Handle{{a}, {b, a}, {c}, {a, b}, {a}, {c}} {
				for _, h := range writers {
					m.append(h, "x")
				}
				m.ok(writers[0].Fsync())
			}
			m.hasOpens("f", unmarked, 1, 1, 3, 2, 1, 3)
		},
		"a mapping is written back": func(m *testFS) {
			m.putElsewhere("f", "old")
			h := m.open("f", unix.O_RDWR)
			for range 2 {
				m.ok(h.Write(Caller{}, []byte("new"), 0, unix.O_RDWR, true))
				m.ok(h.Fsync())
			}
			m.hasOpens("f", unmarked, 1, 1)
		},
		"truncate(2) shortens a log": func(m *testFS) {
			m.putElsewhere("f", "old")
			h := m.open("f", toAppend)
			m.append(h, "x")
			m.ok(h.Fsync())
			m.ok(m.resizeNode(h.node, 1))
			m.ok(h.Fsync())
			m.append(h, "y")
			m.closeFile(h)
			m.hasOpens("f", unmarked, 1, 2, 1)
		},
		"the file has hard links": func(m *testFS) {
			m.putElsewhere("f", "old")
			_, err := m.Link(Caller{}, m.lookupInRoot(Caller{}, "f").ID, eggs.Root, "g")
			m.ok(err)
			m.runJob(m.open("g", toCopy))
			m.appendLine("f", "x")
			m.hasOpens("g", unmarked, unmarked, 1, 1, 4)
		},
		"the user's attributes need the space": func(m *testFS) {
			m.putElsewhere("f", "old")
			m.appendLine("f", "x")
			const name = "user.large"
			value := strings.Repeat("v", client.MaxChangeableXattrBytes-len(name))
			m.ok(m.other.SetXattr(m.ctx, m.storedAttr("f").ID, name, []byte(value), false, false))
			m.appendLine("f", "y")
			m.hasOpens("f", unmarked, unmarked, unmarked)
		},
	} {
		t.Run(name, func(t *testing.T) { runChangeable(t, test) })
	}
}

// TestVersionsOfOneOpenCountOnce: a save that syncs often pushes no more old versions out than any other, and its own
// earlier ones do not stay behind them.
func TestVersionsOfOneOpenCountOnce(t *testing.T) {
	for _, changeable := range []bool{false, true} {
		p := memcluster.Policy(0, 3)
		p.Files = &wire.FilesPolicy{Changeable: changeable}
		runInCluster(t, client.Options{}, p, func(m *testFS) {
			for _, content := range []string{"a", "bb", "ccc"} {
				m.saveWhole("f", content)
				time.Sleep(eggs.ThinTo)
			}
			h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
			for i := range 5 {
				m.writeAt(h, 10*i, "0123456789")
				m.ok(h.Fsync())
				time.Sleep(eggs.ThinTo)
			}
			m.closeFile(h)
			time.Sleep(eggs.ThinAfter)
			m.collect()
			m.collect()
			versions, err := m.other.Versions(m.ctx, eggs.Root, "f")
			m.ok(err)
			var sizes []int64
			for _, v := range versions {
				if !v.Erased {
					sizes = append(sizes, v.Attr.Size)
				}
			}
			if want := []int64{2, 3, 50}; !slices.Equal(sizes, want) {
				t.Errorf("changeable %t: the versions have the sizes %v, want %v", changeable, sizes, want)
			}
		})
	}
}
