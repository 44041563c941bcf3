package vfs

import (
	"fmt"
	"io"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// renames are the ways in which another client gives /f a new name, which each returns. sub is a directory.
var renames = map[string]func(b *testFS, sub eggs.InodeID) dentry{
	"no rename": func(*testFS, eggs.InodeID) dentry { return dentry{eggs.Root, "f"} },
	"a mount renames": func(b *testFS, _ eggs.InodeID) dentry {
		b.ok(b.Rename(b.ctx, Caller{}, eggs.Root, "f", eggs.Root, "g", 0))
		return dentry{eggs.Root, "g"}
	},
	"a mount moves": func(b *testFS, sub eggs.InodeID) dentry {
		b.ok(b.Rename(b.ctx, Caller{}, eggs.Root, "f", sub, "g", 0))
		return dentry{sub, "g"}
	},
	"a mount moves and renames": func(b *testFS, sub eggs.InodeID) dentry {
		b.ok(b.Rename(b.ctx, Caller{}, eggs.Root, "f", sub, "f", 0))
		b.ok(b.Rename(b.ctx, Caller{}, sub, "f", sub, "g", 0))
		return dentry{sub, "g"}
	},
	"a mount links": func(b *testFS, sub eggs.InodeID) dentry {
		_, err := b.Link(Caller{}, b.lookupInRoot(Caller{}, "f").ID, sub, "g")
		b.ok(err)
		return dentry{sub, "g"}
	},
	"the library renames": func(b *testFS, _ eggs.InodeID) dentry {
		b.ok(b.other.Rename(b.ctx, eggs.Root, "f", eggs.Root, "g", false))
		return dentry{eggs.Root, "g"}
	},
	"the library moves": func(b *testFS, sub eggs.InodeID) dentry {
		b.ok(b.other.Rename(b.ctx, eggs.Root, "f", sub, "g", false))
		return dentry{sub, "g"}
	},
}

// overwrites are what two programs do with a file that both have opened with O_TRUNC, after one has written "first".
// Each returns the content that the file must have after the last close.
var overwrites = map[string]func(a *testFS, first, last *Handle) string{
	"the last writes in place after the first close": func(a *testFS, first, last *Handle) string {
		a.closeFile(first)
		a.writeAt(last, 1, "last")
		return "\x00last"
	},
	"the last replaces after the first close": func(a *testFS, first, last *Handle) string {
		a.closeFile(first)
		a.writeAt(last, 0, "last")
		return "last"
	},
	"the last writes before the first close": func(a *testFS, first, last *Handle) string {
		a.writeAt(last, 0, "last")
		a.closeFile(first)
		return "last"
	},
	"the last truncates": func(a *testFS, first, last *Handle) string {
		a.closeFile(first)
		a.truncateTo(last, 2)
		return "\x00\x00"
	},
	"the last changes nothing": func(a *testFS, first, _ *Handle) string {
		a.closeFile(first)
		return "first"
	},
}

// openToOverwrite opens a finished file with O_TRUNC in a process, which gets a node of its own.
func (m *testFS) openToOverwrite(pid uint32, at dentry) *Handle {
	m.t.Helper()
	c := Caller{PID: pid}
	for try := 0; ; try++ {
		e, err := m.Lookup(m.ctx, c, at.dir, at.name)
		m.ok(err)
		h, err := m.Open(m.ctx, c, e.ID, toCopy)
		if eggs.KindOf(err) != eggs.Stale || try > 0 {
			m.ok(err)
			return h
		}
	}
}

// hasAt checks the published content of a name in any directory.
func (m *testFS) hasAt(at dentry, want string) {
	m.t.Helper()
	e, err := m.other.Lookup(m.ctx, at.dir, at.name)
	m.ok(err)
	r, err := m.other.Open(m.ctx, e.Target)
	m.ok(err)
	defer r.Close()
	got, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	if string(got) != want || err != nil {
		m.t.Fatalf("%s has %q, %v; want %q", at.name, got, err, want)
	}
}

// TestSiblingsOfRenamedFile: two programs of one mount overwrite a write-once file, and the last close wins whatever
// another client does to its name. The one that had not noticed a rename took its sibling's version for another
// mount's: its write got EROFS, its truncation was dropped without an error, or its close did not find the file.
func TestSiblingsOfRenamedFile(t *testing.T) {
	needs.Time(t)
	for how, rename := range renames {
		for what, overwrite := range overwrites {
			for _, opensLate := range []bool{false, true} {
				t.Run(fmt.Sprint(how, "/", what, "/opensLate=", opensLate), func(t *testing.T) {
					runTwo(t, false, func(a, b *testFS) {
						a.putElsewhere("f", "old")
						old := dentry{eggs.Root, "f"}
						last := a.openToOverwrite(1, old)
						var first *Handle
						if !opensLate {
							first = a.openToOverwrite(2, old)
						}
						at := rename(b, memcluster.Mkdir(t, a.other, eggs.Root, "sub"))
						if opensLate {
							first = a.openToOverwrite(2, at)
						}
						a.writeAt(first, 0, "first")
						want := overwrite(a, first, last)
						a.closeFile(last)
						a.hasAt(at, want)
					})
				})
			}
		}
	}
}

// TestLeaseOnSiblingsVersion: an overwrite that finds its sibling's version in another directory leases that version,
// and so still excludes a second writer.
func TestLeaseOnSiblingsVersion(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.putElsewhere("f", "old")
		old := dentry{eggs.Root, "f"}
		first, last := a.openToOverwrite(1, old), a.openToOverwrite(2, old)
		a.writeAt(last, 1, "last")
		at := renames["the library moves"](b, memcluster.Mkdir(t, a.other, eggs.Root, "sub"))
		a.writeAt(first, 0, "first")
		a.closeFile(first)
		a.ok(last.file.updateName())
		last.file.io.Lock()
		err := last.file.holdLease(a.ctx)
		last.file.io.Unlock()
		a.ok(err)
		rival := b.openToOverwrite(3, at)
		b.fails("another mount's write", tryWrite(rival, 1, 1), eggs.ReadOnly)
		rival.Release()
		a.closeFile(last)
		a.hasAt(at, "\x00last")
	})
}

// TestSiblingOfRemovedFile: an overwrite whose file another mount has renamed and removed leaves alone an unrelated file
// of the old name. A file that was opened there inherited the overwrite's siblings, so that it passed for the same file,
// and the overwrite's close replaced it.
func TestSiblingOfRemovedFile(t *testing.T) {
	for _, overwritten := range []bool{false, true} {
		t.Run(fmt.Sprint("overwritten=", overwritten), func(t *testing.T) {
			runTwo(t, false, func(a, b *testFS) {
				a.putElsewhere("f", "old")
				old := dentry{eggs.Root, "f"}
				first, last := a.openToOverwrite(1, old), a.openToOverwrite(2, old)
				a.writeAt(first, 0, "first")
				a.writeAt(last, 0, "last")
				at := renames["a mount renames"](b, 0)
				a.closeFile(first)
				b.ok(b.Unlink(Caller{}, at.dir, at.name))
				_, err := last.file.lease.Refresh(a.ctx, false) // as a heartbeat does
				a.ok(err)
				if overwritten {
					a.putElsewhere("f", "theirs")
				}
				a.put("f", unix.O_TRUNC, 0, "unrelated")
				a.closeFile(last)
				a.hasAt(old, "unrelated")
			})
		})
	}
}

// TestSiblingOnItsWay: a file that is opened while its sibling's link is in progress counts that version as its own
// mount's, and so may write in place and replace it.
func TestSiblingOnItsWay(t *testing.T) {
	runTwo(t, false, func(a, _ *testFS) {
		a.putElsewhere("f", "old")
		at := dentry{eggs.Root, "f"}
		first := a.openToOverwrite(1, at)
		a.writeAt(first, 0, "first")
		first.file.noteSending(first.file.node) // as its close does before the link
		last := a.openToOverwrite(2, at)
		if !last.file.publishedByThisMount(first.file.node) {
			t.Error("the version on its way is no sibling")
		}
		a.closeFile(first)
		a.writeAt(last, 1, "last")
		a.closeFile(last)
		a.hasAt(at, "\x00last")
	})
}
