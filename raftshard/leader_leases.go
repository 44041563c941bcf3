package raftshard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// Holders reaches the clients that hold leases.
type Holders interface {
	// Connected reports whether recalls reach a holder, as far as is known.
	Connected(holder uint64) bool
	// Process describes a holder that may be running and may change a volume. Otherwise it returns nil.
	Process(holder uint64, volume eggs.InodeID) *wire.Process
	// Recall sends a recall. It does not block, and may fail.
	Recall(holder uint64, r *wire.Recall)
}

type noHolders struct{}

func (noHolders) Connected(uint64) bool                      { return false }
func (noHolders) Process(uint64, eggs.InodeID) *wire.Process { return nil }
func (noHolders) Recall(uint64, *wire.Recall)                {}

// leaseTable has the leases that this leader has given in one term, and what it knows about registered clients.
type leaseTable struct {
	*lease.Table
	term      uint64
	inherited []uint64 // the holders that had write-behind when the term began

	mu   sync.Mutex
	open []*leaseChange // changes whose outcome is not known

	silent []uint64 // holders that later leaders will not wait for

	liveness liveness
}

// leaseTable returns the table of the present leadership. It fails as Group.Propose does when this node can't lead.
func (s *Shard) leaseTable(ctx context.Context) (*leaseTable, error) {
	term, since, err := s.group.Leadership(ctx)
	if err != nil {
		return nil, err
	}
	if t := s.leases.Load(); t != nil && t.term == term {
		return t, nil
	}
	s.newLeases.Lock()
	defer s.newLeases.Unlock()
	t := s.leases.Load()
	if t != nil && t.term >= term {
		return t, nil
	}
	var ready time.Time
	if s.machine.leased.Load() {
		ready = since.Add(lease.Lapse)
	}
	behind := *s.machine.behind.Load()
	t = &leaseTable{term: term, inherited: behind}
	t.Table = lease.NewTable(ready, behind, func(holder uint64, r lease.Recall) {
		s.holders.Recall(holder, s.wireRecall(term, r))
	})
	s.budget.Add(s.id, t.Table)
	s.leases.Store(t)
	if len(behind) > 0 {
		go s.stopOnPanic(func() { s.dropSilent(t) })
	}
	return t, nil
}

func (s *Shard) wireRecall(term uint64, r lease.Recall) *wire.Recall {
	return &wire.Recall{Group: uint32(s.id), Term: term, Number: r.Number, Inodes: r.Inodes, Read: r.Read}
}

// leaseChange is a change for which the leases of others are recalled.
type leaseChange struct {
	*lease.Change
	s       *Shard
	holder  uint64
	client  uint64
	scope   scope
	table   *leaseTable
	touched []lease.Touch // what it recalls
	changed []lease.Touch // of that, what it modifies
	lease   *wire.Lease   // what the holder gets; nil: it has no leases, or has to answer recalls first
}

// beginChange recalls the leases of others on what the verbs of a request change. The caller must Wait, and end it with
// finish.
func (s *Shard) beginChange(t *leaseTable, r *wire.ShardRequest) *leaseChange {
	holder := r.Holder
	c := &leaseChange{s: s, holder: holder, client: r.Client, table: t, changed: lease.Touched(r.Verbs)}
	c.scope = s.scopeOf(r.Confinement)
	outside := func(t lease.Touch) bool { return c.scope.excludes(t.Inode) }
	c.changed = slices.DeleteFunc(c.changed, outside)
	c.touched = append(slices.Clip(c.changed), slices.DeleteFunc(claimedDirs(t, r.Verbs), outside)...)
	noteCreated(t, r)
	if ids := lease.Inodes(c.touched); s.mayChangeUnsent(r, ids) {
		c.Change = t.Change(holder, ids)
	} else {
		c.Change = t.ChangeSent(holder, ids)
	}
	c.Answered = r.Answered
	c.unpin(r.Verbs)
	if holder != 0 {
		if generation, unanswered, ok := t.Renew(holder); ok && len(unanswered) == 0 {
			c.lease = &wire.Lease{Term: t.term, Generation: generation}
		}
	}
	return c
}

// waitError is the error of a request whose caller gave up before others' leases had ended.
func waitError(err error) error {
	return &eggs.Error{Op: "raftshard.Lease", Kind: eggs.Unavailable, Err: err}
}

// finish ends a change with the outcome of its proposal. When that is not known, the change may still come: until an
// entry that is proposed later is applied, or the leadership is over.
func (c *leaseChange) finish(err error) {
	if errors.Is(err, eggs.Indeterminate) && len(c.touched) > 0 {
		c.table.mu.Lock()
		defer c.table.mu.Unlock()
		c.table.open = append(c.table.open, c)
		return
	}
	c.End()
}

// unresolvedChanges returns the changes so far whose outcome is not known.
func (t *leaseTable) unresolvedChanges() []*leaseChange {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.open)
}

// resolve ends changes that came before an entry that is applied now.
func (t *leaseTable) resolve(earlier []*leaseChange) {
	if len(earlier) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open = slices.DeleteFunc(t.open, func(c *leaseChange) bool {
		over := slices.Contains(earlier, c)
		if over {
			c.End()
		}
		return over
	})
}

// fillReply adds to a holder's reply the new state of the names and inodes that its change touched.
func (c *leaseChange) fillReply(reply *wire.ShardReply) {
	unknown := func(t lease.Touch) bool { return !c.scope.includes(t.Inode) }
	c.changed = slices.DeleteFunc(slices.Clone(c.changed), unknown)
	if reply.Lease = c.lease; c.lease == nil || reply.Error != nil || len(c.changed) == 0 {
		return
	}
	for _, t := range c.changed {
		if t.Name != "" { // the first one is added below
			c.lease.Exclusive = c.table.exclusively(c.holder, t.Inode)
			break
		}
	}
	c.BeginReply()
	covered := map[uint64]bool{} // asked before the state is read
	for _, id := range lease.Inodes(c.changed) {
		covered[id] = c.Covers(id)
	}
	view := c.s.group.Local()
	defer view.Close()
	attrs := func(id uint64) {
		if at := attrOf(view, eggs.InodeID(id)); at != nil {
			c.lease.Attrs = append(c.lease.Attrs, at)
		}
	}
	for _, t := range c.changed {
		switch {
		case !covered[t.Inode]:
		case t.Name == "":
			attrs(t.Inode)
		case c.lease.Dir == 0:
			c.lease.Dir = t.Inode
			attrs(t.Inode)
			fallthrough
		case c.lease.Dir == t.Inode:
			c.lease.Entries = append(c.lease.Entries, c.entry(view, t))
		case c.Answered: // links in several directories: see lease.OfLink
			if !slices.ContainsFunc(c.lease.Attrs, func(a *wire.Attr) bool { return a.Id == t.Inode }) {
				attrs(t.Inode)
			}
			c.lease.Entries = append(c.lease.Entries, c.entry(view, t))
		}
	}
	c.lease.Behind = c.lease.Exclusive && c.lease.Dir != 0 && c.s.isBehind(c.table, c.holder) &&
		!reserves(view, eggs.InodeID(c.lease.Dir)) && !othersDecide(view, eggs.InodeID(c.lease.Dir), c.client) &&
		!hasObjectLocks(view, eggs.InodeID(c.lease.Dir)) && !c.s.machine.isGuarded(view, eggs.InodeID(c.lease.Dir))
}

// entry returns what a name is after the change.
func (c *leaseChange) entry(r statestore.Reader, t lease.Touch) *wire.Entry {
	dir, hash := eggs.InodeID(t.Inode), eggs.NameHash(t.Name)
	e := &wire.Entry{Name: t.Name, Hash: hash, Unleased: true}
	if edge, ok := load[EdgeRecord](r, nameKey(tableEdge, dir, hash, t.Name)); ok {
		e.Target, e.Time, e.Origin, e.ObjectLock = edge.Target, edge.Time, edge.Origin, edge.ObjectLock.wire()
		e.Anchor = edge.Anchor
		if id := eggs.InodeID(e.Target); id.Shard() == c.s.id && !id.IsDir() && e.Anchor == 0 && c.Covers(e.Target) {
			e.Attr = attrOf(r, id)
			e.Unleased = e.Attr == nil
		}
	}
	return e
}

// granted is a lease of a directory that is about to be sent to its holder.
type granted struct {
	lease.Grant
	table     *leaseTable
	exclusive bool
	onlyPin   bool // there is no lease, but the directory's permissions are pinned
}

// grant leases the directory that a query browses, if it can. It must be called before the state is read.
func (s *Shard) grant(ctx context.Context, b *wire.Browse, in scope) (*granted, error) {
	if b.GetHolder() == 0 || !s.holders.Connected(b.Holder) || !in.includes(b.Dir) {
		return nil, nil
	}
	t, err := s.leaseTable(ctx)
	if err != nil {
		return nil, err
	}
	late := b.Exclusive && !s.isBehind(t, b.Holder)
	if open := t.unresolvedChanges(); len(open) > 0 || late || !s.machine.leased.Load() {
		e := &wire.ShardEntry{
			Clock: int64(s.clock()), Version: s.version(), Request: &wire.ShardRequest{Shard: uint32(s.id)},
			Term: t.term, Leases: true, // the next leader must know that there are some
		}
		if late {
			e.Behind = []uint64{b.Holder}
		}
		if _, err := s.group.Propose(ctx, encode(e)); err != nil {
			return nil, err
		}
		t.resolve(open)
		if !s.machine.leased.Load() { // another leadership began
			return nil, nil
		}
	}
	g, ok := t.Grant(b.Holder, b.Dir)
	switch {
	case ok:
		return &granted{Grant: g, table: t, exclusive: b.Exclusive && t.exclusively(b.Holder, b.Dir)}, nil
	case b.Pin && t.PinPermissions(b.Holder, b.Client, b.Dir):
		return &granted{table: t, onlyPin: true}, nil
	}
	return nil, nil
}

// exclusively is Exclusively, except for an anchor: Stat of a stub reads that without waiting for its holder.
func (t *leaseTable) exclusively(holder, dir uint64) bool {
	return !eggs.InodeID(dir).IsAnchor() && t.Exclusively(holder, dir)
}

// confirmed reports whether this node still leads in the table's term.
func (s *Shard) confirmed(ctx context.Context, t *leaseTable) bool {
	now, err := s.leaseTable(ctx)
	return err == nil && now == t
}

// keep renews a holder's leases of this shard. The lease is nil when it has none, and is valid only after the holder
// has answered the recalls.
func (s *Shard) keep(ctx context.Context, holder uint64) (*wire.KeptLease, []*wire.Recall) {
	t := s.leases.Load()
	if t == nil {
		return nil, nil
	}
	generation, unanswered, ok := t.Renew(holder)
	if !ok {
		return nil, nil
	}
	var recalls []*wire.Recall
	for _, r := range unanswered {
		recalls = append(recalls, s.wireRecall(t.term, r))
	}
	if len(recalls) > 0 {
		return nil, recalls
	}
	view, err := s.group.Read(ctx) // a majority says that no later leader was elected before the holder asked
	if err != nil {
		return nil, nil
	}
	view.Close()
	if !s.confirmed(ctx, t) {
		return nil, nil
	}
	return &wire.KeptLease{Group: uint32(s.id), Term: t.term, Generation: generation, AwaitedPins: t.AwaitedPins()}, nil
}

// KeepLeases answers a holder for all shards of a node. shard returns one of them, or nil.
func KeepLeases(ctx context.Context, q *wire.KeepLeases, shard func(eggs.ShardID) *Shard) *wire.KeptLeases {
	for _, r := range q.GetAnswered() {
		if s := shard(eggs.ShardID(r.GetGroup())); s != nil && r.GetGroup() < eggs.Shards {
			if t := s.leases.Load(); t != nil && t.term == r.GetTerm() {
				if len(r.GetPins()) > 0 {
					t.NotePins(q.Holder, r.GetPinnedBy(), r.GetNumber(), r.GetPins(), time.Duration(r.GetPinnedNs()))
				}
				t.Answered(q.Holder, []uint64{r.GetNumber()})
			}
		}
	}
	if q.GetRelease() {
		releaseLeases(q.Holder, shard)
	}
	out := &wire.KeptLeases{}
	if q.GetOnlyAnswer() {
		return out
	}
	var mu sync.Mutex
	var all sync.WaitGroup
	for id := range eggs.Shards {
		s := shard(eggs.ShardID(id))
		if s == nil || !s.knowsHolder(q.Holder) {
			continue
		}
		all.Go(func() {
			var kept *wire.KeptLease
			var recalls []*wire.Recall
			s.stopOnPanic(func() { kept, recalls = s.keep(ctx, q.Holder) })
			mu.Lock()
			defer mu.Unlock()
			out.Unanswered = append(out.Unanswered, recalls...)
			if kept != nil {
				out.Groups = append(out.Groups, kept)
			}
		})
	}
	all.Wait()
	return out
}

// releaseLeases ends a holder's leases in all shards of a node.
func releaseLeases(holder uint64, shard func(eggs.ShardID) *Shard) {
	for id := range eggs.Shards {
		if s := shard(eggs.ShardID(id)); s != nil && s.knowsHolder(holder) {
			s.leases.Load().Release(holder)
		}
	}
}

// knowsHolder reports whether a holder has, or had, leases of this leadership. It is cheap.
func (s *Shard) knowsHolder(holder uint64) bool {
	t := s.leases.Load()
	return t != nil && t.Knows(holder)
}
