package slowdisk

import "math"

// The mechanics of a nearline disk. Times are in seconds.
//
// The data sheet of the Seagate Exos X24 (DS2080) gives 7,200 rpm, 285 MB/s at the outer edge, and 168 random reads per
// second with 16 queued. It has no seek times: those here are fitted to that figure, and to the 81 and 117 reads per
// second of the WD Ultrastar DC HC690 with 1 and 4 queued.
const (
	revolution = 60.0 / 7200
	mediaRate  = 220e6 // bytes/s: an assumed mean over all zones
	trackBytes = mediaRate * revolution
	minSeek    = 1.2e-3 // to a neighbouring track, with settling
	maxSeek    = 14e-3  // across the platter

	// nearBytes is the distance up to which a read is taken to belong to the same file as the previous access.
	nearBytes = 9 << 20
)

// head is the position of the disk's one actuator.
type head struct {
	size    int64   // of the disk
	offset  int64   // of the byte after the last transfer
	radius  float64 // from 0 to 1
	reading bool    // the last transfer was a read, so the drive has gone on reading into its buffer
}

// radiusOf returns where on the platter a request lies. A test's few gigabytes would fill a thin ring, and make all
// seeks short. So what is read lies anywhere, as on a full disk. Writes go where the file system has put
// them, since it keeps new files together on a full disk, too.
func (h *head) radiusOf(r *request) float64 {
	switch distance := r.offset - h.offset; {
	case max(distance, -distance) <= nearBytes:
		return h.radius
	case r.write:
		return float64(r.offset) / float64(h.size)
	}
	const odd = 0x9e3779b97f4a7c15
	x := uint64(r.offset/nearBytes+1) * odd
	return float64((x^x>>32)*odd) / (1 << 64)
}

// continues reports whether the drive's own read-ahead reaches a request without a seek or a lost revolution.
func (h *head) continues(r *request) bool {
	gap := float64(r.offset - h.offset)
	return h.reading && !r.write && gap >= 0 && gap < trackBytes/4
}

// positioning returns the time from now until the first byte of a request is under the head.
func (h *head) positioning(r *request, now float64) float64 {
	gap := float64(r.offset - h.offset)
	if h.continues(r) {
		return gap / mediaRate
	}
	seek := 0.0
	if math.Abs(gap) >= trackBytes/2 {
		seek = minSeek + (maxSeek-minSeek)*math.Sqrt(math.Abs(h.radiusOf(r)-h.radius))
	}
	const rounding = 1e-6 // of a revolution
	turns := float64(r.offset)/trackBytes - (now+seek)/revolution + rounding
	return seek + (turns-math.Floor(turns)-rounding)*revolution
}

// park moves the head away from the last transfer.
func (h *head) park(radius float64) {
	*h = head{size: h.size, offset: -h.size, radius: radius}
}

// pass moves the head to the end of a request.
func (h *head) pass(r *request) {
	h.radius = h.radiusOf(r)
	h.offset, h.reading = r.end(), !r.write
}
