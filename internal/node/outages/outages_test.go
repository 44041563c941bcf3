package outages

import (
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestWarnings: three unplanned outages within a day are a warning, across restarts. Planned restarts are none, and a
// disk that stays away is one outage.
func TestWarnings(t *testing.T) {
	// Each letter takes an hour: a crash, a planned restart, the disk fails, it is opened again, and 12 quiet hours.
	for events, want := range map[string]string{
		"cc": "", "ccc": "node", "cpcpcp": "node", "pppp": "", "c.c.c": "", "ccc.": "node", "ccc..": "",
		"fofo": "", "fofofo": "disk", "ooo": "disk", "fffff": "", "opopo": "disk", "cco": "",
	} {
		dir, now, r := t.TempDir(), eggs.Time(1), &Record{}
		d := &wire.DiskStatus{Id: 7}
		st := &wire.NodeStatus{Id: 1, Disks: []*wire.DiskStatus{d}}
		for _, e := range "c" + events {
			switch now += eggs.Time(time.Hour); e {
			case 'p':
				require.NoError(t, r.Stop())
				fallthrough
			case 'c':
				r = &Record{}
				require.NoError(t, r.Start(dir, now))
				fallthrough
			case 'o':
				d.Error, d.Opened = "", int64(now)
			case 'f':
				d.Error = "gone"
			case '.':
				now += eggs.Time(11 * time.Hour)
			}
			require.NoError(t, r.Observe(st.Disks, now))
		}
		got := ""
		for w := range slices.Values(r.Warnings(st, now)) {
			got += w.What[:4]
		}
		if got != want {
			t.Errorf("%s: warnings for %q, want %q", events, got, want)
		}
	}
}

// The limit must outlast the exit that it allows.
func TestClaimExitHourly(t *testing.T) {
	dir, began := t.TempDir(), eggs.TimeOf(time.Now())
	for _, c := range []struct {
		after time.Duration
		want  bool
	}{{0, true}, {59 * time.Minute, false}, {61 * time.Minute, true}, {62 * time.Minute, false}} {
		var r Record
		now := began + eggs.Time(c.after)
		require.NoError(t, r.Start(dir, now))
		if got, err := r.ClaimExit(now); got != c.want || err != nil {
			t.Errorf("after %v: %v, %v", c.after, got, err)
		}
	}
}
