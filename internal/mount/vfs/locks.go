package vfs

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// The kernel sends RELEASE, which ends a flock(2), after close(2) has returned. So a request that does not wait, and
// meets a lock of a file that was closed recently, waits some ticks: that may have been the last close. Whether another
// mount's file was closed is unknown, and its RELEASE has to reach the cluster.
const (
	closeTime       = time.Second            // for so long a close is recent; RELEASE comes sooner, even under load
	closeTick       = 10 * time.Millisecond  // how often the request checks whether the file was closed
	closeTicks      = 10                     // ticks take longer on a busy machine, as RELEASE does
	remoteCloseTime = 250 * time.Millisecond // a RELEASE and the few commits that it causes
)

// signalDelay is how long a request to the cluster may go on after a signal. Otherwise a program with a fast timer
// would never get a lock.
const signalDelay = time.Second

// locks are those of flock(2) and fcntl(2) that the processes of this mount hold. The kernel would keep them by inode,
// but a file that is overwritten gets another inode. Here they belong to the name by which a file was opened
// (openName). The two kinds do not see each other, as on a local disk.
type locks struct {
	fs      *FS
	mu      sync.Mutex
	waiting []*lockWait            // requests that have met a lock of this mount
	shared  map[*openName]struct{} // files that have a share
	cluster clusterLocks
	moves   recentMoves

	firstLinks sync.Map // a set of *firstLink
}

func (t *locks) init(fs *FS) {
	t.moves.byName.Keep = moveMemory
	t.fs, t.shared = fs, map[*openName]struct{}{}
	t.cluster.fs, t.cluster.names = fs, map[lockedName]*nameLocks{}
}

// fileLocks are the locks of one openName. locks.mu guards the fields. Changing locks or share takes the turn as well,
// so that either is enough to read them.
type fileLocks struct {
	locks   [2]lockRanges // by kind
	share   lockShare
	trail   trail
	won     bool          // a request has its lock as soon as the files have caught up
	turn    chan struct{} // has an element while the locks change, which may take requests to the cluster
	changed chan struct{} // closed at the next change of locks; nil: nobody waits

	lastAsked Lock // the lock that was asked for last; only the turn guards it

	// wasRead is set if a program may have read a published version since the first of the present locks.
	wasRead atomic.Bool
}

// handleLocks is what a handle records for its locks.
type handleLocks struct {
	asked    atomic.Bool // a lock was asked for through it
	locking  int         // how many such requests are in progress; under inodeTable.mu
	outdated atomic.Bool // its lock has found a version that it cannot show (lock_overwritten.go)
	closing  bool        // it counts in inode.closing; under inodeTable.mu
	backed   bool        // see SetBacked
}

// lockWait is a request for a lock.
type lockWait struct {
	fileLock
	file    *openName
	kind    client.LockKind
	isFirst bool      // of its handle
	paused  bool      // it does not wait, but has given another mount's close the time to end a lock
	others  []*Handle // their locks are on another file of that name (findOtherFiles); set under locks.mu
}

// obstacle is a lock that keeps a request from its own.
type obstacle struct {
	changed <-chan struct{}  // for a lock of this mount: closed when it may be gone
	at      lockedName       // for another mount's: its name
	wanted  client.LockRange // and what this mount needs there
	files   []eggs.InodeID   // on which files
	again   bool             // there is none, but the request has to start again
}

// closeState is how near an open file is to its end.
type closeState uint8

const (
	staysOpen closeState = iota
	mayClose             // a descriptor of it was closed recently, perhaps the last
	isClosed             // nobody has it open; what was written is being saved
)

// releasing is the time of closing of a file that nobody has open.
const releasing = math.MaxInt64

func (h *Handle) closing() closeState {
	switch at := h.closed.Load(); {
	case at == releasing:
		return isClosed
	case time.Now().UnixNano()-at < int64(closeTime):
		return mayClose
	}
	return staysOpen
}

// takeTurn waits until no other request changes the locks of a file. endTurn must follow, unless it fails.
func (t *locks) takeTurn(ctx context.Context, file *openName) error {
	t.mu.Lock()
	if file.turn == nil {
		file.turn = make(chan struct{}, 1)
	}
	t.mu.Unlock()
	select {
	case file.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return eggs.Canceled
	}
}

// takeTurnOf is takeTurn for the file of a handle, whose name may be merged with another one meanwhile.
func (t *locks) takeTurnOf(ctx context.Context, h *Handle) error {
	for {
		file := h.name()
		if err := t.takeTurn(ctx, file); err != nil || file == h.name() {
			return err
		}
		file.endTurn()
	}
}

func (n *openName) endTurn() { <-n.turn }

// set replaces a file's locks of one kind, and wakes the requests that wait. The caller has the turn.
func (t *locks) set(file *openName, kind client.LockKind, list lockRanges) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(list) == 0 {
		list = nil
	}
	file.locks[kind] = list
	if file.changed != nil {
		close(file.changed)
		file.changed = nil
	}
}

// drop ends some locks of a file. The caller has the turn.
func (t *locks) drop(file *openName, kind client.LockKind, which func(fileLock) bool) {
	if all := file.locks[kind]; slices.ContainsFunc(all, which) {
		t.set(file, kind, slices.DeleteFunc(slices.Clone(all), which))
	}
}

// held reports whether a program has locked a part of a file, which may be nil, or has won a lock of it just now.
func (t *locks) held(file *openName) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return file != nil && (file.won || file.hasLocks())
}

// heldBefore is held without a lock that was won just now.
func (t *locks) heldBefore(file *openName) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return file != nil && file.hasLocks()
}

// heldOnNode is heldBefore for the locks of the handles of one node. With won, any that was won just now counts too.
func (t *locks) heldOnNode(file *openName, node eggs.InodeID, won bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if file == nil {
		return false
	}
	isJustWon := won && file.won
	return isJustWon || file.anyLock(func(x fileLock) bool { return x.by.node == node })
}

// heldThrough reports whether a handle has a lock.
func (t *locks) heldThrough(h *Handle) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return h.name().anyLock(func(x fileLock) bool { return x.by == h })
}

func (l *fileLocks) anyLock(which func(fileLock) bool) bool {
	return slices.ContainsFunc(l.locks[client.Flock], which) || slices.ContainsFunc(l.locks[client.Fcntl], which)
}

func (l *fileLocks) hasLocks() bool { return len(l.locks[client.Flock])+len(l.locks[client.Fcntl]) > 0 }

func (t *locks) setWon(file *openName, won bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	file.won = won
}

// has reports whether a file has such a lock.
func (t *locks) has(file *openName, kind client.LockKind, which func(fileLock) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(file.locks[kind], which)
}

// lock gives a request its lock: at once, or when it is free if the request waits.
func (t *locks) lock(signal <-chan struct{}, w *lockWait, waits bool) error {
	ctx, cancel := t.fs.untilSignal(signal, signalDelay)
	defer cancel()
	defer t.leave(w)
	defer t.fs.inodes.beginLock(w.by)()
	for start := time.Now(); ; {
		in, err := t.attempt(ctx, w, waits)
		switch {
		case in == nil || in.again:
		case in.changed != nil:
			err = t.awaitLocal(signal, w, in.changed, waits)
		case waits:
			err = t.cluster.await(signal, in, 0, !w.Write)
		case w.kind == client.Flock && time.Since(start) < remoteCloseTime:
			w.paused = true
			err = t.cluster.await(signal, in, remoteCloseTime, false)
		default:
			err = syscall.EAGAIN
		}
		if in == nil || err != nil {
			return err
		}
	}
}

// attempt gives a request its lock, or returns what is in the way.
func (t *locks) attempt(ctx context.Context, w *lockWait, waits bool) (*obstacle, error) {
	if f := w.by.file; f != nil && f.isChangeable() && w.by.mayMap() && w.PID != w.by.opener {
		f.writers.AddMapper(w.PID) // it may have got the descriptor from an unrelated process
	}
	if err := t.awaitFirstLink(ctx, w.by); err != nil {
		return nil, err
	}
	if err := t.takeTurnOf(ctx, w.by); err != nil {
		return nil, err
	}
	t.mu.Lock()
	w.file, w.isFirst = w.by.name(), w.isFirst || w.file != w.by.name()
	t.mu.Unlock()
	defer w.file.endTurn()
	if err := t.checkShare(ctx, w.file); err != nil {
		return nil, err
	}
	w.file.lastAsked = w.Lock
	// A lock may have become weaker, or have failed halfway. The next unlock reports what could not be published.
	defer func() { _ = t.settle(w.by, w.file, w.PID) }()
	if w.kind == client.Flock && w.Write { // otherwise two readers that both want to write would wait forever
		t.drop(w.file, w.kind, func(x fileLock) bool { return x.Owner == w.Owner && !x.Write })
	}
	if err := t.findOtherFiles(ctx, w); err != nil {
		return nil, err
	}
	if len(w.conflicts()) > 0 {
		return t.enqueue(w, waits)
	}
	defer t.setWon(w.file, false)
	isOnlyLock := !t.heldThrough(w.by)
	if isOnlyLock {
		w.by.locks.outdated.Store(false)
	}
	if w.by.file == nil {
		if _, err := t.fs.fileFor(w.by); err != nil { // so that the file which it has to read catches up
			return nil, err
		}
	}
	if in, err := t.acquire(ctx, w); in != nil || err != nil {
		return in, err
	}
	if t.fs.inodes.twinOf(w.file) != nil {
		return t.joinTwin(w)
	}
	if err := t.reconcileNodes(ctx, w); err != nil {
		return nil, err
	}
	if isOnlyLock {
		if err := t.followOverwrite(ctx, w); err != nil {
			return nil, err
		}
	}
	if err := t.checkShare(ctx, w.file); err != nil { // the mount may have stalled since the cluster's grant
		return nil, err
	}
	if readsCache := w.by.readsCachedVersion(); readsCache || !w.file.hasLocks() {
		w.file.wasRead.Store(readsCache)
	}
	t.set(w.file, w.kind, w.file.locks[w.kind].with(w.fileLock))
	return nil, nil
}

// joinTwin lets a request start again among the locks of the other versions that are open at its file's home. The
// caller has the turn.
func (t *locks) joinTwin(w *lockWait) (*obstacle, error) {
	if w.file.hasLocks() {
		t.fs.log.Warn("a file was linked while two of its versions were open: unlock it first", "inode", w.by.node)
		return nil, syscall.ENOLCK
	}
	t.fs.inodes.mergeName(w.file)
	return &obstacle{again: true}, nil
}

// enqueue notes that a request has met a lock of this mount.
func (t *locks) enqueue(w *lockWait, waits bool) (*obstacle, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if waits && w.kind == client.Fcntl && t.deadlocks(w) {
		return nil, syscall.EDEADLK
	}
	if waits && !slices.Contains(t.waiting, w) {
		t.waiting = append(t.waiting, w)
	}
	if w.file.changed == nil {
		w.file.changed = make(chan struct{})
	}
	return &obstacle{changed: w.file.changed}, nil
}

func (t *locks) leave(w *lockWait) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting = slices.DeleteFunc(t.waiting, func(x *lockWait) bool { return x == w })
}

// awaitLocal returns nil when a request may try again. One that does not wait gives up, unless the files whose locks
// are in its way are being closed.
func (t *locks) awaitLocal(signal <-chan struct{}, w *lockWait, changed <-chan struct{}, waits bool) error {
	for n := 0; ; n++ {
		var tick <-chan time.Time
		if !waits {
			if p := t.closing(w); p == staysOpen || p == mayClose && n >= closeTicks {
				return syscall.EAGAIN
			}
			tick = time.After(closeTick)
		}
		select {
		case <-changed:
			return nil
		case <-signal:
			return syscall.EINTR
		case <-t.fs.ctx.Done():
			return errShutDown
		case <-tick:
		}
	}
}

// closing returns how near their end all files are whose locks a request waits for: the value of the farthest.
func (t *locks) closing(w *lockWait) closeState {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := isClosed
	for _, x := range w.conflicts() {
		p = min(p, x.by.closing())
	}
	return p
}

// deadlocks reports whether an owner for whose lock a request would wait is itself waiting for the request's owner,
// directly or through others. A process counts as waiting when one of its threads does, as in the kernel. mu is held.
func (t *locks) deadlocks(w *lockWait) bool {
	asked := map[uint64]bool{}
	for next := []*lockWait{w}; len(next) > 0; {
		last := next[len(next)-1]
		next = next[:len(next)-1]
		for _, x := range last.conflicts() {
			if x.Owner == w.Owner {
				return true
			}
			if asked[x.Owner] {
				continue
			}
			asked[x.Owner] = true
			for _, other := range t.waiting {
				if other.kind == client.Fcntl && other.Owner == x.Owner {
					next = append(next, other)
				}
			}
		}
	}
	return false
}

// untilSignal returns a context that ends some time after signal is closed.
func (fs *FS) untilSignal(signal <-chan struct{}, delay time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(fs.ctx)
	go func() {
		select {
		case <-signal:
			waitFor(ctx.Done(), delay)
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// unlock calls change, which ends locks through a handle for a process, and tells the cluster.
func (t *locks) unlock(h *Handle, pid uint32, change func()) error {
	if t.takeTurnOf(t.fs.ctx, h) != nil {
		return errShutDown
	}
	defer h.name().endTurn()
	t.isEvicted(h.name()) // notes an eviction while the handle still has its locks
	t.noteHolders(h.name())
	change()
	err := t.settle(h, h.name(), pid)
	return cmp.Or(h.checkLocks(), err)
}

// closed ends what a process has locked by fcntl(2). Any close(2) of the file does that.
func (t *locks) closed(h *Handle, c Caller, owner uint64) error {
	its := func(x fileLock) bool { return x.Owner == owner }
	if !t.has(h.name(), client.Fcntl, its) {
		return h.checkLocks()
	}
	return t.unlock(h, c.PID, func() { t.drop(h.name(), client.Fcntl, its) })
}

// released ends the locks of an open file description that has ended. Nobody waits for an error.
func (t *locks) released(h *Handle) {
	if !h.locks.asked.Load() {
		return
	}
	_ = t.unlock(h, 0, func() {
		for kind := range h.name().locks {
			t.drop(h.name(), client.LockKind(kind), func(x fileLock) bool { return x.by == h })
		}
		t.forgetEvicted(h)
	})
}

// conflict returns the first lock of this mount that conflicts with a request.
func (t *locks) conflict(w *lockWait) (fileLock, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := w.conflicts()
	if len(list) == 0 {
		return fileLock{}, false
	}
	return slices.MinFunc(list, func(a, b fileLock) int { return cmp.Compare(a.Start, b.Start) }), true
}

// lastingConflict is conflict, but first waits for the RELEASE of files that are being closed: see closeTime.
func (t *locks) lastingConflict(ctx context.Context, w *lockWait) (fileLock, bool) {
	for start := time.Now(); time.Since(start) < closeTime; {
		in, _ := t.enqueue(w, false) // before the check, so that no change is missed; only a waiter can deadlock
		if _, found := t.conflict(w); !found || t.awaitLocal(ctx.Done(), w, in.changed, false) != nil {
			break
		}
	}
	return t.conflict(w)
}

func (h *Handle) lockWait(l Lock) *lockWait {
	kind := client.Fcntl
	if l.End = min(l.End, lastByte); l.Flock {
		kind, l.Start, l.End = client.Flock, 0, lastByte
	}
	return &lockWait{file: h.name(), kind: kind, fileLock: fileLock{l, h}}
}

// Lock acquires a lock. signal is closed when the caller gets one. The error is of the cluster, or is a syscall.Errno:
// EAGAIN, EDEADLK, EINTR or ENOLCK.
//
// A writer's first flock(2) with LOCK_NB fails if it has just seen the file empty, and another mount has filled it. On
// a local disk it would have met that program's lock. HDF5 notes the size before it locks, and would initialize the
// file a second time.
func (h *Handle) Lock(signal <-chan struct{}, l Lock, wait bool) error {
	w := h.lockWait(l)
	w.isFirst = !h.locks.asked.Swap(true)
	if !w.isFirst || !l.Flock || wait || !h.mayWrite() || h.file == nil {
		return h.fs.locks.lock(signal, w, wait)
	}
	wasEmpty := hasNoContent(h.file)
	sawEmpty := time.Since(time.Unix(0, h.file.shownEmpty.Load())) < closeTime
	err := h.fs.locks.lock(signal, w, wait)
	if err == nil && wasEmpty && (sawEmpty || w.paused) && !hasNoContent(h.file) {
		return cmp.Or(h.Unlock(l), error(syscall.EAGAIN))
	}
	return err
}

// Unlock releases the owner's locks in the range of l. If what they protect cannot be published, it fails, and other
// mounts remain locked out until Poll succeeds.
func (h *Handle) Unlock(l Lock) error {
	t, w := &h.fs.locks, h.lockWait(l)
	if !t.has(w.file, w.kind, func(x fileLock) bool { return x.Owner == l.Owner }) {
		return h.checkLocks()
	}
	h.locks.asked.Store(true)
	return t.unlock(h, l.PID, func() { t.set(w.file, w.kind, w.file.locks[w.kind].without(w.Owner, w.Start, w.End)) })
}

// TestLock returns a lock that conflicts with l. That of another mount has PID 0.
func (h *Handle) TestLock(signal <-chan struct{}, l Lock) (conflict Lock, found bool, err error) {
	t, w := &h.fs.locks, h.lockWait(l)
	ctx, cancel := h.fs.untilSignal(signal, signalDelay)
	defer cancel()
	if err := t.findOtherFiles(ctx, w); err != nil {
		return Lock{}, false, err
	}
	if x, found := t.lastingConflict(ctx, w); found {
		return x.Lock, true, nil
	}
	if conflict, found, err = t.remoteConflict(ctx, w); found || err != nil {
		return conflict, found, err
	}
	if w.file = h.fs.inodes.twinOf(w.file); w.file == nil {
		return Lock{}, false, nil
	}
	x, found := t.lastingConflict(ctx, w)
	return x.Lock, found, nil
}
