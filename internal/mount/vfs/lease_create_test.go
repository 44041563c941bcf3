package vfs

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// announcementOutages begin an outage, and return its end. The link of a new file has a different fate in each.
var announcementOutages = map[string]func(m *testFS) (end func()){
	"its request is lost": func(m *testFS) func() {
		m.partition(true)
		return func() {
			m.net.Down(mountHost)
			m.partition(false)
		}
	},
	"its request arrives late": func(m *testFS) func() {
		m.partition(true)
		return func() { m.partition(false) }
	},
	"its reply is lost": func(m *testFS) func() {
		m.world.Lose(wire.MethodShard, 1<<30)
		return m.world.Calm
	},
	"it is refused": func(m *testFS) func() {
		m.world.Refuse(wire.MethodShard, 1<<30, eggs.Unavailable)
		return m.world.Calm
	},
}

// TestAnnouncementOutlastsOutage: a soft mount tried only once to link a file that was created with O_RDWR. After an
// outage other mounts did not find the file. If the link had taken effect unnoticed, a rename moved the empty version.
func TestAnnouncementOutlastsOutage(t *testing.T) {
	needs.Time(t)
	afterwards := map[string]func(m *testFS, h *Handle){
		"close": func(m *testFS, h *Handle) {
			m.closeFile(h)
			m.has("f", "content")
		},
		"rename": func(m *testFS, _ *Handle) {
			m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "f", eggs.Root, "g", 0))
			m.published("g", "content")
			m.isAbsent("f")
		},
		"unlink": func(m *testFS, h *Handle) {
			m.ok(m.Unlink(Caller{}, eggs.Root, "f"))
			m.closeFile(h)
			time.Sleep(time.Second)
			m.isAbsent("f")
		},
	}
	for outage, begin := range announcementOutages {
		for call, finish := range afterwards {
			for name, c := range map[string]struct {
				flags uint32
				waits bool // for the announcement, before the call
			}{
				"at once": {}, "later": {waits: true},
				"exclusive, at once": {flags: unix.O_EXCL}, "exclusive, later": {flags: unix.O_EXCL, waits: true},
			} {
				t.Run(outage+"/"+call+"/"+name, func(t *testing.T) {
					runChangeable(t, func(m *testFS) {
						h := m.open("f", unix.O_RDWR|c.flags)
						m.writeAt(h, 0, "con")
						end := begin(m)
						time.Sleep(3 * m.options.Timeout)
						end()
						if c.waits {
							time.Sleep(3 * time.Second)
							m.published("f", "")
						}
						m.writeAt(h, 3, "tent")
						finish(m, h)
					})
				})
			}
		}
	}
}

// TestLateAnnouncementOfEmptyFile: the repeated link is the file's only version, and loses no later change of its mode.
func TestLateAnnouncementOfEmptyFile(t *testing.T) {
	for outage, begin := range announcementOutages {
		t.Run(outage, func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				plain, private := m.open("plain", unix.O_RDWR), m.open("private", unix.O_RDWR)
				closed := m.open("closed", unix.O_RDWR|unix.O_EXCL)
				end := begin(m)
				time.Sleep(2 * time.Minute)
				mode := uint32(0o600)
				_, err := m.SetAttr(Caller{}, private.node, nil, nil, client.SetAttr{Mode: &mode})
				if eggs.KindOf(err) != eggs.Indeterminate { // only its reply is lost
					m.ok(err)
				}
				end()
				m.closeFile(closed)
				m.published("closed", "")
				time.Sleep(3 * time.Second)
				m.published("plain", "")
				m.closeFile(plain)
				m.closeFile(private)
				e, err := m.other.Lookup(m.ctx, eggs.Root, "private")
				m.ok(err)
				if n := m.countVersions("plain"); n != 1 || e.Attr.Mode != mode {
					t.Errorf("one file has %d versions, and the other the mode %o", n, e.Attr.Mode)
				}
			})
		})
	}
}

func (m *testFS) isAbsent(name string) {
	m.t.Helper()
	_, err := m.other.Lookup(m.ctx, eggs.Root, name)
	m.fails("a lookup of "+name, err, eggs.NotExist)
}
