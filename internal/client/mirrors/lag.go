package mirrors

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// Lag returns the age of the source's snapshot in a mirror's last complete round. Before the first such round it
// is the age of the mirror. It is never negative, although the source's clock has dated that snapshot.
func Lag(m *wire.Mirror, now eggs.Time) time.Duration {
	return time.Duration(max(int64(now)-retention.MirrorAsOf(m), 0))
}
