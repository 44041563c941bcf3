package vfs

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/mount/closing"
	"eggsfs/internal/mount/nodes"
)

const (
	// publishGrace is how long after a refusal a lookup waits for the other mount's file. That is long enough for the
	// close of a small file that follows its creation or rename at once.
	publishGrace = 250 * time.Millisecond
	// holderTick is the pause between two checks of a name that another mount holds. Each check is one query.
	holderTick = 25 * time.Millisecond
)

// refusals remembers the names that exclusive operations have found taken. Such a name may belong to a file that
// another mount has not published yet. The programs that were refused then find a placeholder under it.
//
// A record takes about 200 bytes, exists only after a race with another mount, and expires after nodes.RetryTimeout.
type refusals struct {
	fs     *FS
	mu     sync.Mutex
	byName map[refusalKey]*refusal
}

type refusalKey struct {
	at  dentry
	uid uint32
}

// refusal is the record of one name and user. refusals.mu guards the fields.
type refusal struct {
	at       time.Time // of the last refusal
	mode     uint32    // of the file that was refused the name
	byLock   bool      // a lock of the name counts like a reservation
	programs []uint32  // processes that find the placeholder, as do their descendants
	expiry   *time.Timer

	placeholder *file
}

// note passes on the result of an exclusive operation, and remembers it if the name was taken. mode is that of the file
// which was to get the name, if any.
func (t *refusals) note(c Caller, at dentry, mode uint32, err error) error {
	if eggs.KindOf(err) == eggs.Exist {
		t.add(c, at, mode, false)
	}
	return err
}

// noteRename is note for RENAME_NOREPLACE. The name is also taken if the file's locks cannot move there, because
// another mount has locked it.
func (t *refusals) noteRename(ctx context.Context, c Caller, from, to dentry, err error) error {
	kind, mode := eggs.KindOf(err), uint32(0)
	if kind != eggs.Exist && kind != eggs.Busy {
		return err
	}
	if f, _ := t.fs.visible(from, c.PID); f != nil {
		mode = f.currentAttr().Mode
	}
	if kind == eggs.Exist {
		return t.note(c, to, mode, err)
	}
	if hold, _ := t.fs.client.NameHold(ctx, to.dir, to.name); !hold.Locked {
		return err
	}
	t.add(c, to, mode, true)
	return &eggs.Error{Op: "fuse.rename", Inode: to.dir, Name: to.name, Kind: eggs.Exist, Err: err}
}

func (t *refusals) add(c Caller, at dentry, mode uint32, byLock bool) {
	if t.fs.nodes.Stable { // a placeholder is a second node
		return
	}
	// In a script, one command is refused and the next one opens the name.
	program := t.fs.procs.ParentOf(c.PID)
	if program <= 1 {
		program = t.fs.procs.ProcessOf(c.PID)
	}
	key := refusalKey{at, c.UID}
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byName[key]
	if r == nil {
		r = &refusal{}
		r.expiry, t.byName[key] = time.AfterFunc(nodes.RetryTimeout, func() { t.forget(key, r) }), r
	}
	r.expiry.Reset(nodes.RetryTimeout)
	r.at, r.mode, r.byLock = time.Now(), mode&0o666|0o600, r.byLock || byLock
	r.programs = closing.WithProcess(t.fs.procs, r.programs, program)
}

func (t *refusals) forget(key refusalKey, r *refusal) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.expiry.Stop(); t.byName[key] == r {
		delete(t.byName, key)
	}
}

// of returns the record by which a caller finds a name, and a copy of it; or nil.
func (t *refusals) of(c Caller, at dentry) (*refusal, refusal) {
	var now refusal
	t.mu.Lock()
	r := t.byName[refusalKey{at, c.UID}]
	if r != nil {
		now = *r
	}
	t.mu.Unlock()
	if r == nil || !slices.Contains(now.programs, c.PID) && !t.fs.procs.Related(c.PID, now.programs) {
		return nil, now
	}
	return r, now
}

// lookup is the client's Lookup, but returns a placeholder instead of Kind NotExist if the caller was refused the name
// and another mount still keeps it.
func (t *refusals) lookup(ctx context.Context, c Caller, at dentry) (client.Entry, *file, error) {
	fs := t.fs
	e, err := fs.client.Lookup(ctx, at.dir, at.name)
	if eggs.KindOf(err) != eggs.NotExist {
		return e, nil, err
	}
	r, now := t.of(c, at)
	if r == nil {
		return e, nil, err
	}
	for {
		hold, err := fs.client.NameHold(ctx, at.dir, at.name)
		if err == nil { // in this order, since a reservation ends when its file is published
			e, err = fs.client.Lookup(ctx, at.dir, at.name)
		}
		switch {
		case eggs.KindOf(err) != eggs.NotExist:
			return e, nil, err
		case !hold.Reserved && !(hold.Locked && now.byLock):
			t.forget(refusalKey{at, c.UID}, r)
			return e, nil, err
		case time.Since(now.at) >= publishGrace || !backoff.Sleep(fs.ctx, holderTick):
			f, err := t.placeholderOf(ctx, r, at, createOptions(c, now.mode))
			return e, f, err
		}
	}
}

// placeholderOf returns the placeholder of a refusal, and keeps it for the OPEN that may follow the lookup.
func (t *refusals) placeholderOf(ctx context.Context, r *refusal, at dentry, o client.CreateOptions) (*file, error) {
	t.mu.Lock()
	r.expiry.Reset(nodes.RetryTimeout)
	f := r.placeholder
	t.mu.Unlock()
	if f != nil && f.keepPlaceholder(at) {
		return f, nil
	}
	f, err := newPlaceholder(ctx, t.fs, at, o)
	t.mu.Lock()
	defer t.mu.Unlock()
	r.placeholder = f
	return f, err
}
