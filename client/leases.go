package client

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/lease"
	"eggsfs/wire"
)

// leases are the directories that this client has leased, under one number as a holder. See package lease for the
// rules.
type leases struct {
	c      *Client
	holder uint64
	cache  *lease.Cache[Attr]

	mu      sync.Mutex
	nodes   map[eggs.NodeID]*leaseNode
	replace sync.Once
	ahead   lookAhead
	misses  map[eggs.InodeID]*missedDir
}

// leaseVersion is the first protocol version in which nodes lease directories.
const leaseVersion = 4

func newLeases(c *Client) *leases {
	return &leases{
		c: c, holder: c.o.Random() | 1, nodes: map[eggs.NodeID]*leaseNode{},
		misses: map[eggs.InodeID]*missedDir{},
		cache:  lease.NewCache(c.o.Clock, func(a *Attr) int64 { return int64(a.orderTime()) }),
	}
}

// bootClock returns a clock that goes on while the machine sleeps.
func bootClock() func() time.Duration {
	begin := time.Now()
	return func() time.Duration {
		var running, all unix.Timespec // in this order, so that a pause in between makes it later, never earlier
		if unix.ClockGettime(unix.CLOCK_MONOTONIC, &running) != nil ||
			unix.ClockGettime(unix.CLOCK_BOOTTIME, &all) != nil {
			return time.Since(begin)
		}
		return time.Since(begin) + time.Duration(all.Nano()-running.Nano())
	}
}

// renewHolder makes this client another holder, since a change may still come of which it does not know.
func (l *leases) renewHolder() {
	l.replace.Do(func() {
		l.cache.Close()
		l.c.leases.CompareAndSwap(l, newLeases(l.c))
		time.AfterFunc(lease.Lapse, l.close) // until then recalls are answered, so that nobody waits for them
	})
}

// close ends the connections by which recalls come.
func (l *leases) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.nodes {
		n.cancel()
	}
}

// lookup finds a name, with the attributes of its target.
func (l *leases) lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	if err := eggs.CheckName(name); err != nil {
		return Entry{}, err
	}
	for range lookupTries {
		e, err := l.name(ctx, dir, name)
		if err != nil || e.Attr != nil {
			return e, err
		}
		if _, known, _ := l.cache.Attr(uint64(e.Target)); known == lease.Unknown && e.Target.IsDir() {
			l.goAhead(dir, e.Cursor)
		}
		a, err := l.stat(ctx, e.Target)
		if eggs.KindOf(err) == eggs.NotExist {
			continue
		}
		if err != nil {
			return Entry{}, err
		}
		e.Attr = &a
		return e, nil
	}
	return Entry{}, eggs.NotExist
}

// name finds a name in what is leased, or asks. Attr is nil when the target's attributes are not covered by that.
func (l *leases) name(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	g, hash := dir.Shard().Group(), eggs.NameHash(name)
	for range lookupTries {
		e, known, left := l.cache.Lookup(uint64(dir), name, hash)
		if known == lease.Lapsed && l.renew(ctx, g) {
			continue
		}
		if known != lease.Known {
			break
		}
		l.renewSoon(g, left)
		if e.Target == 0 {
			return Entry{}, eggs.NotExist
		}
		return entryFrom(e), nil
	}
	return l.ask(ctx, dir, name)
}

// entryFrom copies an entry of the cache: callers may change what they get.
func entryFrom(e lease.Entry[Attr]) Entry {
	out := Entry{Name: e.Name, Target: eggs.InodeID(e.Target), Time: eggs.Time(e.Time), Cursor: e.Hash}
	if e.Attr != nil {
		a := *e.Attr
		out.Attr = &a
	}
	return out
}

// ask has the leader look a name up, and lease the directory if it can.
func (l *leases) ask(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	got, err := l.browse(ctx, &wire.Browse{Dir: uint64(dir), Name: name})
	if got == nil {
		if err == nil {
			return l.c.lookupName(ctx, dir, name)
		}
		return Entry{}, err
	}
	if got.Only && got.Lease != nil {
		l.missed(dir)
	}
	for _, w := range got.Entries {
		if w.Name == name {
			return entryOf(w), nil
		}
	}
	return Entry{}, eggs.NotExist
}

// stat returns attributes: of a directory by leasing it, of a file if its directory is leased, or else by asking.
func (l *leases) stat(ctx context.Context, id eggs.InodeID) (Attr, error) {
	for range lookupTries {
		a, known, left := l.cache.Attr(uint64(id))
		g := id.Shard().Group()
		if known == lease.Lapsed && l.renew(ctx, g) {
			continue
		}
		if known != lease.Known {
			break
		}
		l.renewSoon(g, left)
		return a, nil
	}
	if id.IsDir() {
		got, err := l.browse(ctx, &wire.Browse{Dir: uint64(id), Limit: 1})
		if got != nil || err != nil {
			return attrOf(got.GetDir()), err
		}
	}
	return l.c.stat(ctx, id)
}

// leaseAhead is how many directories are leased at once when a program looks at what it has listed. It goes into most
// of them next. For the others each shard is asked once, which costs less.
const leaseAhead = 256

// statMany fills in the attributes that are leased, and leases a few directories for that. It returns what is left.
func (l *leases) statMany(ctx context.Context, ids []eggs.InodeID, out []Attr) (left []int, err error) {
	var dirs []int
	for i, id := range ids {
		switch a, known, _ := l.cache.Attr(uint64(id)); {
		case known == lease.Known:
			out[i] = a
		case id.IsDir() && len(dirs) < leaseAhead:
			dirs = append(dirs, i)
		default:
			left = append(left, i)
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, i := range dirs {
		g.Go(func() error {
			a, err := l.stat(ctx, ids[i])
			if eggs.KindOf(err) != eggs.NotExist {
				out[i] = a
				return err
			}
			return nil
		})
	}
	return left, g.Wait()
}

// readDir lists a directory, as Client.ReadDir does.
func (l *leases) readDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (
	entries []Entry, owner eggs.InodeID, end bool, err error,
) {
	g := dir.Shard().Group()
	for range lookupTries {
		list, end, known, left := l.cache.List(uint64(dir), after, limit)
		if known == lease.Lapsed && l.renew(ctx, g) {
			continue
		}
		if known != lease.Known {
			break
		}
		l.renewSoon(g, left)
		a, err := l.stat(ctx, dir)
		if err != nil {
			return nil, 0, false, err
		}
		entries = make([]Entry, len(list))
		for i, e := range list {
			if !attrs {
				e.Attr = nil
			}
			entries[i] = entryFrom(e)
		}
		return entries, a.Owner, end, nil
	}
	got, err := l.browse(ctx, &wire.Browse{Dir: uint64(dir), After: after, Limit: uint32(limit)})
	if got == nil {
		return nil, 0, false, err
	}
	some, end := got.Entries, got.End
	for n := limit; n < len(some); n++ { // a small directory is answered whole; names of one hash stay together
		if some[n].Hash != some[n-1].Hash {
			some, end = some[:n], false
		}
	}
	entries = make([]Entry, len(some))
	for i, w := range some {
		if !attrs {
			w.Attr = nil
		}
		entries[i] = entryOf(w)
	}
	return entries, eggs.InodeID(got.Dir.GetOwner()), end, nil
}

// browse asks the leader about a directory. It returns nil without an error when the leader is of an earlier version.
func (l *leases) browse(ctx context.Context, b *wire.Browse) (*wire.Browsed, error) {
	dir := eggs.InodeID(b.Dir)
	if !dir.IsDir() {
		return nil, eggs.NotDir
	}
	n := l.node(dir.Shard().Group())
	if n == nil || !n.ready(ctx) {
		return nil, nil
	}
	if err := l.c.settle(ctx, []uint64{b.Dir}); err != nil {
		return nil, err
	}
	b.Exclusive = b.Exclusive || l.c.behind != nil && l.c.behind.isNew(dir)
	b.Holder = l.holder
	q := l.cache.Ask()
	answer := func() wire.Message {
		l.cache.Again(&q)
		return newShardAnswer()
	}
	msg, err := l.c.rpc.Query(ctx, dir.Shard().Group(), wire.MethodShardQuery,
		&wire.ShardQuery{Shard: uint32(dir.Shard()), Query: &wire.ShardQuery_Browse{Browse: b}}, answer, queryRefusal)
	ans, _ := msg.(*wire.ShardAnswer)
	got := ans.GetBrowse()
	if err == nil && got.GetDir() != nil && got.Lease == nil {
		a := attrOf(got.Dir)
		l.cache.Unleased(q, b.Dir, &a)
		return got, nil
	}
	if err != nil || got == nil {
		l.cache.Failed(q)
		if eggs.KindOf(err) == eggs.Invalid && ans != nil { // another leader, of an earlier version
			return nil, nil
		}
		return got, err
	}
	l.cache.Told(q, standOf(dir, got.Lease), toldOf(b, got))
	return got, nil
}

// exclusively leases a directory that this client is about to change. It reports whether changes may be shown
// before they are sent.
func (l *leases) exclusively(ctx context.Context, dir eggs.InodeID) bool {
	if !l.c.behind.mayAsk(dir) {
		return false
	}
	_, err := l.browse(ctx, &wire.Browse{Dir: uint64(dir), Limit: 1, Exclusive: true})
	return err == nil && l.cache.MayShow(uint64(dir))
}

func standOf(in eggs.InodeID, w *wire.Lease) lease.Stand {
	return lease.Stand{Group: uint32(in.Shard()), Term: w.Term, Generation: w.Generation}
}

// toldOf converts what a leader told of a directory.
func toldOf(b *wire.Browse, got *wire.Browsed) lease.Told[Attr] {
	a := attrOf(got.Dir)
	t := lease.Told[Attr]{
		Dir: b.Dir, Attr: &a, Exclusive: got.Lease.Exclusive, Behind: got.Lease.Behind,
		Only: got.Only, To: 1<<64 - 1, Names: leasedEntries(got.Entries),
	}
	if b.Name == "" {
		t.After = b.After
	}
	if n := len(got.Entries); !got.End && n > 0 {
		t.To = got.Entries[n-1].Hash
	}
	if got.Only && len(got.Entries) == 0 {
		t.Names = []lease.Entry[Attr]{{Name: b.Name, Hash: eggs.NameHash(b.Name)}}
	}
	return t
}

func leasedEntries(list []*wire.Entry) []lease.Entry[Attr] {
	all := make([]lease.Entry[Attr], len(list))
	for i, w := range list {
		all[i] = lease.Entry[Attr]{Name: w.Name, Hash: w.Hash, Target: w.Target, Time: w.Time, Locked: w.Locked}
		if w.Attr != nil && !w.Unleased {
			a := attrOf(w.Attr)
			all[i].Attr = &a
		}
	}
	return all
}

// ownChange marks what a change of this client touches, until it is answered.
type ownChange struct {
	l *leases
	*lease.OwnChange[Attr]
}

// beginChange must be called before a change is sent. It returns nil when that touches nothing that can be leased.
func (c *Client) beginChange(touched []lease.Touch) *ownChange {
	l := c.leases.Load()
	if l == nil || len(touched) == 0 {
		return nil
	}
	return &ownChange{l, l.cache.Change(touched)}
}

// ownChange is beginChange, except for the first request of a write-behind change: that change began when the cache
// applied it. pending may be nil.
func (c *Client) ownChange(pending *late, touched []lease.Touch) *ownChange {
	if pending != nil && len(touched) > 0 && pending.told.CompareAndSwap(false, true) {
		return pending.own
	}
	return c.beginChange(touched)
}

// holder is the number that the change carries.
func (o *ownChange) holder() uint64 {
	if o == nil {
		return 0
	}
	return o.l.holder
}

// sending notes when the request is sent.
func (o *ownChange) sending() {
	if o != nil {
		o.l.cache.Again(&o.Question)
	}
}

// end works in what the leader told of the change.
func (o *ownChange) end(shard eggs.ShardID, told *wire.Lease, err error) {
	if o == nil {
		return
	}
	if told == nil {
		if eggs.KindOf(err) == eggs.Indeterminate { // first, so that no other thread leases again what may still change
			o.l.renewHolder()
		}
		o.End(nil)
		return
	}
	out := &lease.Outcome[Attr]{
		Stand: lease.Stand{Group: uint32(shard), Term: told.Term, Generation: told.Generation},
		Dir:   told.Dir, Exclusive: told.Exclusive, Behind: told.Behind,
		Names: leasedEntries(told.Entries), Attrs: map[uint64]*Attr{},
	}
	for _, w := range told.Attrs {
		a := attrOf(w)
		out.Attrs[w.Id] = &a
	}
	o.End(out)
}
