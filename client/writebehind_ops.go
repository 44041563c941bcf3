package client

import (
	"cmp"
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

type plan = lease.Plan[Attr]

// applyLocally applies a change to the cache, if this client has or can get an exclusive lease on the directory. It
// calls apply with b.mu held, and on success returns with b.mu still held. Otherwise it returns nil.
func (b *writeBehind) applyLocally(
	ctx context.Context, dir eggs.InodeID, apply func(*holder) (*lease.LocalChange[Attr], lease.State),
) (local *localChange, err error) {
	if ok, err := b.admit(ctx, dir.Shard().Group()); !ok {
		return nil, err
	}
	ack := b.c.registrations.Acknowledge(dir, nil)
	if ack == nil {
		return nil, nil
	}
	for range lookupTries {
		h := b.holder.Load()
		if _, state, left := h.cache.Attr(uint64(dir)); state == lease.Hit {
			h.renewSoon(dir.Shard().Group(), left-renewEvery) // the lease must last until renewLoop renews it
		}
		b.mu.Lock()
		o, state := apply(h)
		if o != nil {
			return &localChange{h, o, ack}, nil // b.mu stays locked
		}
		b.mu.Unlock()
		if state == lease.Hit || state == lease.Expired && !h.renew(ctx, dir.Shard().Group()) ||
			state == lease.Miss && !b.leaseExclusively(ctx, h, dir) {
			return nil, nil
		}
	}
	return nil, nil
}

// leaseExclusively requests an exclusive lease, and reports whether it allows write-behind.
func (b *writeBehind) leaseExclusively(ctx context.Context, h *holder, dir eggs.InodeID) bool {
	if !b.mayRequestLease(dir) {
		return false
	}
	_, err := h.browse(ctx, &wire.Browse{Dir: uint64(dir), Limit: 1, Exclusive: true})
	return err == nil && h.cache.CanApplyLocally(uint64(dir))
}

// touchTimes returns a directory's attributes after a change of its entries. The shard keeps the new times.
func touchTimes(a Attr) *Attr {
	a.advanceCtime(eggs.TimeOf(time.Now()))
	a.Mtime = a.Ctime
	return &a
}

// advanceCtime advances the ctime of a directory for a change that the shard has not committed yet.
func (a *Attr) advanceCtime(now eggs.Time) {
	a.committedCtime, a.Ctime = a.orderTime(), max(a.Ctime+1, now)
}

// orderTime is the ctime by the shard's clock. The lease cache orders replies about an inode by it.
func (a *Attr) orderTime() eggs.Time { return cmp.Or(a.committedCtime, a.Ctime) }

func (b *writeBehind) link(ctx context.Context, w *writer) (replaced eggs.InodeID, deferred bool, err error) {
	if b.mayDefer(w) {
		if replaced, deferred, err = b.tryLink(ctx, w, func(*pendingOp) {}); deferred || err != nil {
			return replaced, deferred, err
		}
	}
	return b.leased.link(ctx, w)
}

// mayDefer reports whether the cache can decide a file's link. Otherwise only the shard can.
func (b *writeBehind) mayDefer(w *writer) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	mayBeRejected := len(w.charged.policies.quotas) > 0 || len(w.storedXattrs()) > 0 || w.conditional()
	mayBeRejected = mayBeRejected || w.version != (versionOptions{}) || w.isForeign() || w.spans.queue.Len() > 0
	mayBeRejected = mayBeRejected || w.hasReservedName() && b.c.registrations.Acknowledge(w.dir, w.claim) == nil
	return !mayBeRejected && (!w.ifAbsent || w.hasReservedName())
}

// mayDisplace reports whether a change that removes or replaces a file may be deferred, and sets what it must wait for.
// old is that file in dir, or 0. For unlinked see backlog.Links.Barrier.
func (b *writeBehind) mayDisplace(dir, old eggs.InodeID, unlinked int64, barrier *backlog.Barrier) bool {
	if old != 0 {
		*barrier = b.links.Barrier(unlinked)
	}
	return !barrier.Blocked(dir.Shard().Group())
}

func sizeOrAny(a *Attr) int64 {
	if a == nil {
		return backlog.AnySize
	}
	return a.Size
}

// tryLink defers a link if it can. It then calls queued, with b.mu held.
func (b *writeBehind) tryLink(ctx context.Context, w *writer, queued func(*pendingOp)) (
	replaced eggs.InodeID, deferred bool, err error,
) {
	w.mu.Lock()
	exclusive := w.hasReservedName() || w.succession.New
	w.mu.Unlock()
	var barrier backlog.Barrier
	if err := b.takeLost(w.dir); err != nil {
		return 0, false, err
	}
	local, err := b.applyLocally(ctx, w.dir, func(h *holder) (*lease.LocalChange[Attr], lease.State) {
		return h.cache.ApplyLocally(uint64(w.dir), []string{w.name}, func(now []lease.Entry[Attr], dir Attr) *plan {
			replaced = eggs.InodeID(now[0].Target)
			taken := replaced.IsDir() || replaced.Kind() == eggs.KindSymlink
			if dir.Removed || taken || replaced != 0 && exclusive || !b.mayDisplace(w.dir, replaced, 0, &barrier) {
				return nil
			}
			after := touchTimes(dir)
			a := w.deferLink(replaced, after.Ctime)
			now[0].Target, now[0].Attr, now[0].Time = uint64(a.ID), &a, int64(a.Ctime)
			return &plan{Names: now, Attr: after, Creates: true}
		})
	})
	if local == nil {
		return 0, false, err
	}
	defer b.mu.Unlock()
	w.spans.cacheSmall()
	op := &pendingOp{
		what: "create " + w.name, dir: w.dir, file: w.id, w: w, local: local, bytes: w.spans.fill, run: w.commitLink,
		barrier: barrier,
	}
	if queued(op); w.spans.size() > 0 {
		inline := int64(w.spans.fill)
		if w.spans.start > 0 {
			inline = 0
		}
		op.link = b.links.Queue(op.group(), inline)
	}
	b.add(op, lease.Touch{Inode: uint64(w.dir), Name: w.name}, lease.Touch{Inode: uint64(w.id)})
	return replaced, true, nil
}

// Deferrer is a Writer whose Close may return before the file is linked. The writers of a Client implement it.
type Deferrer interface {
	Writer
	// LinkErr returns why the file was lost after a successful Close, or nil. It is final after a Sync, even if that
	// succeeds because another caller's Sync has reported the loss.
	LinkErr() error
}

var _ Deferrer = (*writer)(nil)

// LinkErr returns the error of a deferred link.
func (w *writer) LinkErr() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.linkErr
}

// deferLink freezes the file as it will be when it is linked, and returns its attributes.
func (w *writer) deferLink(replaces eggs.InodeID, dirTime eggs.Time) Attr {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state, w.replacing, w.attrs.dirTime = linkPending, replaces, dirTime
	w.attrs.mtimeSet, w.attrs.atimeSet = true, true // programs may see them before the shard does
	w.attrs.linked(eggs.TimeOf(time.Now()))
	a := w.attrs.Attr
	a.Size, a.Holes, a.Lineage = w.spans.size(), w.spans.holes, w.succession.Lineage(w.id)
	return a
}

// commitLink commits a deferred link.
func (w *writer) commitLink(ctx context.Context, op *pendingOp) error {
	stored, err := op.awaitContent()
	w.wmu.Lock()
	defer w.wmu.Unlock()
	if err != nil {
		if !stored {
			w.c.spawn(w.scrapper(w.scrapVerbs(true)))
		}
		return w.endLink(ctx, op, stored, err)
	}
	reply, err := w.requestFor(ctx, op, w.linkVerbs)
	return w.endLink(ctx, op, reply != nil && eggs.KindOf(err) != eggs.BadSession, err)
}

// endLink ends the writer of a deferred link. With archive, a file that was not linked is kept. wmu is held.
func (w *writer) endLink(ctx context.Context, op *pendingOp, archive bool, err error) error {
	if err != nil {
		w.setError(err)
		w.mu.Lock()
		w.linkErr = failIn("Close", w.dir, w.name, &eggs.Error{Kind: eggs.IO, Err: err})
		w.mu.Unlock()
		if !archive || !w.archiveAfter(op.done) {
			w.end(aborted)
		}
		w.currentClaim().Release(ctx) // the next reservation in the directory waits for this
		return err
	}
	w.end(closed)
	w.currentClaim().Linked(ctx, w.dir, w.name)
	return nil
}

// unlink does not cancel a pending link of the same file, since a program may have the file open.
func (b *writeBehind) unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error {
	var file eggs.InodeID
	var after *Attr
	var barrier backlog.Barrier
	local, err := b.applyLocally(ctx, dir, func(h *holder) (*lease.LocalChange[Attr], lease.State) {
		return h.cache.ApplyLocally(uint64(dir), []string{name}, func(now []lease.Entry[Attr], d Attr) *plan {
			file = eggs.InodeID(now[0].Target)
			if d.Removed || file == 0 || file.IsDir() || target != 0 && target != file {
				return nil // the shard returns the error
			}
			if !b.mayDisplace(dir, file, sizeOrAny(now[0].Attr), &barrier) {
				return nil
			}
			now[0], after = lease.Entry[Attr]{Name: name, Hash: now[0].Hash}, touchTimes(d)
			return &plan{Names: now, Attr: after}
		})
	})
	if err != nil {
		return err
	}
	if local == nil {
		return b.leased.unlink(ctx, dir, name, target)
	}
	defer b.mu.Unlock()
	v := unlinkVerb(dir, name, file)
	v.GetUnlink().DirTime = int64(after.Ctime)
	b.add(&pendingOp{
		what: "unlink " + name, dir: dir, local: local, name: name, unlink: v, barrier: barrier, run: b.verb(dir, v),
	}, lease.Touch{Inode: uint64(dir), Name: name})
	return nil
}

// verb returns a pendingOp.run that commits one verb.
func (b *writeBehind) verb(to eggs.InodeID, v *wire.Verb) func(context.Context, *pendingOp) error {
	return func(ctx context.Context, op *pendingOp) error {
		if _, err := op.awaitContent(); err != nil {
			return err
		}
		_, err := b.c.commit(ctx, shardChange{shard: to.Shard(), pending: op}, v)
		return err
	}
}

// rename defers only the rename of a file within its directory.
func (b *writeBehind) rename(ctx context.Context, r *wire.RenameFile) error {
	if r.FromDir != r.ToDir || r.NoReplace { // only the shard decides between clients that compete for a name
		return b.leased.rename(ctx, r)
	}
	dir, from, to := eggs.InodeID(r.FromDir), r.From, r.To
	var file, replaced eggs.InodeID
	var after *Attr
	var barrier backlog.Barrier
	local, err := b.applyLocally(ctx, dir, func(h *holder) (*lease.LocalChange[Attr], lease.State) {
		return h.cache.ApplyLocally(uint64(dir), []string{from, to}, func(now []lease.Entry[Attr], d Attr) *plan {
			file, replaced = eggs.InodeID(now[0].Target), eggs.InodeID(now[1].Target)
			isFile := file != 0 && !file.IsDir()
			if d.Removed || !isFile || replaced.IsDir() || !b.mayDisplace(dir, replaced, 0, &barrier) {
				return nil
			}
			moved := now[0]
			moved.Name, moved.Hash, moved.Origin = to, now[1].Hash, 0
			now[0], after = lease.Entry[Attr]{Name: from, Hash: now[0].Hash}, touchTimes(d)
			return &plan{Names: []lease.Entry[Attr]{moved, now[0]}, Attr: after}
		})
	})
	if err != nil {
		return err
	}
	if local == nil {
		return b.leased.rename(ctx, r)
	}
	defer b.mu.Unlock()
	b.add(&pendingOp{
		what: "rename " + from, dir: dir, file: file, local: local, name: to, to: file, barrier: barrier,
		run: b.verb(dir, renameVerb(&wire.Rename{
			Dir: uint64(dir), From: from, To: to, Target: uint64(file), DirTime: int64(after.Ctime),
			NoReplace: replaced == 0, AssumesFree: b.c.registrations.Supported(), Replaces: uint64(replaced),
		})),
	}, lease.Touch{Inode: uint64(dir), Name: from}, lease.Touch{Inode: uint64(dir), Name: to},
		lease.Touch{Inode: uint64(file)})
	return nil
}

// setAttr defers only the change of a directory, or of a file that no other client knows yet.
func (b *writeBehind) setAttr(ctx context.Context, id eggs.InodeID, requested SetAttr) (a Attr, err error) {
	s, now := requested, eggs.TimeOf(time.Now())
	if s.MtimeNow {
		s.Mtime, s.MtimeNow = &now, false
	}
	if s.AtimeNow {
		s.Atime, s.AtimeNow = &now, false
	}
	change := func(old Attr) *Attr {
		if old.Removed {
			return nil
		}
		a = old
		s.apply(&a, now)
		if id.IsDir() {
			a.Ctime = old.Ctime
			a.advanceCtime(now)
		}
		cached := a
		return &cached
	}
	if b.amend(id, s, change, &a) {
		return a, nil
	}
	local, err := b.applyLocally(ctx, id, func(h *holder) (*lease.LocalChange[Attr], lease.State) {
		o, state := h.cache.ApplyAttrLocally(uint64(id), change)
		if state == lease.Miss && !id.IsDir() {
			state = lease.Hit // a lease of its directory would not help
		}
		return o, state
	})
	if err != nil {
		return a, err
	}
	if local == nil {
		return b.leased.setAttr(ctx, id, requested)
	}
	defer b.mu.Unlock()
	op := &pendingOp{what: "set attributes", dir: eggs.InodeID(local.Dir()), file: id, local: local}
	op.set = &pendingSetAttr{s, a.Ctime}
	op.run = func(ctx context.Context, op *pendingOp) error {
		v := setAttrOf(id, op.set.SetAttr)
		v.Ctime = int64(op.set.at)
		return b.verb(id, setAttrVerb(v))(ctx, op)
	}
	b.add(op, lease.Touch{Inode: uint64(id)})
	return a, nil
}

// pendingSetAttr is a change of attributes, and the ctime that it has resulted in.
type pendingSetAttr struct {
	SetAttr
	at eggs.Time
}

// amend merges a change of attributes into the inode's last operation, if that is not sent yet and no change of the
// directory's entries follows it. change updates the cache, and sets result.
func (b *writeBehind) amend(id eggs.InodeID, s SetAttr, change func(Attr) *Attr, result *Attr) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	op := b.last[lease.Touch{Inode: uint64(id)}]
	open := op != nil && !op.sent && !op.followed && (op.w != nil || op.set != nil)
	if !open || !op.local.holder.cache.Amend(uint64(id), change) {
		return false
	}
	if op.w != nil {
		op.w.setAttrAt(s, result.Ctime)
	} else {
		op.set.add(s)
		op.set.at = result.Ctime
	}
	return true
}
