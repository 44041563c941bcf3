package lease

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
)

// Limits of a table.
const (
	// MaxLeases is how many leases there are, one for each directory and holder. A lease takes some 150 bytes, so a
	// node that leads 100 shards needs 240 MB for them at most. Beyond it others are recalled.
	MaxLeases = 1 << 14
	// maxPending is how many recalls a holder may leave unanswered. One with more has been away for long, and starts
	// anew.
	maxPending = 256
	// holderLife is how long a silent holder is remembered. A laptop sleeps over night.
	holderLife = 12 * time.Hour

	// A directory that is recalled barAfter times within barWindow is not leased for barTime. Otherwise each change
	// would cost a recall, and each look-up a question.
	barAfter  = 16
	barWindow = time.Second
	barTime   = time.Second
)

// Table is what a shard's leader has promised to whom, in one leadership.
type Table struct {
	send  func(holder uint64, r Recall)
	ready time.Time // changes wait until then
	late  []*recall // of all that holders have answered and not sent; others wait for that, too

	mu      sync.Mutex
	last    uint64 // the last number given to a recall or a generation
	holders map[uint64]*holder
	inodes  map[uint64]*inode
	files   map[uint64]int   // the files among inodes that are being changed, and by how many changes
	reading map[question]int // that are being answered
	leases  int
	changed []changed // what was changed lately and has a record still, in order
}

// changed is an inode whose record may be dropped from that time on.
type changed struct {
	id uint64
	at time.Time
}

// holder is a client that has leases, or had some.
type holder struct {
	id         uint64
	generation uint64
	heard      time.Time // when the last request came that was answered as a lease
	leases     int
	pending    map[uint64]*recall // by number
	sole       bool               // it has had an exclusive lease, and may have changes that it has not sent
	gone       bool               // it is forgotten; inodes may still name it
}

// inode is a directory that is leased, or an inode that is being changed.
type inode struct {
	holders  []*holder // of a directory
	sole     *holder   // whose lease is exclusive: nobody else has one
	common   time.Time // somebody else asked: until then nobody gets an exclusive lease
	changing int       // changes under way
	recalls  []*recall // for which changes wait
	hot      int       // changes since window that recalled somebody
	window   time.Time
	barred   time.Time // it is not leased until then
	listed   bool      // in Table.changed
}

// recall is a Recall that a holder has not answered yet.
type recall struct {
	Recall
	of    *holder
	sole  bool // it takes back an exclusive lease, so questions wait for it, too
	begun time.Time
	done  chan struct{} // closed when it is answered
	lapse time.Time     // nobody waits for it any longer
}

func byID(a, b *holder) int { return cmp.Compare(a.id, b.id) }

func (r *recall) over(now time.Time) bool {
	select {
	case <-r.done:
		return true
	default:
		return !now.Before(r.lapse)
	}
}

// NewTable returns the table of a new leader. send takes a recall to a holder as well as it can, and must not block.
// Changes and questions wait until ready, and until the holders in behind have sent what they have answered.
func NewTable(ready time.Time, behind []uint64, send func(holder uint64, r Recall)) *Table {
	t := &Table{
		send: send, ready: ready,
		holders: map[uint64]*holder{}, inodes: map[uint64]*inode{}, files: map[uint64]int{},
		reading: map[question]int{},
	}
	now := time.Now()
	for _, id := range behind {
		h := t.holder(id, now)
		t.last++
		r := &recall{
			Recall: Recall{Number: t.last}, of: h, sole: true, begun: now, lapse: now.Add(ContactTime),
			done: make(chan struct{}),
		}
		h.pending[r.Number] = r
		t.late = append(t.late, r)
		send(id, r.Recall)
	}
	return t
}

// Grant is a lease that the holder has not been told of yet.
type Grant struct {
	Generation uint64
	changing   []uint64 // files that were being changed when it was given
}

// Covers reports whether the lease holds for the attributes of a file too.
func (g *Grant) Covers(file uint64) bool { return !slices.Contains(g.changing, file) }

// Grant leases a directory to a holder whose request has come. What the holder is told must be read after that. It
// reports false when the directory can't be leased now.
func (t *Table) Grant(id, dir uint64) (Grant, bool) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	h, x := t.holder(id, now), t.inodes[dir]
	if len(h.pending) > 0 && h.silent(now) { // an answer was lost; it starts anew
		t.forget(h)
		h = t.holder(id, now)
	}
	if len(h.pending) > 0 || x != nil && (x.changing > 0 || now.Before(x.barred)) {
		return Grant{}, false
	}
	if x != nil && x.sole != nil && x.sole != h && !x.sole.gone {
		return Grant{}, false // the caller has not asked for it by Read
	}
	h.heard = now
	if x == nil {
		x = &inode{}
		t.inodes[dir] = x
	}
	had := len(x.holders)
	x.holders = slices.DeleteFunc(x.holders, func(h *holder) bool { return h.gone })
	t.leases -= had - len(x.holders)
	if !slices.Contains(x.holders, h) {
		x.holders = append(x.holders, h)
		h.leases++
		if t.leases++; t.leases > MaxLeases {
			t.evict(dir, now)
		}
	}
	g := Grant{Generation: h.generation}
	for file := range t.files {
		g.changing = append(g.changing, file)
	}
	return g, true
}

// trusted reports whether another holder may still trust what was recalled. Whoever has sent the recall may not have
// waited for the answer.
func (x *inode) trusted(but *holder, now time.Time) bool {
	return slices.ContainsFunc(x.recalls, func(r *recall) bool { return r.of != but && !r.over(now) })
}

// holder returns a holder's record. mu is held.
func (t *Table) holder(id uint64, now time.Time) *holder {
	if h := t.holders[id]; h != nil {
		return h
	}
	looks := 0
	for _, h := range t.holders { // a few each time, in no order
		if looks++; looks > 8 {
			break
		}
		if now.Sub(h.heard) > holderLife {
			t.forget(h)
		}
	}
	t.last++
	h := &holder{id: id, generation: t.last, heard: now, pending: map[uint64]*recall{}}
	t.holders[id] = h
	return h
}

// silent reports whether a holder that has recalls to answer trusts no lease any more, and nobody waits for it.
func (h *holder) silent(now time.Time) bool {
	for _, r := range h.pending {
		if r.sole && !r.over(now) {
			return false
		}
	}
	return !now.Before(h.heard.Add(Lapse))
}

// forget ends all leases of a holder. It gets another generation when it returns, by which it knows. mu is held.
func (t *Table) forget(h *holder) {
	h.gone = true // its leases count until they are dropped, so that the table stays bounded
	delete(t.holders, h.id)
}

// evict recalls some leases, those of other directories than keep, in no order. mu is held.
func (t *Table) evict(keep uint64, now time.Time) {
	n := 0
	for id, x := range t.inodes {
		if id == keep || x.changing > 0 {
			continue
		}
		t.recall(0, []uint64{id}, now)
		t.drop(id, now)
		if n++; n >= MaxLeases/64 {
			return
		}
	}
}

// drop removes an inode's record if it says nothing any more. mu is held.
func (t *Table) drop(id uint64, now time.Time) {
	x := t.inodes[id]
	x.recalls = slices.DeleteFunc(x.recalls, func(r *recall) bool { return r.over(now) })
	if x.changing == 0 && len(x.holders) == 0 && len(x.recalls) == 0 && !now.Before(x.barred) &&
		!now.Before(x.common) && now.Sub(x.window) > barWindow {
		delete(t.inodes, id)
	}
}

// dropLater drops the record of an inode that was changed when it says nothing any more. mu is held.
func (t *Table) dropLater(id uint64, now time.Time) {
	drop := func(id uint64) {
		t.drop(id, now)
		if x := t.inodes[id]; x != nil && !x.listed && x.changing == 0 && len(x.holders) == 0 {
			x.listed = true
			t.changed = append(t.changed, changed{id, now.Add(barWindow + barTime)})
		}
	}
	drop(id)
	for len(t.changed) > 0 && now.After(t.changed[0].at) {
		id := t.changed[0].id
		t.changed = t.changed[1:]
		if x := t.inodes[id]; x != nil {
			x.listed = false
			drop(id)
		}
	}
}

// recall takes inodes back from all holders but one, and returns the recalls that are not over, earlier ones included.
// mu is held.
func (t *Table) recall(but uint64, ids []uint64, now time.Time) (waits []*recall) {
	from, soles := map[*holder][]uint64{}, map[*holder]bool{}
	for _, id := range ids {
		x := t.inodes[id]
		for _, r := range x.recalls {
			if r.of.id != but && !r.over(now) && !slices.Contains(waits, r) {
				waits = append(waits, r)
			}
		}
		if !eggs.InodeID(id).IsDir() { // whoever has a lease in this shard may know a file's attributes
			for _, h := range t.holders {
				if h.id != but && (h.leases > 0 || len(h.pending) > 0) {
					from[h] = append(from[h], id)
					soles[h] = soles[h] || h.sole // it may have made the file
				}
			}
			continue
		}
		if x.sole != nil && x.sole.id != but {
			soles[x.sole], x.sole = true, nil
		}
		left := x.holders[:0]
		for _, h := range x.holders {
			switch {
			case h.gone:
				t.leases--
			case h.id == but:
				left = append(left, h)
			default:
				from[h] = append(from[h], id)
				h.leases--
				t.leases--
			}
		}
		x.holders = left
	}
	for _, h := range slices.SortedFunc(maps.Keys(from), byID) { // a simulation repeats exactly
		ids := from[h]
		if len(h.pending) >= maxPending && h.silent(now) { // earlier it may trust leases that nobody has recalled
			t.forget(h)
		}
		t.last++
		r := &recall{
			Recall: Recall{t.last, ids}, of: h, sole: soles[h], done: make(chan struct{}),
			begun: now, lapse: h.heard.Add(Lapse),
		}
		h.pending[r.Number] = r
		for _, id := range ids {
			x := t.inodes[id]
			x.recalls = append(x.recalls, r)
		}
		if !r.over(now) {
			waits = append(waits, r)
		}
		t.send(h.id, r.Recall)
	}
	return waits
}

// Answered notes that a holder has answered recalls.
func (t *Table) Answered(id uint64, numbers []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	if h == nil {
		return
	}
	for _, n := range numbers {
		if r := h.pending[n]; r != nil {
			delete(h.pending, n)
			close(r.done)
		}
	}
}

// Renew notes a request of a holder that is about to be answered as a lease, and returns its generation. If it has
// recalls to answer first, these are returned and its leases don't stand. ok is false for a holder without leases.
func (t *Table) Renew(id uint64) (generation uint64, unanswered []Recall, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	if h == nil {
		return 0, nil, false
	}
	now := time.Now()
	for _, r := range h.pending {
		unanswered = append(unanswered, r.Recall)
		if end := r.begun.Add(MaxFlush); r.sole && !r.over(now) { // it lives, and sends what it has
			r.lapse = now.Add(Lapse)
			if r.lapse.After(end) {
				r.lapse = end
			}
		}
	}
	slices.SortFunc(unanswered, func(a, b Recall) int { return cmp.Compare(a.Number, b.Number) })
	if len(unanswered) == 0 {
		h.heard = now
	}
	return h.generation, unanswered, true
}

// Knows reports whether a holder has leases, or had some.
func (t *Table) Knows(id uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.holders[id] != nil
}
