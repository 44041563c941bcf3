package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Reserver is a Writer that can move its reservation to another name. The writers of a Client implement it.
type Reserver interface {
	Writer
	// Reserve reserves a name as CreateOptions.Exclusive does, and then releases the name that was reserved before. It
	// does not rename the file. A name in another directory is for a later writer: see CreateOptions.Continues. Kind
	// Exist, after which nothing has changed.
	Reserve(ctx context.Context, dir eggs.InodeID, name string) error
}

var _ Reserver = (*writer)(nil)

// Reserve moves the writer's reservation to another name.
func (w *writer) Reserve(ctx context.Context, dir eggs.InodeID, name string) error {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	err := w.usable()
	if err == nil {
		err = w.reserve(ctx, reservedName{dir, name})
	}
	return failIn("Reserve", dir, name, err)
}

// reserve decides O_EXCL. The shard has committed the reservation when it returns, so neither a pause of this client
// nor a failover lets another client have the name.
func (w *writer) reserve(ctx context.Context, n reservedName) error {
	ctx, cancel := w.c.limit(ctx)
	defer cancel()
	r, err := w.c.reserved.add(ctx, n)
	if err != nil {
		return err
	}
	switch err := w.sendReserve(ctx, r); {
	case eggs.KindOf(err) == eggs.Indeterminate:
		r.releaseInBackground()
		return err
	case err != nil:
		r.remove()
		return err
	}
	if old := w.swapReservation(r); old != nil {
		old.release(ctx)
	}
	return nil
}

// sendReserve makes or renews a reservation at the shard.
func (w *writer) sendReserve(ctx context.Context, r *reservation) error {
	r.requesting <- struct{}{}
	defer func() { <-r.requesting }()
	if w.c.reserved.inUse(r.reservedName) != r {
		return eggs.E("client.Reserve", eggs.Canceled, "the reservation has been released")
	}
	if r.dir.Shard() == w.shard { // in the session that links the file
		_, err := w.request(ctx, func() []*wire.Verb {
			r.setSession(w.sess)
			return []*wire.Verb{r.reserveVerb()}
		})
		return err
	}
	s := r.session()
	if s == nil {
		var err error
		if s, err = w.c.rpc.Session(ctx, r.dir.Shard().Group()); err != nil {
			return err
		}
		r.setSession(s)
	}
	_, err := w.c.commit(ctx, shardChange{shard: r.dir.Shard(), session: s}, r.reserveVerb())
	return err
}

// shareReservation gives a new writer the reservation of an earlier one, if that is for its name.
func (w *writer) shareReservation(earlier Writer) {
	e, ok := earlier.(*writer)
	if !ok || e.c != w.c {
		return
	}
	if r := e.reservation(); r != nil && r.reservedName == (reservedName{w.dir, w.name}) && r.share() {
		w.res = r
	}
}

func (w *writer) reservation() *reservation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.res
}

func (w *writer) swapReservation(r *reservation) (old *reservation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old, w.res = w.res, r
	return old
}

// hasReservedName reports whether the name that the file will get is the one that it has reserved. mu is held.
func (w *writer) hasReservedName() bool {
	return w.res != nil && w.res.reservedName == reservedName{w.dir, w.name}
}

// Unreserve releases the reserved name, also for the writers that share it.
func (w *writer) Unreserve() {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	w.mu.Lock()
	open := w.state == writing
	w.mu.Unlock()
	if !open {
		return
	}
	if r := w.swapReservation(nil); r != nil {
		ctx, cancel := w.c.limit(w.c.ctx)
		defer cancel()
		r.release(ctx)
	}
}

// leaveReservation ends an abandoned writer's share of a reservation. The last writer releases the name.
func (w *writer) leaveReservation() {
	if r := w.swapReservation(nil); r != nil && r.leave() {
		r.releaseInBackground()
	}
}

// finishReservation ends the reservation of a file that has got its name, or will get it by write-behind. The request
// that links the file releases a name in the same directory.
func (w *writer) finishReservation() {
	if r := w.reservation(); r != nil && r.dir != w.dir {
		r.releaseInBackground()
	} else if r != nil {
		r.remove()
	}
}

// renewReservation renews the reservation in a request of its own, since it is refused when another client has taken
// the name without a reservation. wmu orders it before the link.
func (w *writer) renewReservation() error {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	r := w.reservation()
	if r == nil || w.ctx.Err() != nil || w.c.reserved.inUse(r.reservedName) != r {
		return nil
	}
	ctx, cancel := w.c.limit(w.ctx)
	defer cancel()
	return w.sendReserve(ctx, r)
}
