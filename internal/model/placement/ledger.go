package placement

import "sync/atomic"

// ledgerMemory is the number of bytes per disk after which a ledger has forgotten about half of a credit. It bounds how
// much a disk catches up after a time in which no span could use it.
const ledgerMemory = 256 << 20

// ledger compares the bytes that a Chooser has assigned to each disk of a pool with the disk's share. Unlike the free
// space that gossip reports, it is current, and it distinguishes disks that share a file system.
type ledger struct {
	pool     *pool
	carried  []float64 // by position: the credit that is left from earlier maps
	assigned []atomic.Int64
	total    atomic.Int64
}

// newLedger starts a ledger with the credits of an earlier one, which may be nil. A new disk has none.
func newLedger(p *pool, old *ledger) *ledger {
	disks := p.table.disks
	l := &ledger{pool: p, carried: make([]float64, len(disks)), assigned: make([]atomic.Int64, len(disks))}
	if old == nil || old.pool.members == 0 {
		return l
	}
	keep := 1 / (1 + float64(old.total.Load())/float64(old.pool.members)/ledgerMemory)
	for i := range p.each(extent{0, len(disks)}) {
		if was, ok := old.pool.table.index[disks[i].id()]; ok {
			l.carried[i] = keep * old.credit(was)
		}
	}
	return l
}

// credit returns how many bytes less than its share the disk at a position has been assigned.
func (l *ledger) credit(i int) float64 {
	return l.carried[i] + l.pool.share(i)*float64(l.total.Load()) - float64(l.assigned[i].Load())
}

// charge assigns bytes to each of the positions.
func (l *ledger) charge(positions []int, bytes int64) {
	for _, i := range positions {
		l.assigned[i].Add(bytes)
	}
	l.total.Add(bytes * int64(len(positions)))
}
