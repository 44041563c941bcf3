package repair

import (
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// pass is one scan of a shard's indexes, which repairs the spans of one urgency. A block is dead if it is damaged or on
// an absent or retired disk. A span's remaining parity is how many more blocks it can lose.
type pass int

// The passes, most urgent first.
const (
	// survey repairs spans with several dead blocks and no remaining parity. The indexes tell which few files can have
	// them. It also counts the files, and schedules noParityLeft and drain.
	survey pass = iota
	// newDamage repairs damage that was confirmed during the round, unless more urgent spans are waiting.
	newDamage
	// noParityLeft lists every file with a dead block, since no index has the parity of spans. It schedules the next
	// three passes where they have work.
	noParityLeft
	oneParityLeft
	twoParityLeft
	moreParityLeft
	drain // no dead block, but some on draining disks
	passes
)

// byParity reports whether a pass selects its spans by their remaining parity alone.
func (p pass) byParity() bool { return noParityLeft <= p && p <= moreParityLeft }

// hasParity reports whether a pass is for spans with a dead block and some remaining parity.
func (p pass) hasParity() bool { return p.byParity() && p != noParityLeft }

// passOf returns the pass that repairs a span of a file.
func (r *round) passOf(c candidate, s *client.BlockSpan, dead int, isBad func(position int) bool) pass {
	if dead == 0 {
		return drain
	}
	left := int(s.Parity.P) - dead
	if dead > 1 && left <= 0 && c.mayHave(survey) {
		return survey
	}
	// A second failed disk is absent only after an hour, and its blocks protect nothing meanwhile.
	missing, down := 0, *r.down.Load()
	for i, b := range s.Blocks {
		if down[eggs.DiskID(b.Disk)] || isBad(i) {
			missing++
		}
	}
	if missing <= int(s.Parity.P) { // otherwise it can't be rebuilt now, and would only delay others
		left = min(left, int(s.Parity.P)-missing)
	}
	return min(noParityLeft+pass(max(left, 0)), moreParityLeft)
}

// downDisks returns the disks that are retired, or that no node serves.
func downDisks(f *wire.Facts) map[eggs.DiskID]bool {
	down := map[eggs.DiskID]bool{}
	for _, d := range f.GetDisks() {
		if d.Retired || d.SilentSince != 0 {
			down[eggs.DiskID(d.Id)] = true
		}
	}
	return down
}
