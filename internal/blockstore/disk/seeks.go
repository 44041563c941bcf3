package disk

import "time"

// What tells a hard disk from flash. The measure is the device's busy time per request, which unlike the latency of a
// call grows neither with the queue nor with the load on the processors.
const (
	// A sample has at least so many requests within so much time. The pings of an idle disk, which the drive answers
	// from its cache, never make one.
	sampleRequests = 16
	sampleTime     = 30 * time.Second

	// A hard disk needs seekTime per request beyond the transfer at platterRate. A seek takes 4 to 12 ms, but a
	// block is several requests in sequence.
	seekTime    = 1500 * time.Microsecond
	platterRate = 200e6 // bytes/s

	// A device that claims to be flash is judged only by reads of up to mediumRequest bytes. Flash can take long
	// for a sync, and for a larger request if it is throttled.
	mediumRequest = 256 << 10

	// No hard disk sustains flashRate, or small requests that take less than flashTime.
	flashRate    = 600e6 // bytes/s
	flashTime    = time.Millisecond
	smallRequest = 64 << 10 // bytes

	// maxVotes is how many samples it takes to overturn a settled verdict. Flash pauses now and then, and a hard disk
	// answers some bursts from its cache.
	maxVotes = 8
)

// seekDetector decides from a device's work whether it behaves like a hard disk.
type seekDetector struct {
	claimsRotation bool // as many virtual disks do on flash

	start   deviceWork // the counters at the start of the present sample
	began   time.Time
	votes   int // for a hard disk, less those for flash
	verdict bool
}

func (d *seekDetector) restart(total deviceWork) { d.start, d.began = total, time.Now() }

// observe takes a reading of the counters.
func (d *seekDetector) observe(total deviceWork) {
	if sample := total.minus(d.start); sample.requests() >= sampleRequests || time.Since(d.began) > sampleTime {
		d.vote(sample)
		d.restart(total)
	}
}

// vote counts a sample. Long sequential transfers say nothing, since a hard disk and throttled flash are alike there.
func (d *seekDetector) vote(w deviceWork) {
	// Older kernels count a whole clock tick for a lone short request. They also count too little under load.
	busy, n := min(w.busy, w.waited), w.requests()
	transfer := func(rate float64) time.Duration {
		return time.Duration(float64(w.bytes) / rate * float64(time.Second))
	}
	switch {
	case n < sampleRequests || busy < 0: // the times wrap around after 49 days
	case busy < transfer(flashRate), w.bytes <= n*smallRequest && busy < time.Duration(n)*flashTime:
		d.votes = max(d.votes-1, -maxVotes)
	case busy < transfer(platterRate)+time.Duration(n)*seekTime:
	case d.claimsRotation || w.writes == 0 && w.bytes <= n*mediumRequest:
		d.votes = min(d.votes+1, maxVotes)
	}
	if d.votes != 0 {
		d.verdict = d.votes > 0
	}
}
