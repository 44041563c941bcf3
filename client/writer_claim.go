package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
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

// Mover is a Writer that can follow the rename or removal of its unpublished file. The writers of a Client implement
// it. Both methods also end the reservation and registration of the writers that share them.
type Mover interface {
	Writer
	// Move is Reserver.Reserve for a name that is not exclusive: it keeps dir from being removed, and ends
	// CreateOptions.IfAbsent.
	Move(ctx context.Context, dir eggs.InodeID, name string) error
	// Detach is for a file that will get no name. It no longer keeps a name or a directory when Detach returns.
	Detach()
}

var (
	_ Reserver = (*writer)(nil)
	_ Mover    = (*writer)(nil)
)

// Reserve moves the writer's reservation to another name.
func (w *writer) Reserve(ctx context.Context, dir eggs.InodeID, name string) error {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	err := w.usable()
	if err == nil {
		err = w.register(ctx, registration.Target{Dir: dir, Name: name, Exclusive: true})
	}
	return failIn("Reserve", dir, name, err)
}

// Move registers for another name, and releases the reserved one.
func (w *writer) Move(ctx context.Context, dir eggs.InodeID, name string) error {
	if err := w.register(ctx, registration.Target{Dir: dir, Name: name}); err != nil {
		return failIn("Move", dir, name, err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ifAbsent = false
	return nil
}

// Detach ends the writer's claim.
func (w *writer) Detach() { w.replaceClaim(nil).Release(w.c.ctx) }

// Unreserve releases the reserved name, also for the writers that share it.
func (w *writer) Unreserve() {
	if c := w.currentClaim(); c != nil && c.Exclusive && w.Move(w.c.ctx, c.Dir, c.Name) != nil {
		w.Detach()
	}
}

// register gives the writer a claim, and then ends the one that it had.
func (w *writer) register(ctx context.Context, to registration.Target) (err error) {
	if err := eggs.CheckName(to.Name); err != nil { // the shard may see it only in the answer to a recall
		return err
	}
	for try := 0; ; try++ {
		own := to.Dir.Shard() == w.shard
		switch {
		case !to.Exclusive || w.c.registrations.Supported():
			to.Session = nil
		case own:
			w.mu.Lock()
			to.Session = w.sess
			w.mu.Unlock()
		default:
			if to.Session, err = w.c.rpc.Session(ctx, to.Dir.Shard().Group()); err != nil {
				return err
			}
		}
		c, err := w.c.registrations.Claim(ctx, to)
		if err == nil {
			w.replaceClaim(c).Release(ctx)
		}
		if eggs.KindOf(err) != eggs.BadSession || !own || try == 2 {
			return err
		}
		if err := w.renew(ctx); err != nil {
			return err
		}
	}
}

// replaceClaim returns the claim that the writer does not keep: the old one, or c if it is no longer open.
func (w *writer) replaceClaim(c *registration.Claim) *registration.Claim {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.state == writing {
		c, w.claim = w.claim, c
	}
	return c
}

func (w *writer) currentClaim() *registration.Claim {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.claim
}

// shareClaim gives a new writer the claim of an earlier one, if that fits its name.
func (w *writer) shareClaim(earlier Writer) {
	e, ok := earlier.(*writer)
	if !ok || e.c != w.c {
		return
	}
	if c := e.currentClaim(); c != nil && c.Dir == w.dir && (!c.Exclusive || c.Name == w.name) && c.Share() {
		w.claim = c
	}
}

// hasReservedName reports whether the name that the file will get is the one that it has reserved. mu is held.
func (w *writer) hasReservedName() bool { return w.claim.Reserves(w.dir, w.name) }

// markExclusive tells the shard whether a link is exclusive, or only assumes that its name is free. mu is held.
func (w *writer) markExclusive(link *wire.LinkFile) {
	reserved := w.hasReservedName()
	link.IfAbsent = link.IfAbsent || reserved || w.ifAbsent
	if w.c.registrations.Supported() {
		exclusive := reserved || w.ifAbsent || w.succession.Exclusive && w.state != linkPending
		link.AssumesFree, link.KeepReserved = link.IfAbsent && !exclusive, !reserved
	}
}

// link gives the file its name. The shard cannot tell this client's reservations from those of a file that must be new
// and has none, so the client does. wmu is held.
func (w *writer) link(ctx context.Context) (replaced eggs.InodeID, deferred bool, err error) {
	w.mu.Lock()
	name, unreserved := w.name, w.ifAbsent && !w.hasReservedName()
	w.mu.Unlock()
	if !unreserved {
		return w.c.meta.link(ctx, w)
	}
	end, err := w.c.registrations.Exclude(ctx, w.dir, name)
	if err != nil {
		return 0, false, err
	}
	defer end()
	return w.c.direct.link(ctx, w)
}
