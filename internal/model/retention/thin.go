package retention

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// interimTo is the interval per which one interim version is kept. A job makes a hundred an hour, and each can retain
// blocks that the next one has sent again.
const interimTo = time.Hour

// IsThinnedOut reports whether a version goes eggs.ThinAfter after it has ended, whatever its policy. Those stay that
// had the name at a full minute, or at a full hour if they are interim. So does the first one of a file, before which
// there is no thin edge.
func IsThinnedOut(e *wire.SnapshotEdge, ended eggs.Time, afterThin bool) bool {
	within := func(d time.Duration) bool { return e.Time/int64(d) == int64(ended)/int64(d) }
	if e.Interim {
		return within(interimTo)
	}
	return e.Thin && afterThin && within(eggs.ThinTo)
}
