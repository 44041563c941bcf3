package retention

import (
	"cmp"

	"eggsfs/wire"
)

// MirrorAsOf returns the time of the source's snapshot in a mirror's last complete round, or before that round the time
// at which the mirror was created. The coordinator stores the result, so it must never change.
func MirrorAsOf(m *wire.Mirror) int64 {
	asOf := cmp.Or(m.Synced, m.Since)
	if m.Finished != 0 { // if the source's clock is ahead, that must not hide a mirror that has stopped
		asOf = min(asOf, m.Finished)
	}
	return asOf
}
