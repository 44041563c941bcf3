package safety

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// HeldUntil returns when the hold of a restored cluster ends, or 0 if there is none at the time now. During the hold,
// background work erases no block and moves none except to repair: a newer backup may name it. See cdc.Revive.
func HeldUntil(f *wire.Facts, now eggs.Time) eggs.Time {
	if until := -f.GetRetireAfterNs(); until > max(int64(now), 1) { // -1 is a plain "never"
		return eggs.Time(until)
	}
	return 0
}

// RestoreUnconfirmed reports whether the cluster was restored, and retire-after has not been set since. That outlasts
// the hold.
func RestoreUnconfirmed(f *wire.Facts) bool { return f.GetRetireAfterNs() < -1 }
