package vfs

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/testtree"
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
