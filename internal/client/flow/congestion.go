package flow

import (
	"time"

	"eggsfs/eggs"
)

// How congestion is remembered.
const (
	// congestedFor is how long the network counts as congested after two disks have had lengthy transfers.
	congestedFor = 5 * time.Second
	// minPause is the shortest silence that points to a lost packet: TCP's first timeout, and one check.
	minPause = 250 * time.Millisecond
	// pauseFactor times the longest recent pause is added to the limits on silence. Each further loss of a packet
	// doubles a pause, so this allows for four more.
	pauseFactor = 16
	pauseLasts  = 30 * time.Second
)

// congestion is the recent evidence of a full link. It is guarded by Controller.mu.
type congestion struct {
	pause    time.Duration // the longest silence on the network after which a connection went on
	pausedAt time.Time

	// The last two disks with lengthy transfers. One alone may just be a slow disk.
	disk         eggs.DiskID
	last, second time.Time // of that disk, and of any other
}

func (g *congestion) observe(disk eggs.DiskID, now time.Time) {
	if disk != g.disk {
		g.disk, g.second = disk, g.last
	}
	g.last = now
}

func (g *congestion) present() bool { return time.Since(g.second) < congestedFor }

func (g *congestion) observePause(pause time.Duration, now time.Time) {
	if pause >= minPause && (pause >= g.pause || now.Sub(g.pausedAt) > pauseLasts/2) {
		g.pause, g.pausedAt = pause, now
	}
}

// patience returns how long a connection may be silent because of lost packets. It is 0 on a link that is merely busy,
// so a failure is found there as fast as on a free one.
func (g *congestion) patience() time.Duration {
	if time.Since(g.pausedAt) > pauseLasts {
		return 0
	}
	return min(pauseFactor*g.pause, maxSilence)
}
