package mirrors

import (
	"testing"
	"time"

	"eggsfs/wire"
)

// TestMirrorLag: the lag grows whenever no complete round is finished, whatever the clock of the source says.
func TestMirrorLag(t *testing.T) {
	for name, c := range map[string]struct {
		m    *wire.Mirror
		want time.Duration
	}{
		"no round yet":                {&wire.Mirror{Since: 10}, 90},
		"only partial rounds":         {&wire.Mirror{Since: 10, Finished: 95}, 90},
		"a complete round":            {&wire.Mirror{Since: 10, Synced: 60, Finished: 70}, 40},
		"the source's clock is ahead": {&wire.Mirror{Since: 10, Synced: 500, Finished: 70}, 30},
		"the caller's clock is late":  {&wire.Mirror{Since: 110, Synced: 160, Finished: 170}, 0},
	} {
		if got := Lag(c.m, 100); got != c.want {
			t.Errorf("%s: the lag is %d, want %d", name, got, c.want)
		}
	}
}
