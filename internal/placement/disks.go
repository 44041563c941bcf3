package placement

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"eggsfs/eggs"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// Weights for the choice of disks.
const (
	// fillTolerance is the difference in utilization from the emptiest disk that is ignored. Gossip reports free space
	// with a delay, and is only about this accurate.
	fillTolerance = 0.03
	// preferBytes is how many more bytes than other disks a disk may have been assigned and still be chosen for a file
	// that already uses it.
	preferBytes = 8 << 20
)

// Chooser chooses disks for blocks. The zero value is ready to use, and it is safe for concurrent use.
type Chooser struct {
	mu sync.Mutex
	// assigned is how many bytes the Chooser has assigned to each disk. Unlike the free space that gossip reports, it
	// is current, and it distinguishes disks that share a file system.
	assigned map[eggs.DiskID]uint64
}

// Choose picks a different disk for each block of a span. It spreads the blocks over failure domains as evenly as
// possible, counting the span's existing blocks (Apart), so that the loss of one domain costs the fewest blocks. Within
// a domain it prefers the least utilized disks, so that all fill evenly. It slightly prefers disks that the file
// already uses, so that the loss of several disks affects fewer files. It fails with Kind NoSpace if there are too few
// disks.
func (c *Chooser) Choose(routes *wire.Routes, want raftshard.BlockChoice, rnd *rand.Rand) (
	[]eggs.DiskID, error,
) {
	c.mu.Lock()
	defer c.mu.Unlock()
	need := want.Parity.Blocks()
	domains, excluded := c.candidates(routes, want, rnd)
	limit := domainLimit(domains, need)
	if limit == 0 {
		return nil, eggs.E("node.Choose", eggs.NoSpace, describeShortage(domains, excluded, want))
	}
	out := pick(domains, limit, need)
	rnd.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] }) // any disk may get data or parity
	for _, d := range out {
		if c.assigned == nil {
			c.assigned = make(map[eggs.DiskID]uint64)
		}
		c.assigned[d] += uint64(want.BlockSize)
	}
	return out, nil
}

// candidate is a disk that a block may go to.
type candidate struct {
	id    eggs.DiskID
	score float64 // a fraction of its capacity; the lowest is chosen first
}

// domain holds the disks of one failure domain that can accept a block.
type domain struct {
	used  int // blocks of the span already in the domain
	disks []candidate
}

// describeShortage says how many disks are needed, how many are available, and why the others are excluded.
func describeShortage(domains map[string]*domain, excluded map[string]int, want raftshard.BlockChoice) string {
	available := 0
	for _, d := range domains {
		available += len(d.disks)
	}
	need := fmt.Sprintf("a span of %s needs %d disks", want.Parity, want.Parity.Blocks())
	if len(want.Apart) > 0 {
		need = fmt.Sprintf("%d more blocks of a span need as many disks beside those that have the others",
			want.Parity.Blocks())
	}
	text := fmt.Sprintf("%s with %d bytes free each, there are %d", need, want.BlockSize, available)
	if len(excluded) == 0 {
		return text
	}
	var why []string
	for _, reason := range slices.Sorted(maps.Keys(excluded)) {
		why = append(why, fmt.Sprintf("%d %s", excluded[reason], reason))
	}
	return text + "; not counted: " + strings.Join(why, ", ")
}

// exclusionReason returns why a disk cannot accept a block, as a phrase that follows a number of disks, or "" if it
// can.
func exclusionReason(d *wire.RouteDisk, alive bool, want raftshard.BlockChoice) string {
	switch {
	case !alive:
		return "unreachable"
	case want.Class != eggs.ClassAny && uint8(d.Class) != want.Class:
		return "of another storage class"
	case d.Free < uint64(want.BlockSize):
		return "full"
	case !d.Writable:
		return "not writable or draining"
	case slices.Contains(want.Blacklist, eggs.DiskID(d.Id)):
		return "that just failed the writer"
	}
	return ""
}

// candidates groups the disks that can accept a block by failure domain, and counts the others by reason.
func (c *Chooser) candidates(routes *wire.Routes, want raftshard.BlockChoice, rnd *rand.Rand) (
	map[string]*domain, map[string]int,
) {
	domains := map[string]*domain{}
	alive := map[uint64]bool{}
	for _, n := range routes.GetNodes() {
		alive[n.Id] = n.Alive
	}
	least, excluded := 1.0, map[string]int{}
	var usable []*wire.RouteDisk
	for _, d := range routes.GetDisks() {
		id := eggs.DiskID(d.Id)
		in := domains[domainOfDisk(d)]
		if in == nil {
			in = &domain{}
			domains[domainOfDisk(d)] = in
		}
		if slices.Contains(want.Apart, id) {
			in.used++
			continue
		}
		if why := exclusionReason(d, alive[d.Node], want); why != "" {
			excluded[why]++
			continue
		}
		usable = append(usable, d)
		least = min(least, utilization(d))
	}
	for _, d := range usable {
		id, size := eggs.DiskID(d.Id), float64(max(d.Capacity, d.Free, 1))
		score := max(0, utilization(d)-least-fillTolerance) + float64(c.assigned[id])/size
		// A little randomness keeps nodes with the same routes from all choosing the same disk.
		score += rnd.Float64() * float64(want.BlockSize) / 4 / size
		if slices.Contains(want.Prefer, id) {
			score -= preferBytes / size
		}
		in := domains[domainOfDisk(d)]
		in.disks = append(in.disks, candidate{id, score})
	}
	return domains, excluded
}

// domainOfDisk returns a disk's failure domain.
func domainOfDisk(d *wire.RouteDisk) string {
	return d.Domain
}

// utilization returns the fraction of a disk that is in use, according to gossip.
func utilization(d *wire.RouteDisk) float64 {
	return 1 - float64(d.Free)/float64(max(d.Capacity, d.Free, 1))
}

// domainLimit returns the lowest limit of blocks per domain that still leaves a disk for each of need blocks. It
// returns 0 if there are too few disks.
func domainLimit(domains map[string]*domain, need int) int {
	most := 0
	for _, d := range domains {
		most = max(most, d.used+len(d.disks))
	}
	for limit := 1; limit <= most; limit++ {
		slots := 0
		for _, d := range domains {
			slots += min(max(0, limit-d.used), len(d.disks))
		}
		if slots >= need {
			return limit
		}
	}
	return 0
}

// pick chooses need disks in rounds of one per domain, lowest score first, with at most limit blocks in a domain.
func pick(domains map[string]*domain, limit, need int) []eggs.DiskID {
	type choice struct {
		candidate
		round int // the domain's n-th block of the span
	}
	var all []choice
	for _, d := range domains {
		slices.SortFunc(d.disks, func(a, b candidate) int { return cmp.Compare(a.score, b.score) })
		for i, c := range d.disks[:min(max(0, limit-d.used), len(d.disks))] {
			all = append(all, choice{c, d.used + i})
		}
	}
	slices.SortFunc(all, func(a, b choice) int {
		return cmp.Or(cmp.Compare(a.round, b.round), cmp.Compare(a.score, b.score))
	})
	out := make([]eggs.DiskID, 0, need)
	for _, c := range all[:need] {
		out = append(out, c.id)
	}
	return out
}
