package vfs

import (
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

const (
	goodWork  = "the last good work"
	tinyQuota = 1000 // bytes
)

func (m *testFS) save(content string) { m.put("f", unix.O_TRUNC, 0, content) }

func (m *testFS) exceedQuota(h *Handle) {
	m.t.Helper()
	m.fails("a long write", h.Write(Caller{}, make([]byte, 2*tinyQuota), 1, unix.O_WRONLY, false), eggs.Quota)
}

// failSave rewrites f, and is refused after some bytes.
func (m *testFS) failSave(part string) {
	h := m.open("f", toCopy)
	if part != "" {
		m.writeAt(h, 0, part)
	}
	m.exceedQuota(h)
	m.closeFile(h)
}

// startJob rewrites f until writeback has published a part.
func (m *testFS) startJob() *Handle {
	h := m.open("f", toCopy)
	for i := range 2 {
		m.writeAt(h, i, "j")
		time.Sleep(pollInterval)
		m.Poll()
	}
	m.published("f", "jj")
	return h
}

// A user saves a draft and her work within one minute, and an accident follows in the same minute. Thinning used to
// keep only the draft and the result of the accident.
func TestThinningKeepsContentBeforeAccident(t *testing.T) {
	needs.Time(t)
	for name, accident := range map[string]func(m *testFS){
		"sort f > f": func(m *testFS) { m.closeFile(m.open("f", toCopy)) },
		"the emptied file is removed": func(m *testFS) {
			m.closeFile(m.open("f", toCopy))
			m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
		},
		"the first write is refused": func(m *testFS) { m.failSave("") },
		"a later write is refused":   func(m *testFS) { m.failSave("part") },
		"a change in place is refused": func(m *testFS) {
			h := m.open("f", unix.O_RDWR)
			m.writeAt(h, 0, "half")
			m.exceedQuota(h)
			m.closeFile(h)
		},
		"two mounts keep trying": func(m *testFS) {
			other := m.second()
			for i := range 10 {
				m.failSave(strings.Repeat("p", i%3))
				other.failSave(strings.Repeat("o", i%2))
			}
		},
		"a save of the emptied file is refused": func(m *testFS) {
			m.closeFile(m.open("f", toCopy))
			m.failSave("part")
		},
		"a refusal follows a writeback": func(m *testFS) {
			h := m.startJob()
			m.exceedQuota(h)
			m.closeFile(h)
		},
		"a refusal follows a writeback and another write": func(m *testFS) {
			h := m.startJob()
			m.writeAt(h, 2, "j")
			m.exceedQuota(h)
			m.closeFile(h)
		},
		"the program empties the file after a refusal": func(m *testFS) {
			h := m.startJob()
			m.exceedQuota(h)
			m.truncateTo(h, 0)
			m.closeFile(h)
		},
		"the refusal comes after the collector": func(m *testFS) {
			h := m.startJob()
			time.Sleep(2 * eggs.ThinAfter)
			m.collect()
			m.exceedQuota(h)
			m.closeFile(h)
		},
		"another mount has read a part before the refusal": func(m *testFS) {
			h, other := m.open("f", unix.O_RDWR), m.second()
			m.writeAt(h, 0, "THE")
			reader := other.open("f", unix.O_RDWR)
			other.reads(reader, "THE"+goodWork[3:])
			other.closeFile(reader)
			m.exceedQuota(h)
			m.closeFile(h)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, linked := range []bool{false, true} {
				runAccident(t, linked, func(m *testFS) {
					accident(m)
					m.restoresGoodWork()
				})
			}
		})
	}
}

// runAccident runs a test early in the minute in which f has got goodWork. linked: f has a second name.
func runAccident(t *testing.T, linked bool, test func(*testFS)) {
	runChangeable(t, func(m *testFS) {
		m.ok(m.other.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: tinyQuota}}, 0))
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + time.Second)))
		m.save("draft")
		if linked {
			_, err := m.Link(Caller{}, m.lookupInRoot(Caller{}, "f").ID, eggs.Root, "g")
			m.ok(err)
		}
		m.save("second draft")
		m.save(goodWork)
		test(m)
	})
}

// restoresGoodWork checks that goodWork is promised beyond thinning, that it can be restored afterwards, and that the
// drafts and failed saves have been thinned.
func (m *testFS) restoresGoodWork() {
	m.t.Helper()
	find := func() client.Version {
		versions := m.versions("f")
		i := slices.IndexFunc(versions, func(v client.Version) bool {
			return v.Attr != nil && v.Attr.Size == int64(len(goodWork))
		})
		if i < 0 {
			m.t.Fatal("the work is gone")
		}
		return versions[i]
	}
	if v := find(); time.Duration(v.Until-v.To) <= eggs.ThinAfter {
		m.t.Errorf("the work is said to be kept for %v", time.Duration(v.Until-v.To))
	}
	for range 2 { // the second visit sees the thinned history
		time.Sleep(2 * eggs.ThinAfter)
		m.collect()
	}
	withContent := slices.DeleteFunc(m.versions("f"), func(v client.Version) bool {
		return v.Attr == nil || v.Attr.Size == 0
	})
	atMost(m, "old versions with content", len(withContent), 2)
	m.ok(m.other.Undelete(m.ctx, eggs.Root, find(), "restored", false))
	m.published("restored", goodWork)
}

// An accident costs no history once the user has saved again.
func TestRepairedAccidentIsThinned(t *testing.T) {
	runAccident(t, false, func(m *testFS) {
		m.failSave("part")
		m.closeFile(m.open("f", toCopy))
		h := m.startJob()
		m.writeAt(h, 2, "done")
		m.closeFile(h)
		time.Sleep(2 * eggs.ThinAfter)
		m.collect()
		atMost(m, "old versions", len(m.versions("f")), 1)
	})
}

// A job whose close has nothing to publish ends with a writeback. That is the complete version for the next writer.
func TestLastWritebackCountsAsComplete(t *testing.T) {
	runAccident(t, false, func(m *testFS) {
		m.closeFile(m.startJob())
		m.failSave("part")
		time.Sleep(2 * eggs.ThinAfter)
		m.collect()
		if !m.hasVersion("f", "jj") {
			m.t.Error("the job's result is gone")
		}
	})
}
