package placement

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	// preferBytes is how many bytes a disk may be ahead of its share and still be chosen for a file that already uses
	// it.
	preferBytes = 8 << 20
	// maxScan is the number of disks up to which all are compared for each block. That fills a small cluster more
	// evenly than chance does.
	maxScan = 64
	// maxDraws bounds the disks that are drawn for a block in search of one that is not ahead of its share.
	maxDraws = 4
)

// Want asks for disks for blocks of a span. It has the fields of raftshard.BlockChoice, which converts to it.
type Want struct {
	File      eggs.InodeID
	Parity    eggs.Parity
	BlockSize uint32        // bytes on each disk
	Class     uint8         // storage class
	ByDefault bool          // the span follows the default policy
	Blacklist []eggs.DiskID // not these
	Prefer    []eggs.DiskID // rather these
	Apart     []eggs.DiskID // they hold the span's other blocks
	Disks     []eggs.DiskID // exactly these, if any
	Shared    []eggs.DiskID // these, if they are as good as any: other blocks are sent to them at the same time
}

// Chooser chooses disks for blocks. The zero value is ready to use, and it is safe for concurrent use. It takes a lock
// only for the first span of a new map.
type Chooser struct {
	Cache
	mu      sync.Mutex // held while a ledger is made
	ledgers [sets][sizeClasses]atomic.Pointer[ledger]
	steps   atomic.Int64 // segments and disks that were looked at
}

// Choose picks a different disk for each block of a span. It spreads the blocks as evenly as possible over failure
// domains, and then over nodes, counting the span's existing blocks (Apart), so that the loss of either costs the
// fewest blocks. Among the disks that this leaves, each gets a share by its free space, but at most twice its share of
// the capacity. It slightly prefers disks that the file already uses, so that the loss of several disks affects fewer
// files. It fails with Kind NoSpace if there are too few disks.
func (c *Chooser) Choose(routes *wire.Routes, want Want, rnd *rand.Rand) ([]eggs.DiskID, error) {
	t := c.Table(routes)
	apart, blacklist := t.positions(want.Apart), t.positions(want.Blacklist)
	start := func(of set) *spread { return t.spread(of, want.BlockSize, apart, blacklist) }
	if len(want.Disks) > 0 {
		if err := t.checkNamed(want, t.most(apart), start); err != nil {
			return nil, err
		}
		return want.Disks, nil
	}
	of := t.tier(want, apart, start)
	s := start(of)
	p := picker{
		spread: s, ledger: c.ledger(s.pool, &c.ledgers[of][t.sizeClass(want.BlockSize)]), rnd: rnd,
		prefer: t.positions(want.Prefer), bytes: float64(max(want.BlockSize, eggs.PageSize)),
	}
	chosen := t.shared(want, of, start)
	for len(chosen) < want.Parity.Blocks() {
		best, ok := s.best()
		if !ok {
			return nil, t.shortage(want)
		}
		chosen = append(chosen, p.pick(best.rank))
		s.add(chosen[len(chosen)-1])
	}
	p.ledger.charge(chosen, int64(p.bytes))
	c.steps.Add(int64(s.steps))
	out := make([]eggs.DiskID, len(chosen))
	for k, i := range chosen {
		out[k] = t.disks[i].id()
	}
	rnd.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] }) // any disk may get data or parity
	return out, nil
}

// shared returns the positions of want.Shared, or nil unless they are in a set, can take the blocks, and spread the
// span as well as any.
func (t *Table) shared(want Want, of set, start func(set) *spread) []int {
	positions := t.positions(want.Shared)
	if len(positions) != want.Parity.Blocks() {
		return nil
	}
	s, worst := start(of), rank{}
	for _, i := range positions {
		r, ok := s.rankAt(i)
		if !ok {
			return nil
		}
		worst = worst.max(r)
		s.add(i)
	}
	if best, _ := start(of).fill(len(positions)); !worst.within(best) {
		return nil
	}
	return positions
}

// ledger returns the ledger of a pool, which replaces that of the previous map in slot.
func (c *Chooser) ledger(p *pool, slot *atomic.Pointer[ledger]) *ledger {
	if l := slot.Load(); l != nil && l.pool == p {
		return l
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := slot.Load(); l == nil || l.pool != p {
		slot.Store(newLedger(p, l))
	}
	return slot.Load()
}

// tier returns the set of disks for a span. With both classes of disks, small spans of the default policy go to flash
// and large ones don't, and a repaired block joins the class of the others. That holds only while the class spreads the
// span as well as all disks would.
func (t *Table) tier(want Want, apart []int, start func(set) *spread) set {
	if want.Class != eggs.ClassAny || !t.mixed {
		return setOf(want.Class)
	}
	onFlash := 0
	for _, i := range apart {
		if flashOnly.has(&t.disks[i]) {
			onFlash++
		}
	}
	small := want.BlockSize < wire.MinHDDBlock || want.Parity.D == 1 && want.BlockSize <= 2*wire.MinHDDBlock
	var tiers []set
	switch {
	case want.ByDefault && small, onFlash > 0 && onFlash == len(apart):
		tiers = []set{flashTier, bulkTier}
	case !t.flashFirst && (want.ByDefault || onFlash == 0 && len(apart) > 0):
		tiers = []set{bulkTier}
	default:
		return anyDisk
	}
	limit, _ := start(anyDisk).fill(want.Parity.Blocks())
	for _, of := range tiers {
		if worst, ok := start(of).fill(want.Parity.Blocks()); ok && worst.within(limit) {
			return of
		}
	}
	return anyDisk
}

// picker picks the disks of one span.
type picker struct {
	*spread
	ledger *ledger
	rnd    *rand.Rand
	prefer []int
	bytes  float64 // of a block
}

// pick returns a disk of the lowest rank, of which there is one.
func (p *picker) pick(lowest rank) int {
	best, high := -1, math.Inf(-1)
	// consider reports whether a disk is not ahead of its share, and remembers the one that is due first.
	consider := func(i int) bool {
		p.steps++
		credit := p.ledger.credit(i)
		if slices.Contains(p.prefer, i) {
			credit += preferBytes
		}
		// A little randomness keeps nodes with the same map from all choosing the same disk.
		noise := p.rnd.Float64() * p.bytes / 4
		if score := (credit - p.bytes/2 + noise) / p.pool.share(i); score > high {
			best, high = i, score
		}
		return credit >= 0
	}
	if p.pool.members <= maxScan {
		for _, g := range p.free {
			if g.rank == lowest {
				for i := range p.pool.each(g.extent) {
					consider(i)
				}
			}
		}
		return best
	}
	for _, i := range p.prefer {
		if r, ok := p.rankAt(i); ok && r == lowest && consider(i) {
			return i
		}
	}
	for range maxDraws {
		if i := p.draw(lowest, p.rnd); consider(i) {
			return i
		}
	}
	return best
}

// checkNamed fails unless the disks that a caller has named can take the blocks, and leave the span no more crowded
// than the Chooser would. have are the highest counts of the span's other blocks.
func (t *Table) checkNamed(want Want, have rank, start func(set) *spread) error {
	const op = "node.Choose"
	if len(want.Disks) != want.Parity.Blocks() {
		return eggs.E(op, eggs.Invalid, fmt.Sprintf("%d disks are named for %d blocks",
			len(want.Disks), want.Parity.Blocks()))
	}
	s, worst := start(setOf(want.Class)), have
	for _, id := range want.Disks {
		i, known := t.index[id]
		r, ok := s.rankAt(i)
		if !known || !ok {
			return eggs.E(op, eggs.NoSpace, fmt.Sprintf("disk %s can't take a block of the span", id))
		}
		worst = worst.max(r)
		s.add(i)
	}
	if best, _ := start(setOf(want.Class)).fill(len(want.Disks)); worst.compare(best.max(have)) > 0 {
		return eggs.E(op, eggs.NoSpace, fmt.Sprintf("the named disks would put %d blocks of the span in one failure "+
			"domain and %d on one node, and other disks spread it better", worst.domain, worst.node))
	}
	return nil
}

// shortage returns the error that says how many disks are needed, how many are available, and why the others are
// excluded.
func (t *Table) shortage(want Want) error {
	available, excluded := 0, map[string]int{}
	for i := range t.disks {
		d := &t.disks[i]
		if slices.Contains(want.Apart, d.id()) {
			continue
		}
		if why := exclusionReason(d, want); why != "" {
			excluded[why]++
		} else {
			available++
		}
	}
	if missing := int(t.routes.GetMemberDisks()) - len(t.disks); missing > 0 {
		excluded["not served"] = missing
	}
	need := fmt.Sprintf("a span of %s needs %d disks", want.Parity, want.Parity.Blocks())
	if len(want.Apart) > 0 {
		need = fmt.Sprintf("%d more blocks of a span need as many disks beside those that have the others",
			want.Parity.Blocks())
	}
	text := fmt.Sprintf("%s with %d bytes free each, there are %d", need, want.BlockSize, available)
	var why []string
	for _, reason := range slices.Sorted(maps.Keys(excluded)) {
		why = append(why, fmt.Sprintf("%d %s", excluded[reason], reason))
	}
	if len(why) > 0 {
		text += "; not counted: " + strings.Join(why, ", ")
	}
	return eggs.E("node.Choose", eggs.NoSpace, text)
}

// exclusionReason returns why a disk cannot accept a block, as a phrase that follows a number of disks, or "" if it
// can.
func exclusionReason(d *disk, want Want) string {
	switch {
	case !d.alive:
		return "unreachable"
	case !setOf(want.Class).has(d):
		return "of another storage class"
	case d.Free < uint64(want.BlockSize):
		return "full"
	case !d.Writable:
		return "not writable or draining"
	case slices.Contains(want.Blacklist, d.id()):
		return "that just failed the writer"
	}
	return ""
}
