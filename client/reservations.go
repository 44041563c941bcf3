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
	removed chan struct{} // closed when another writer of this client may reserve the name

	// requesting holds a token during a request about the reservation, so that no renewal follows the release. It is no
	// mutex, since waiting for one stops the false clock of tests.
	requesting chan struct{}

	// Under reservations.mu.
	sess    *rpc.Session // that holds the reservation at the shard; nil: none does
	writers int          // that share it
	ending  bool         // it is being released, or has ended
}

// reservations are the reservations of one client.
type reservations struct {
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
			r = &reservation{reservedName: n, removed: make(chan struct{}), requesting: make(chan struct{}, 1)}
			r.writers = 1
			if t.byName == nil {
				t.byName = map[reservedName]*reservation{}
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

func (t *reservations) all() []*reservation {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.byName))
}

// share adds a writer to a reservation. It reports false if the reservation is ending.
func (t *reservations) share(r *reservation) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.writers++
	return !r.ending
}

// leave removes a writer from a reservation. It reports true if that was the last one, and the caller must release it.
func (t *reservations) leave(r *reservation) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.writers--; r.writers > 0 || r.ending {
		return false
	}
	r.ending = true
	return true
}

// beginEnd marks a reservation as ending for all its writers.
func (t *reservations) beginEnd(r *reservation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.ending = true
}

// remove forgets a reservation, which may be nil or forgotten already. No request about it is sent afterwards.
func (t *reservations) remove(r *reservation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r != nil && t.byName[r.reservedName] == r {
		r.ending, r.sess = true, nil
		delete(t.byName, r.reservedName)
		close(r.removed)
	}
}

func (t *reservations) session(r *reservation) *rpc.Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return r.sess
}

func (t *reservations) setSession(r *reservation, s *rpc.Session) {
	t.mu.Lock()
	defer t.mu.Unlock()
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
func (c *Client) release(ctx context.Context, r *reservation) {
	c.reserved.beginEnd(r)
	r.requesting <- struct{}{}
	defer func() { <-r.requesting }()
	defer c.reserved.remove(r)
	if s := c.reserved.session(r); s != nil {
		c.sendRelease(ctx, nil, s, r.reservedName)
	}
}

// sendRelease releases a name at the shard. pending is as for shardFor.
func (c *Client) sendRelease(ctx context.Context, pending *late, s *rpc.Session, n reservedName) {
	if _, err := c.shardFor(ctx, pending, n.dir.Shard(), s, n.releaseVerb()); err != nil {
		c.log.Warn("a name stays reserved until its session expires", "dir", n.dir, "name", n.name, "err", err)
	}
}

// releaseInBackground is release for a caller that does not wait.
func (c *Client) releaseInBackground(r *reservation) {
	c.reserved.beginEnd(r)
	if !c.spawn(func() {
		ctx, cancel := c.limit(c.ctx)
		defer cancel()
		c.release(ctx, r)
	}) {
		c.reserved.remove(r)
	}
}

// releaseAll releases all reservations before the client closes.
func (c *Client) releaseAll() {
	all := c.reserved.all()
	for _, r := range all {
		c.releaseInBackground(r)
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
