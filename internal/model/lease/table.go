package lease

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// Limits of a table.
const (
	// maxPending is how many recalls a holder may leave unacknowledged. One with more gets a new generation.
	maxPending = 256
	// maxPendingReads replaces maxPending at a recall for access times, which takes up to 8 KiB.
	maxPendingReads = 8
	// holderExpiry is how long a silent holder is remembered. A laptop may be suspended overnight.
	holderExpiry = 12 * time.Hour

	// A directory that is recalled hotRecalls times within hotWindow is not leased for hotBackoff. Otherwise each
	// change would cost a recall, and each lookup a request.
	hotRecalls = 16
	hotWindow  = time.Second
	hotBackoff = time.Second
)

// Table records the leases that a shard's leader has granted during one term.
type Table struct {
	send    func(holder uint64, r Recall)
	ready   time.Time // changes wait until then
	flushes []*recall // a new leader's requests to flush; reads and changes wait for those too

	mu      sync.Mutex
	last    uint64 // the last number given to a recall or a generation
	holders map[uint64]*holder
	inodes  map[uint64]*inode
	files   map[uint64]int // the files among inodes that are being changed, and by how many changes
	events  fileChanges
	reading map[reader]int // the number of reads in progress
	changed []changed      // recently changed inodes that still have a record, in order

	budget     *Budget             // nil: no limit
	bytes      atomic.Int64        // that count against it
	exclusives map[uint64]struct{} // has each inode with an exclusive lease or recall, and some others

	pins      map[Pin]pinned
	keptPins  int               // by the last sweep
	unpinning map[Pin]int       // the number of changes that need a pin's end
	awaited   map[Pin]time.Time // see AwaitedPins

	forgotten map[uint64]uint64 // the generations of forgotten holders that may have pending changes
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
	lastSeen   time.Time // when its leases were last granted or renewed
	lastRenew  time.Time // when it last asked for a renewal, even if that was refused
	leases     int
	files      fileSet            // whose attributes it may have cached
	pending    map[uint64]*recall // by number
	exclusive  bool               // it has had an exclusive lease, and may have pending changes
	moved      bool               // it has leased moved files, which leases does not count
	gone       bool               // it is forgotten; inodes may still name it
}

// inode is a directory that is leased, or an inode that is being changed.
type inode struct {
	holders     []*holder // of a directory
	exclusive   *holder   // whose lease is exclusive: nobody else has one
	sharedUntil time.Time // another client has read it: no exclusive lease until then
	changing    int       // changes in progress
	recalls     []*recall // for which changes wait
	hot         int       // changes since window that caused a recall
	window      time.Time
	hotUntil    time.Time // it is not leased until then
	unsent      bool      // of a file, at its latest change: its creator may not have sent its link yet
	listed      bool      // in Table.changed
}

// recall is a Recall that a holder has not acknowledged yet.
type recall struct {
	Recall
	holder    *holder
	exclusive bool // it revokes an exclusive lease, so reads wait for it too
	begun     time.Time
	done      chan struct{} // closed when it is acknowledged
	lapse     time.Time     // nobody waits for it any longer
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

// NewTable returns the table of a new leader. send delivers a recall on a best-effort basis, and must not block.
// Changes and reads wait until ready, and until the holders in writers have flushed their pending changes.
func NewTable(ready time.Time, writers []uint64, send func(holder uint64, r Recall)) *Table {
	t := &Table{
		send: send, ready: ready,
		holders: map[uint64]*holder{}, inodes: map[uint64]*inode{}, files: map[uint64]int{},
		reading: map[reader]int{}, forgotten: map[uint64]uint64{}, exclusives: map[uint64]struct{}{},
		pins: map[Pin]pinned{}, unpinning: map[Pin]int{}, awaited: map[Pin]time.Time{},
	}
	now := time.Now()
	for _, id := range writers {
		h := t.holder(id, now)
		t.last++
		r := &recall{
			Number: t.last, holder: h, exclusive: true, begun: now, lapse: now.Add(ContactTime),
			done: make(chan struct{}),
		}
		h.pending[r.Number] = r
		t.flushes = append(t.flushes, r)
		send(id, r.Recall)
	}
	return t
}

// Grant is a lease that has not been sent to its holder yet.
type Grant struct {
	Generation uint64
	changing   []uint64 // files that were being changed when it was granted
	seen       uint64   // fileChanges.count at that time
	t          *Table
	holder     *holder
}

// Covers reports whether the lease holds for the attributes of a file too. If so, their changes recall it from now on.
func (g *Grant) Covers(file uint64) bool {
	g.t.mu.Lock()
	defer g.t.mu.Unlock()
	g.holder.files.add(file)
	return !slices.Contains(g.changing, file) && !g.t.events.since(g.seen, file)
}

// NoteCreated records that a holder may have cached a file that it is about to link.
func (t *Table) NoteCreated(id, file uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.holders[id]; h != nil {
		h.files.add(file)
	}
}

// Grant leases a directory or a moved file to a holder. The state for the reply must be read afterwards. It returns
// false if the inode cannot be leased now.
func (t *Table) Grant(id, dir uint64) (Grant, bool) {
	var budget *Budget
	defer func() { budget.shrink(dir) }() // without mu
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	budget = t.budget
	h, x := t.holder(id, now), t.inodes[dir]
	if len(h.pending) > 0 && h.silent(now) { // an acknowledgement was lost: start a new generation
		t.forget(h)
		h = t.holder(id, now)
	}
	if len(h.pending) > 0 || x != nil && (x.changing > 0 || now.Before(x.hotUntil)) {
		return Grant{}, false
	}
	if x != nil && x.exclusive != nil && x.exclusive != h && !x.exclusive.gone {
		return Grant{}, false // the caller has not recalled it with Read
	}
	h.lastSeen = now
	if !eggs.InodeID(dir).IsDir() { // Covers records it
		h.moved = true
		return t.newGrant(h), true
	}
	if x == nil {
		x = &inode{}
		t.inodes[dir] = x
	}
	holders := slices.DeleteFunc(x.holders, func(h *holder) bool { return h.gone })
	if !slices.Contains(holders, h) {
		holders = append(holders, h)
		h.leases++
	}
	t.setHolders(x, holders)
	return t.newGrant(h), true
}

// newGrant notes the files that a lease cannot cover. mu is held.
func (t *Table) newGrant(h *holder) Grant {
	g := Grant{Generation: h.generation, seen: t.events.count, t: t, holder: h}
	for file := range t.files {
		g.changing = append(g.changing, file)
	}
	return g
}

// trusted reports whether another holder may still trust a recalled lease. The change that sent the recall may not have
// waited for the acknowledgement.
func (x *inode) trusted(except *holder, now time.Time) bool {
	return slices.ContainsFunc(x.recalls, func(r *recall) bool { return r.holder != except && !r.over(now) })
}

// holder returns a holder's record. mu is held.
func (t *Table) holder(id uint64, now time.Time) *holder {
	if h := t.holders[id]; h != nil {
		return h
	}
	samples := 0
	for _, h := range t.holders { // samples a few, in random order
		if samples++; samples > 8 {
			break
		}
		if now.Sub(h.lastSeen) > holderExpiry {
			t.forget(h)
		}
	}
	t.last++
	h := &holder{id: id, generation: t.last, lastSeen: now, pending: map[uint64]*recall{}}
	t.holders[id] = h
	return h
}

// silent reports whether the leases of a holder with unacknowledged recalls have expired, and nobody waits for it.
func (h *holder) silent(now time.Time) bool {
	for _, r := range h.pending {
		if r.exclusive && !r.over(now) {
			return false
		}
	}
	return !now.Before(h.lastSeen.Add(Lapse))
}

// forget ends all leases of a holder. It notices by its new generation when it returns. mu is held.
func (t *Table) forget(h *holder) {
	h.gone = true // its leases count until they are dropped, so that the table stays bounded
	delete(t.holders, h.id)
	t.noteForgotten(h)
}

// evict recalls so many bytes of leases, on random directories other than keep.
func (t *Table) evict(keep uint64, bytes int64) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	var ids []uint64
	for id, x := range t.inodes {
		if id == keep || x.changing > 0 || len(x.holders) == 0 {
			continue
		}
		ids = append(ids, id)
		if bytes -= bytesOf(len(x.holders)); bytes <= 0 {
			break
		}
	}
	t.recall(0, ids, 0, now)
	for _, id := range ids {
		if t.inodes[id] != nil {
			t.dropLater(id, now)
		}
	}
}

// drop removes an inode's record if it is no longer needed. mu is held.
func (t *Table) drop(id uint64, now time.Time) {
	x := t.inodes[id]
	x.recalls = slices.DeleteFunc(x.recalls, func(r *recall) bool { return r.over(now) })
	if x.changing == 0 && len(x.holders) == 0 && len(x.recalls) == 0 && !now.Before(x.hotUntil) &&
		!now.Before(x.sharedUntil) && now.Sub(x.window) > hotWindow {
		delete(t.inodes, id)
		delete(t.exclusives, id)
	}
}

// dropLater drops the record of an inode that was changed once it is no longer needed. mu is held.
func (t *Table) dropLater(id uint64, now time.Time) {
	drop := func(id uint64) {
		t.drop(id, now)
		if x := t.inodes[id]; x != nil && !x.listed && x.changing == 0 && len(x.holders) == 0 {
			x.listed = true
			t.changed = append(t.changed, changed{id, now.Add(hotWindow + hotBackoff)})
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

// recall recalls inodes from all holders but one, and returns the recalls to wait for, including earlier ones. read is
// as in Recall. mu is held.
func (t *Table) recall(except uint64, ids []uint64, read int64, now time.Time) (waits []*recall) {
	from, exclusives := map[*holder][]uint64{}, map[*holder]bool{}
	for _, id := range ids {
		x := t.inodes[id]
		for _, r := range x.recalls {
			if r.holder.id != except && !r.over(now) && !slices.Contains(waits, r) {
				waits = append(waits, r)
			}
		}
		if !eggs.InodeID(id).IsDir() {
			for _, h := range t.holders {
				mayKnow := h.files.mayHave(id) || x.unsent && h.exclusive
				if h.id != except && (h.leases > 0 || h.moved || len(h.pending) > 0) && mayKnow {
					from[h] = append(from[h], id)
					exclusives[h] = exclusives[h] || h.exclusive // it may have created the file
				}
			}
			continue
		}
		if x.exclusive != nil && x.exclusive.id != except {
			exclusives[x.exclusive], x.exclusive = true, nil
		}
		left := x.holders[:0]
		for _, h := range x.holders {
			switch {
			case h.gone:
			case h.id == except:
				left = append(left, h)
			default:
				from[h] = append(from[h], id)
				h.leases--
			}
		}
		t.setHolders(x, left)
	}
	limit := maxPending
	if read != 0 {
		limit = maxPendingReads
	}
	for _, h := range slices.SortedFunc(maps.Keys(from), byID) { // sorted, to keep simulations deterministic
		ids := from[h]
		if len(h.pending) >= limit && h.silent(now) { // until then it may trust leases that were not recalled
			t.forget(h)
		}
		t.last++
		r := &recall{
			Recall: Recall{t.last, ids, read}, holder: h, exclusive: exclusives[h], done: make(chan struct{}),
			begun: now, lapse: h.lastSeen.Add(Lapse),
		}
		if r.exclusive && h.lastRenew.After(h.lastSeen) { // it is alive, and flushing for an earlier recall
			r.lapse = h.lastRenew.Add(Lapse)
		}
		h.pending[r.Number] = r
		for _, id := range ids {
			x := t.inodes[id]
			if x.recalls = append(x.recalls, r); r.exclusive {
				t.exclusives[id] = struct{}{}
			}
		}
		if !r.over(now) {
			waits = append(waits, r)
		} else if read == 0 && !slices.ContainsFunc(ids, func(id uint64) bool { return eggs.InodeID(id).IsDir() }) {
			continue // its leases have expired, and it gets the recall when it renews them
		}
		t.send(h.id, r.Recall)
	}
	return waits
}

// Answered records that a holder has acknowledged recalls.
func (t *Table) Answered(id uint64, numbers []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(numbers, t.forgotten[id]) {
		delete(t.forgotten, id)
	}
	h := t.holders[id]
	if h == nil {
		return
	}
	for _, n := range numbers {
		if r := h.pending[n]; r != nil {
			t.acknowledge(r)
		}
	}
}

// Release forgets a holder that trusts none of its leases any more and has no pending changes. Nobody waits for it.
func (t *Table) Release(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.holders[id]; h != nil {
		for _, r := range h.pending {
			t.acknowledge(r)
		}
		t.forget(h)
	}
	delete(t.forgotten, id)
}

// acknowledge ends a recall. mu is held.
func (t *Table) acknowledge(r *recall) {
	delete(r.holder.pending, r.Number)
	close(r.done)
	t.dropRecalled(r)
}

// dropRecalled drops the directories that were kept only for a recall. The budget does not count those. mu is held.
func (t *Table) dropRecalled(r *recall) {
	now := time.Now()
	for _, id := range r.Inodes {
		if t.inodes[id] != nil && eggs.InodeID(id).IsDir() {
			t.drop(id, now)
		}
	}
}

// Renew renews a holder's leases and returns its generation. If it has unacknowledged recalls, Renew returns those
// instead and renews nothing. ok is false for an unknown holder.
func (t *Table) Renew(id uint64) (generation uint64, unanswered []Recall, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	if h == nil {
		return 0, nil, false
	}
	now := time.Now()
	h.lastRenew = now
	for _, r := range h.pending {
		unanswered = append(unanswered, r.Recall)
		if end := r.begun.Add(MaxFlush); r.exclusive && !r.over(now) { // it is alive and flushing
			if next := now.Add(Lapse); next.Before(end) {
				end = next
			}
			if end.After(r.lapse) { // a new leader's ContactTime is longer
				r.lapse = end
			}
		}
	}
	slices.SortFunc(unanswered, func(a, b Recall) int { return cmp.Compare(a.Number, b.Number) })
	if len(unanswered) == 0 {
		h.lastSeen = now
	}
	return h.generation, unanswered, true
}

// Knows reports whether a holder has leases, or had some.
func (t *Table) Knows(id uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.holders[id] != nil
}
