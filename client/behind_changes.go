package client

import (
	"cmp"
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lease"
	"eggsfs/wire"
)

type plan = lease.Plan[Attr]

// ahead has the cache show a change, if this client has, or can have, an exclusive lease of the directory. Otherwise it
// returns nil, and the change is made as without write-behind. The caller holds behind.mu when show runs.
func (b *behind) ahead(
	ctx context.Context, dir eggs.InodeID, show func(*leases) (*lease.OwnChange[Attr], lease.Answer),
) (own *ownChange, err error) {
	if ok, err := b.admit(ctx, dir.Shard().Group()); !ok {
		return nil, err
	}
	for range lookupTries {
		l := b.c.leases.Load()
		b.mu.Lock()
		o, known := show(l)
		if o != nil {
			return &ownChange{l, o}, nil // with mu
		}
		b.mu.Unlock()
		if known == lease.Known || known == lease.Lapsed && !l.renew(ctx, dir.Shard().Group()) ||
			known == lease.Unknown && !l.exclusively(ctx, dir) {
			return nil, nil
		}
	}
	return nil, nil
}

// touchTimes returns the directory's attributes after a change of its names.
func touchTimes(a Attr) *Attr {
	if a.Removed {
		return nil
	}
	now := eggs.TimeOf(time.Now())
	a.Mtime = max(a.Mtime, now)
	a.showCtime(now)
	return &a
}

// showCtime advances the ctime of a directory for a change that the shard has not committed yet.
func (a *Attr) showCtime(now eggs.Time) {
	a.committedCtime, a.Ctime = a.orderTime(), max(a.Ctime+1, now)
}

// orderTime is the ctime by the shard's clock. The lease cache orders what it is told about an inode by it.
func (a *Attr) orderTime() eggs.Time { return cmp.Or(a.committedCtime, a.Ctime) }

// link gives a finished writer's file its name. It reports false if that can't be done behind. w.wmu is held.
func (b *behind) link(ctx context.Context, w *writer) (replaced eggs.InodeID, ok bool, err error) {
	w.mu.Lock()
	refusable := len(w.quotas) > 0 || len(w.keptXattrs()) > 0
	exclusive := w.hasReservedName()
	w.mu.Unlock()
	if refusable { // the shard has the last word
		return 0, false, nil
	}
	if err := b.takeLost(w.dir); err != nil {
		return 0, false, err
	}
	own, err := b.ahead(ctx, w.dir, func(l *leases) (*lease.OwnChange[Attr], lease.Answer) {
		return l.cache.Ahead(uint64(w.dir), []string{w.name}, func(now []lease.Entry[Attr], dir Attr) *plan {
			replaced = eggs.InodeID(now[0].Target)
			taken := replaced.IsDir() || replaced.Kind() == eggs.KindSymlink
			if dir.Removed || taken || replaced != 0 && exclusive {
				return nil
			}
			a := w.leave(replaced)
			now[0].Target, now[0].Attr, now[0].Time = uint64(a.ID), &a, int64(a.Ctime)
			return &plan{Names: now, Attr: touchTimes(dir), Born: true}
		})
	})
	if own == nil {
		return 0, false, err
	}
	defer b.mu.Unlock()
	w.keepSmall()
	l := &late{what: "create " + w.name, dir: w.dir, file: w.id, w: w, own: own, bytes: w.fill, run: w.arrive}
	b.add(l, lease.Touch{Inode: uint64(w.dir), Name: w.name}, lease.Touch{Inode: uint64(w.id)})
	return replaced, true, nil
}

// leave makes the file what it will be when its name is linked, and returns its attributes.
func (w *writer) leave(replaces eggs.InodeID) Attr {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := eggs.TimeOf(time.Now())
	w.state, w.replacing = leaving, replaces
	w.attr.Ctime, w.attr.Transient = now, false
	w.mtimeSet, w.atimeSet = true, true // programs may have been told
	a := w.attr
	a.Size, a.Holes = w.start+int64(w.fill), w.holes
	return a
}

// arrive links the file.
func (w *writer) arrive(ctx context.Context, l *late) error {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	_, err := w.requestFor(ctx, l, w.linkVerbs)
	if err != nil {
		w.setError(err)
		w.end(aborted)
		if r := w.reservation(); r != nil && r.dir == w.dir { // the next Reserve in the directory waits for this
			w.c.sendRelease(ctx, l, w.sess, r.reservedName)
		}
		return err
	}
	w.end(closed)
	return nil
}

// unlink removes a file's or symlink's name. It reports false if that can't be done behind. A file that has not been
// sent yet is sent all the same, since a program may have it open.
func (b *behind) unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) (ok bool, err error) {
	var file eggs.InodeID
	own, err := b.ahead(ctx, dir, func(l *leases) (*lease.OwnChange[Attr], lease.Answer) {
		return l.cache.Ahead(uint64(dir), []string{name}, func(now []lease.Entry[Attr], d Attr) *plan {
			file = eggs.InodeID(now[0].Target)
			if d.Removed || file == 0 || file.IsDir() || target != 0 && target != file {
				return nil // the shard says what is wrong
			}
			now[0] = lease.Entry[Attr]{Name: name, Hash: now[0].Hash}
			return &plan{Names: now, Attr: touchTimes(d)}
		})
	})
	if own == nil {
		return false, err
	}
	defer b.mu.Unlock()
	b.add(&late{
		what: "unlink " + name, dir: dir, own: own, name: name, gone: file,
		run: b.verb(dir, &wire.Verb{Verb: &wire.Verb_Unlink{
			Unlink: &wire.Unlink{Dir: uint64(dir), Name: name, Target: uint64(file)},
		}}),
	}, lease.Touch{Inode: uint64(dir), Name: name})
	return true, nil
}

// verb returns what sends one verb.
func (b *behind) verb(to eggs.InodeID, v *wire.Verb) func(context.Context, *late) error {
	return func(ctx context.Context, l *late) error {
		_, err := b.c.shardFor(ctx, l, to.Shard(), nil, v)
		return err
	}
}

// rename gives a file another name in its directory, which another file may have had. It reports false if that can't be
// done behind.
func (b *behind) rename(ctx context.Context, dir eggs.InodeID, from, to string) (ok bool, err error) {
	var file, replaced eggs.InodeID
	own, err := b.ahead(ctx, dir, func(l *leases) (*lease.OwnChange[Attr], lease.Answer) {
		return l.cache.Ahead(uint64(dir), []string{from, to}, func(now []lease.Entry[Attr], d Attr) *plan {
			file, replaced = eggs.InodeID(now[0].Target), eggs.InodeID(now[1].Target)
			if d.Removed || file == 0 || file.IsDir() || replaced.IsDir() {
				return nil
			}
			moved := now[0]
			moved.Name, moved.Hash = to, now[1].Hash
			now[0] = lease.Entry[Attr]{Name: from, Hash: now[0].Hash}
			return &plan{Names: []lease.Entry[Attr]{moved, now[0]}, Attr: touchTimes(d)}
		})
	})
	if own == nil {
		return false, err
	}
	defer b.mu.Unlock()
	b.add(&late{
		what: "rename " + from, dir: dir, file: file, own: own, name: to, to: file,
		run: b.verb(dir, &wire.Verb{Verb: &wire.Verb_Rename{
			Rename: &wire.Rename{
				Dir: uint64(dir), From: from, To: to, Target: uint64(file),
				NoReplace: replaced == 0, Replaces: uint64(replaced),
			},
		}}),
	}, lease.Touch{Inode: uint64(dir), Name: from}, lease.Touch{Inode: uint64(dir), Name: to},
		lease.Touch{Inode: uint64(file)})
	return true, nil
}

// setAttr changes attributes of a directory, or of a file that nobody else knows yet. It reports false if that can't be
// done behind.
func (b *behind) setAttr(ctx context.Context, id eggs.InodeID, s SetAttr) (a Attr, ok bool, err error) {
	now := eggs.TimeOf(time.Now())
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
			a.showCtime(now)
		}
		shown := a
		return &shown
	}
	if b.amend(id, s, now, change) {
		return a, true, nil
	}
	own, err := b.ahead(ctx, id, func(l *leases) (*lease.OwnChange[Attr], lease.Answer) {
		o, known := l.cache.AttrAhead(uint64(id), change)
		if known == lease.Unknown && !id.IsDir() {
			known = lease.Known // a lease of its directory would not help
		}
		return o, known
	})
	if own == nil {
		return a, false, err
	}
	defer b.mu.Unlock()
	l := &late{what: "set attributes", dir: eggs.InodeID(own.In()), file: id, own: own, set: &lateAttr{s, now}}
	l.run = func(ctx context.Context, l *late) error {
		v := setAttrOf(id, l.set.SetAttr)
		v.Ctime = int64(l.set.at)
		return b.verb(id, &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: v}})(ctx, l)
	}
	b.add(l, lease.Touch{Inode: uint64(id)})
	return a, true, nil
}

// lateAttr is a change of attributes, and when programs were told of it.
type lateAttr struct {
	SetAttr
	at eggs.Time
}

// amend adds a change of attributes to the last change of the inode, if that is not sent yet. change is what the cache
// shows.
func (b *behind) amend(id eggs.InodeID, s SetAttr, now eggs.Time, change func(Attr) *Attr) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.last[lease.Touch{Inode: uint64(id)}]
	if l == nil || l.sent || l.w == nil && l.set == nil || !l.own.l.cache.Amend(uint64(id), change) {
		return false
	}
	if l.w != nil {
		l.w.setAttrAt(s, now)
	} else {
		l.set.add(s)
		l.set.at = now
	}
	return true
}
