package client

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/gate"
	"eggsfs/internal/lru"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// leased is the metadata layer that serves reads from the cache of leased directories. Package lease has the rules.
type leased struct {
	metadata
	c       *Client
	holder  atomic.Pointer[holder]
	dirty   dirtyCache // set before the first request
	written *writtenDirs
	demand  *onDemand   // the layer above; nil unless leases begin on demand
	pins    atomic.Bool // the client's user pins directories

	fetches  gate.Flights[eggs.InodeID]
	unshared lru.Cache[eggs.InodeID, struct{}] // their last fetch would not have served other callers
}

// dirtyCache is what leased needs from the layer above it, which may apply changes to the cache before it sends them.
type dirtyCache interface {
	// beforeBrowse is called before a lease is requested. It may wait, and may ask for an exclusive lease.
	beforeBrowse(ctx context.Context, b *wire.Browse) error
	// isDirty reports whether flushRecalled has to commit changes before a recall is acknowledged.
	isDirty(h *holder, r *wire.Recall) bool
	flushRecalled(h *holder, r *wire.Recall)
	// awaitHolder waits for the changes that were applied under a holder's leases.
	awaitHolder(h *holder)
}

// neverDirty is the dirtyCache of a client without write-behind.
type neverDirty struct{}

func (neverDirty) beforeBrowse(context.Context, *wire.Browse) error { return nil }
func (neverDirty) isDirty(*holder, *wire.Recall) bool               { return false }
func (neverDirty) flushRecalled(*holder, *wire.Recall)              {}
func (neverDirty) awaitHolder(*holder)                              {}

func newLeased(c *Client, below metadata) *leased {
	l := &leased{metadata: below, c: c, dirty: neverDirty{}, written: newWrittenDirs()}
	l.unshared = lru.New[eggs.InodeID, struct{}](capacity.Of(maxUnsharedDirs))
	l.holder.Store(newHolder(l))
	return l
}

func (l *leased) lookupName(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	h := l.holder.Load()
	e, err := l.findName(ctx, h, dir, name)
	if err == nil && e.Attr == nil && e.Target.IsDir() {
		_, state, _ := cacheOf(h).Attr(uint64(e.Target))
		if state == lease.Miss && !h.leaseAhead(ctx, dir, e.Target) {
			h.subdirMissed(dir, e.Cursor)
		}
	}
	return e, err
}

// findName looks a name up in the cache, or else at the leader, which leases the directory if it can.
func (l *leased) findName(ctx context.Context, h *holder, dir eggs.InodeID, name string) (Entry, error) {
	var cached lease.Entry[Attr]
	hash := eggs.NameHash(name)
	got, hit, err := l.readOrFetch(ctx, h, dirQuery{dir: dir, name: name}, func() (s lease.State, left time.Duration) {
		cached, s, left = cacheOf(h).Lookup(uint64(dir), name, hash)
		return s, left
	})
	if hit {
		if cached.Target == 0 {
			return Entry{}, eggs.NotExist
		}
		return entryFrom(cached), nil
	}
	if got == nil {
		if err == nil {
			l.written.note(dir, nil)
			return l.metadata.lookupName(ctx, dir, name)
		}
		return Entry{}, err
	}
	if got.Only && got.Lease != nil {
		h.nameMissed(dir)
	}
	for _, w := range got.Entries {
		if w.Name == name {
			return entryOf(w), nil
		}
	}
	return Entry{}, eggs.NotExist
}

// entryFrom copies an entry of the cache, since callers may modify it.
func entryFrom(e lease.Entry[Attr]) Entry {
	out := Entry{Name: e.Name, Target: eggs.InodeID(e.Target), Time: eggs.Time(e.Time), Cursor: e.Hash}
	out.Origin, out.ObjectLock, out.Anchor = eggs.Time(e.Origin), e.ObjectLock, eggs.InodeID(e.Anchor)
	if e.Attr != nil {
		a := *e.Attr
		out.Attr = &a
	}
	return out
}

func (l *leased) cachedDir(dir eggs.InodeID, name string) eggs.InodeID {
	h := l.holder.Load()
	e, state, left := cacheOf(h).Lookup(uint64(dir), name, eggs.NameHash(name))
	if id := eggs.InodeID(e.Target); state == lease.Hit && id.IsDir() {
		h.renewSoon(dir.Shard().Group(), left)
		return id
	}
	return 0
}

func (l *leased) cachedEntry(dir eggs.InodeID, name string) (Entry, bool) {
	h := l.holder.Load()
	e, state, left := cacheOf(h).Lookup(uint64(dir), name, eggs.NameHash(name))
	if state != lease.Hit || e.Target == 0 {
		return Entry{}, false
	}
	h.renewSoon(dir.Shard().Group(), left)
	return entryFrom(e), true
}

// cachedAttr returns the attributes of an inode if a valid lease covers them.
func (l *leased) cachedAttr(id eggs.InodeID) (Attr, bool) {
	a, state, _ := cacheOf(l.holder.Load()).Attr(uint64(id))
	return a, state == lease.Hit
}

// stat leases a directory or a moved file. A file's attributes are cached only if its directory is leased.
func (l *leased) stat(ctx context.Context, id eggs.InodeID) (a Attr, err error) {
	h := l.holder.Load()
	read := func() (state lease.State, left time.Duration) {
		a, state, left = cacheOf(h).Attr(uint64(id))
		return state, left
	}
	if id.IsDir() {
		switch got, hit, err := l.readOrFetch(ctx, h, dirQuery{dir: id, limit: 1}, read); {
		case hit:
			return a, nil
		case got != nil || err != nil:
			return attrOf(got.GetDir()), err
		}
	} else if h.hit(ctx, id, read) {
		return a, nil
	} else if name := cacheOf(h).Moved(uint64(id)); name.Dir != 0 {
		h.renewSoon(eggs.InodeID(name.Dir).Shard().Group(), name.Left)
		e := Entry{Target: id}
		if err := h.leaseFar(ctx, id.Shard(), []*Entry{&e}); err != nil {
			return Attr{}, err
		} else if e.Attr != nil {
			return *e.Attr, nil
		}
	}
	return l.metadata.stat(ctx, id)
}

// maxLeaseBatch is how many directories statMany leases, since a program that has listed them usually enters them next.
// The rest costs one query per shard, which is cheaper.
const maxLeaseBatch = 256

func (l *leased) statMany(ctx context.Context, ids []eggs.InodeID) ([]Attr, error) {
	h, out := l.holder.Load(), make([]Attr, len(ids))
	var dirs, rest []int
	var restIDs []eggs.InodeID
	for i, id := range ids {
		switch a, state, _ := cacheOf(h).Attr(uint64(id)); {
		case state == lease.Hit:
			out[i] = a
		case id.IsDir() && len(dirs) < maxLeaseBatch:
			dirs = append(dirs, i)
		default:
			rest, restIDs = append(rest, i), append(restIDs, id)
		}
	}
	var subdirs []eggs.InodeID
	for _, i := range dirs {
		if !ids[i].IsAnchor() {
			subdirs = append(subdirs, ids[i])
		}
	}
	h.leaseSubdirs(ctx, subdirs)
	g, groupCtx := errgroup.WithContext(ctx)
	for _, i := range dirs {
		g.Go(func() (err error) {
			if out[i], err = l.stat(groupCtx, ids[i]); eggs.KindOf(err) == eggs.NotExist {
				out[i], err = Attr{}, nil
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	got, err := l.metadata.statMany(ctx, restIDs)
	for n, a := range got {
		out[rest[n]] = a
	}
	return out, err
}

func (l *leased) readDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (dirPage, error) {
	var cached []lease.Entry[Attr]
	var end bool
	h := l.holder.Load()
	q := dirQuery{dir: dir, after: after, limit: limit}
	got, hit, err := l.readOrFetch(ctx, h, q, func() (state lease.State, left time.Duration) {
		cached, end, state, left = cacheOf(h).List(uint64(dir), after, limit)
		return state, left
	})
	if hit {
		a, err := l.stat(ctx, dir)
		entries := make([]Entry, len(cached))
		for i, e := range cached {
			if !attrs {
				e.Attr = nil
			}
			entries[i] = entryFrom(e)
		}
		return dirPage{entries, a.Owner, end}, err
	}
	if got == nil {
		if err == nil {
			return l.metadata.readDir(ctx, dir, after, limit, attrs)
		}
		return dirPage{}, err
	}
	some, end := got.Entries, got.End
	for n := limit; n < len(some); n++ { // a small directory is returned whole; names with one hash stay together
		if some[n].Hash != some[n-1].Hash {
			some, end = some[:n], false
		}
	}
	if !attrs {
		for _, w := range some {
			w.Attr = nil
		}
	}
	return dirPage{entriesOf(some), eggs.InodeID(got.Dir.GetOwner()), end}, nil
}

func (l *leased) holderID() uint64 { return l.holder.Load().id }

// query names the holder, so that the leader does not recall this client's own exclusive leases.
func (l *leased) query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	return l.metadata.query(ctx, &wire.ShardQuery{Shard: q.Shard, Query: q.Query, Holder: l.holderID()})
}

func (l *leased) commit(ctx context.Context, ch shardChange) (*wire.ShardReply, error) {
	if ch.local == nil && len(ch.touched) == 0 { // it changes nothing that can be leased
		return l.metadata.commit(ctx, ch)
	}
	if ch.local == nil {
		ch.local = l.beginChange(ch.touched)
	}
	reply, err := l.metadata.commit(ctx, ch)
	ch.local.end(ch.shard, reply.GetLease(), err)
	return reply, err
}

func (l *leased) transact(ctx context.Context, r *wire.CdcRequest) (*wire.CdcReply, error) {
	touched, known := lease.TouchedByCDC(r)
	if !known || len(touched) == 0 { // this client's leases are recalled like any other
		r.Holder = 0
		return l.metadata.transact(ctx, r)
	}
	local := l.beginChange(touched)
	r.Holder = local.holder.id
	reply, err := l.metadata.transact(ctx, r)
	local.endTransaction(r, reply, err)
	return reply, err
}

// localChange is a change by this client that the cache tracks until its reply arrives.
type localChange struct {
	holder *holder
	trackedChange
	request *lease.Request
	ack     *registration.Acknowledgement // nil unless write-behind has applied it
}

// trackedChange is a lease.LocalChange. See cacheOf for the reason.
type trackedChange interface {
	End(*lease.Outcome[Attr])
	EndTransaction(lease.Entry[Attr], func(Attr) *Attr)
	Touched() []lease.Touch
	Dir() uint64
}

// beginChange must be called before a change is sent.
func (l *leased) beginChange(touched []lease.Touch) *localChange {
	h := l.holder.Load()
	change := cacheOf(h).Change(touched)
	return &localChange{h, change, &change.Request, nil}
}

// sending is called before each attempt of the request.
func (o *localChange) sending() { cacheOf(o.holder).Resend(o.request) }

// end updates the cache from the lease in a shard's reply, which may be nil.
func (o *localChange) end(shard eggs.ShardID, granted *wire.Lease, err error) {
	if granted == nil || err != nil && o.ack != nil { // a refusal confirms the lease, but not what write-behind assumed
		if eggs.KindOf(err) == eggs.Indeterminate { // first, so that no other goroutine leases what may still change
			o.holder.replace()
		}
		o.End(nil)
		return
	}
	out := &lease.Outcome[Attr]{
		Epoch: epochOf(shard, granted), Dir: granted.Dir, Exclusive: granted.Exclusive, WriteBehind: granted.Behind,
		Names: leasedEntries(granted.Entries), Attrs: map[uint64]*Attr{},
	}
	for _, w := range granted.Attrs {
		a := attrOf(w)
		out.Attrs[w.Id] = &a
	}
	o.End(out)
}

// endTransaction is end for an operation of the coordinator.
func (o *localChange) endTransaction(r *wire.CdcRequest, reply *wire.CdcReply, err error) {
	if err != nil {
		o.end(0, nil, err)
		return
	}
	e := lease.Entry[Attr]{Time: reply.Time}
	added := uint64(1)
	after := func(dir Attr) *Attr {
		switch changed := eggs.Time(reply.Time); {
		case changed == 0: // the reply has no time
			return nil
		case changed > dir.orderTime():
			dir.Mtime, dir.Ctime, dir.ofDir.committedCtime = changed, changed, 0
			dir.Links += added * min(dir.Links, 1)
		default: // they may or may not count it
			dir.Links = 0
		}
		return &dir
	}
	switch x := r.Op.(type) {
	case *wire.CdcRequest_Mkdir:
		e.Name, e.Target = x.Mkdir.Name, reply.Id
	case *wire.CdcRequest_AddLink:
		e.Name, e.Target, e.Anchor, added = x.AddLink.Name, reply.Stub.GetId(), reply.Stub.GetAnchor(), 0
	case *wire.CdcRequest_Rmdir:
		e.Name, added = x.Rmdir.Name, -added
	default:
		o.end(0, nil, nil)
		return
	}
	e.Hash = eggs.NameHash(e.Name)
	o.EndTransaction(e, after)
}
