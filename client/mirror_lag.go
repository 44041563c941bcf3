package client

import (
	"cmp"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// MirrorLag returns the age of the source's snapshot in a mirror's last complete round. Before the first such round it
// is the age of the mirror. It is never negative, although the source's clock has dated that snapshot.
func MirrorLag(m *wire.Mirror, now eggs.Time) time.Duration {
	asOf := cmp.Or(m.Synced, m.Since)
	if m.Finished != 0 { // if the source's clock is ahead, that must not hide a mirror that has stopped
		asOf = min(asOf, m.Finished)
	}
	return time.Duration(max(int64(now)-asOf, 0))
}
