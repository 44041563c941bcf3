package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

// closeReleaseTime bounds how long Client.Close waits for the shards to release names. It covers a failover. A name
// that is not released stays reserved until its session expires.
const closeReleaseTime = 2 * time.Second

// reservedName is a name in a directory.
type reservedName struct {
	dir  eggs.InodeID
	name string
}

// reservation keeps a name for an exclusive create. The shard decides between sessions. The writers of one client share
// a session, so the client decides between them.
type reservation struct {
	reservedName
	table   *reservations
	removed chan struct{} // closed when another writer of this client may reserve the name

	// requesting holds a token during a request about the reservation, so that no renewal follows the release. It is
	// not a mutex, since waiting for one stops the fake clock of tests.
	requesting chan struct{}

	// Guarded by table.mu.
	sess    *rpc.Session // that holds the reservation at the shard; nil: none does
	writers int          // that share it
	ending  bool         // it is being released, or has ended
}

// reservations are the reservations of one client.
type reservations struct {
	c      *Client
	mu     sync.Mutex
	byName map[reservedName]*reservation
}

// add registers a reservation with one writer. It waits for an earlier one that is being released, and fails with Kind
// Exist if that is still in use.
func (t *reservations) add(ctx context.Context, n reservedName) (*reservation, error) {
	for {
		t.mu.Lock()
		r := t.byName[n]
		if r == nil {
			r = &reservation{
				reservedName: n, table: t, writers: 1, removed: make(chan struct{}), requesting: make(chan struct{}, 1),
			}
			t.byName[n] = r
			t.mu.Unlock()
			return r, nil
		}
		ending := r.ending
		t.mu.Unlock()
		if !ending {
			return nil, eggs.E("client.Reserve", eggs.Exist, "another writer of this client has reserved the name")
		}
		select {
		case <-r.removed:
		case <-ctx.Done():
			return nil, rpc.TimeoutError(ctx, false, errors.New("an earlier reservation of the name is being released"))
		}
	}
}

// inUse returns the reservation of a name, or nil if there is none or it is ending.
func (t *reservations) inUse(n reservedName) *reservation {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.byName[n]; r != nil && !r.ending {
		return r
	}
	return nil
}

// share adds a writer to a reservation. It reports false if the reservation is ending.
func (r *reservation) share() bool {
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	r.writers++
	return !r.ending
}

// leave removes a writer from a reservation. It reports true if that was the last one, and the caller must release it.
func (r *reservation) leave() bool {
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	if r.writers--; r.writers > 0 || r.ending {
		return false
	}
	r.ending = true
	return true
}

// beginEnd marks a reservation as ending for all its writers.
func (r *reservation) beginEnd() {
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	r.ending = true
}

// remove forgets a reservation, if that has not happened yet. No request about it is sent afterwards.
func (r *reservation) remove() {
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	if r.table.byName[r.reservedName] == r {
		r.ending, r.sess = true, nil
		delete(r.table.byName, r.reservedName)
		close(r.removed)
	}
}

func (r *reservation) session() *rpc.Session {
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	return r.sess
}

func (r *reservation) setSession(s *rpc.Session) {
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	r.sess = s
}

func (n reservedName) reserveVerb() *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Reserve{Reserve: &wire.Reserve{Dir: uint64(n.dir), Name: n.name}}}
}

func (n reservedName) releaseVerb() *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Release{Release: &wire.Release{Dir: uint64(n.dir), Name: n.name}}}
}

// release ends a reservation at the shard, and then here: in the other order the release could end the reservation of
// the next writer.
func (r *reservation) release(ctx context.Context) {
	r.beginEnd()
	r.requesting <- struct{}{}
	defer func() { <-r.requesting }()
	defer r.remove()
	if s := r.session(); s != nil {
		r.sendRelease(ctx, nil, s)
	}
}

// sendRelease releases a name at the shard. pending is as in shardChange.
func (r *reservation) sendRelease(ctx context.Context, pending *pendingOp, s *rpc.Session) {
	c, ch := r.table.c, shardChange{shard: r.dir.Shard(), session: s, pending: pending}
	if _, err := c.commit(ctx, ch, r.releaseVerb()); err != nil {
		c.log.Warn("a name stays reserved until its session expires", "dir", r.dir, "name", r.name, "err", err)
	}
}

// releaseInBackground is release for a caller that does not wait.
func (r *reservation) releaseInBackground() {
	c := r.table.c
	r.beginEnd()
	if !c.spawn(func() {
		ctx, cancel := c.limit(c.ctx)
		defer cancel()
		r.release(ctx)
	}) {
		r.remove()
	}
}

// releaseAll releases all reservations before the client closes.
func (t *reservations) releaseAll() {
	t.mu.Lock()
	all := slices.Collect(maps.Values(t.byName))
	t.mu.Unlock()
	for _, r := range all {
		r.releaseInBackground()
	}
	timeout := time.NewTimer(closeReleaseTime)
	defer timeout.Stop()
	for _, r := range all {
		select {
		case <-r.removed:
		case <-timeout.C:
			return
		}
	}
}
