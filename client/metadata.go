package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// metadata is one layer of the client's access to names and attributes. Each layer embeds the one below it, and
// overrides only what it changes:
//
//	writeBehind   acknowledges changes before they are committed, and orders all other requests after them
//	onDemand      in place of writeBehind: decides when leases begin, and releases them at the end
//	leased        serves reads from the lease cache, and keeps that consistent with the client's own changes
//	direct        turns operations into requests, and sends them
//
// Only direct is required. An operation travels down until a layer can serve it. Every request enters at the top,
// even one that direct builds, so that it is ordered after pending changes and reflected in the cache.
type metadata interface {
	// lookupName finds an entry. Attr is nil if the target's attributes need a separate stat.
	lookupName(ctx context.Context, dir eggs.InodeID, name string) (Entry, error)
	stat(ctx context.Context, id eggs.InodeID) (Attr, error)
	statMany(ctx context.Context, ids []eggs.InodeID) ([]Attr, error)
	// readDir returns a page. Even with attrs, some entries may lack them.
	readDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (dirPage, error)
	// cachedDir returns the directory that a name refers to if that is known without a request, and otherwise 0.
	cachedDir(dir eggs.InodeID, name string) eggs.InodeID
	// cachedEntry returns the entry of a name if that is known without a request.
	cachedEntry(dir eggs.InodeID, name string) (Entry, bool)

	unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error
	rename(ctx context.Context, r *wire.RenameFile) error
	setAttr(ctx context.Context, id eggs.InodeID, s SetAttr) (Attr, error)

	// query sends a read to a shard, commit a change to a shard, and transact a change to the coordinator.
	query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error)
	commit(ctx context.Context, ch shardChange) (*wire.ShardReply, error)
	transact(ctx context.Context, r *wire.CdcRequest) (*wire.CdcReply, error)

	// holderID is the client's identity as a lease holder, or 0.
	holderID() uint64
	// flushPending waits for the pending changes in some directories and on some files.
	flushPending(ctx context.Context, ids []uint64) error
	// pendingCount returns the number of changes that are acknowledged but not committed.
	pendingCount() int
	// awaitCommit waits until any pending change ends. It returns false if g has none, or if ctx is done first.
	awaitCommit(ctx context.Context, g eggs.GroupID) bool
	// sync waits for all pending changes. close does so for the last time.
	sync(ctx context.Context) error
	close() error
}

// dirPage is the result of ReadDir.
type dirPage struct {
	entries []Entry
	owner   eggs.InodeID
	end     bool
}

// stackLayers builds the layers that the client's options ask for.
func (c *Client) stackLayers() {
	c.direct = namespace{&direct{c}}
	c.meta = c.direct
	if !c.o.WriteBehind && !c.o.Lease && !c.o.LeaseOnDemand {
		return
	}
	c.leased = newLeased(c, c.direct.metadata)
	switch {
	case c.o.WriteBehind:
		c.writeBehind = newWriteBehind(c.leased)
		c.meta = namespace{c.writeBehind}
	case c.o.Lease:
		c.meta = namespace{c.leased}
	default:
		c.leased.demand = &onDemand{leased: c.leased}
		c.meta = namespace{c.leased.demand}
	}
}

// namespace is a layer together with the operations that are composed of its methods.
type namespace struct{ metadata }

// lookupTries bounds the retries of an operation that loses a race with another client, such as a lookup whose target
// is removed before its attributes are read.
const lookupTries = 8

// lookup finds an entry and the attributes of its target.
func (n namespace) lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	if err := eggs.CheckName(name); err != nil {
		return Entry{}, err
	}
	locked := false
	for range lookupTries {
		e, err := n.lookupName(ctx, dir, name)
		if err != nil || e.Attr != nil {
			return e, err
		}
		if e.Anchor != 0 {
			e.Attr, err = n.linkedFile(ctx, e.Anchor)
		} else {
			e.Attr = &Attr{}
			*e.Attr, err = n.stat(ctx, e.Target)
		}
		if locked = e.locked && e.Anchor == 0; eggs.KindOf(err) == eggs.NotExist {
			continue
		}
		if err != nil {
			return Entry{}, err
		}
		return e, nil
	}
	if locked { // a stalled rename has removed the directory that it replaces, and the collector has deleted that
		return Entry{}, eggs.E("", eggs.Locked, "an unfinished rename or rmdir is changing the name")
	}
	return Entry{}, eggs.NotExist
}
