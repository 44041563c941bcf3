package vfs

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"syscall"
	"time"
)

// The kernel sends RELEASE, which ends a flock(2), after close(2) has returned. So a request that does not wait, and
// meets a lock of a file that was closed recently, waits some ticks: that may have been the last close.
const (
	closeTime  = time.Second           // for so long a close is recent; RELEASE comes sooner, even on a busy machine
	closeTick  = 10 * time.Millisecond // how often the request checks whether the file was closed
	closeTicks = 10                    // ticks take longer on a busy machine, as RELEASE does
)

// locks are those of flock(2) and fcntl(2). The kernel would keep them by inode, but a file that is overwritten gets
// another inode. Here they belong to the name by which a file was opened (openName).
type locks struct {
	mu      sync.Mutex
	waiting []*lockWait // in the order in which they came
}

// lockKind is how a lock was asked for. The two kinds do not see each other, as on a local disk.
type lockKind uint8

const (
	byFlock lockKind = iota // of an open file description
	byFcntl                 // of a process, or of an open file description (F_OFD_SETLK)
)

// lockWait is a request for a lock.
type lockWait struct {
	fileLock
	file *openName
	kind lockKind
	done chan struct{} // closed when it has the lock
}

// closing is how near an open file is to its end.
type closing uint8

const (
	staysOpen closing = iota
	mayClose          // a descriptor of it was closed recently, perhaps the last
	isClosed          // nobody has it open; what was written is being saved
)

// releasing is the time of closing of a file that nobody has open.
const releasing = math.MaxInt64

func (h *Handle) closing() closing {
	switch at := h.closed.Load(); {
	case at == releasing:
		return isClosed
	case time.Now().UnixNano()-at < int64(closeTime):
		return mayClose
	}
	return staysOpen
}

// take gives a request its lock, unless another lock conflicts. mu is held.
func (t *locks) take(w *lockWait) bool {
	if w.kind == byFlock { // its old lock ends first; otherwise two readers that both want to write would wait forever
		t.drop(w.file, w.kind, func(x fileLock) bool { return x.Owner == w.Owner && x.Write != w.Write })
	}
	all := w.file.locks[w.kind]
	if len(all.conflicts(w.fileLock)) > 0 {
		return false
	}
	t.keep(w.file, w.kind, all.with(w.fileLock)) // a lock for writing that becomes one for reading lets others read
	return true
}

// drop ends locks of a file. mu is held.
func (t *locks) drop(file *openName, kind lockKind, which func(fileLock) bool) {
	before := len(file.locks[kind])
	left := slices.DeleteFunc(file.locks[kind], which)
	if len(left) < before {
		t.keep(file, kind, left)
	}
}

// keep sets a file's locks, which are fewer than before, and gives what is free to those that wait for it. mu is held.
func (t *locks) keep(file *openName, kind lockKind, left lockRanges) {
	if len(left) == 0 {
		left = nil
	}
	file.locks[kind] = left
	for {
		i := slices.IndexFunc(t.waiting, func(w *lockWait) bool {
			return w.file == file && w.kind == kind && len(file.locks[kind].conflicts(w.fileLock)) == 0
		})
		if i < 0 {
			return
		}
		w := t.waiting[i]
		t.waiting = slices.Delete(t.waiting, i, i+1)
		file.locks[kind] = file.locks[kind].with(w.fileLock)
		close(w.done)
	}
}

// held reports whether a program has locked a part of a file, which may be nil.
func (t *locks) held(file *openName) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return file != nil && len(file.locks[byFlock])+len(file.locks[byFcntl]) > 0
}

// unlock ends an owner's locks of a range.
func (t *locks) unlock(w *lockWait) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keep(w.file, w.kind, w.file.locks[w.kind].without(w.Owner, w.Start, w.End))
}

// closed ends what a process has locked by fcntl(2). Any close(2) of the file does that.
func (t *locks) closed(file *openName, owner uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drop(file, byFcntl, func(x fileLock) bool { return x.Owner == owner })
}

// released ends the locks of an open file description that has ended.
func (t *locks) released(h *Handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for kind := range h.name.locks {
		t.drop(h.name, lockKind(kind), func(x fileLock) bool { return x.by == h })
	}
}

// conflict returns the first lock that conflicts with a request.
func (t *locks) conflict(w *lockWait) (fileLock, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := w.file.locks[w.kind].conflicts(w.fileLock)
	if len(list) == 0 {
		return fileLock{}, false
	}
	return slices.MinFunc(list, func(a, b fileLock) int { return cmp.Compare(a.Start, b.Start) }), true
}

// lock gives a request its lock: at once, or when it is free if the request waits.
func (t *locks) lock(cancel <-chan struct{}, w *lockWait, waits bool) syscall.Errno {
	t.mu.Lock()
	switch {
	case t.take(w):
		t.mu.Unlock()
		return 0
	case !waits && t.closing(w) == staysOpen:
		t.mu.Unlock()
		return syscall.EAGAIN
	case waits && w.kind == byFcntl && t.deadlocks(w):
		t.mu.Unlock()
		return syscall.EDEADLK
	}
	w.done = make(chan struct{})
	t.waiting = append(t.waiting, w)
	t.mu.Unlock()
	var tick <-chan time.Time
	if !waits {
		ticker := time.NewTicker(closeTick)
		defer ticker.Stop()
		tick = ticker.C
	}
	for n := 1; ; n++ {
		select {
		case <-w.done:
			return 0
		case <-cancel:
			return t.leave(w, syscall.EINTR)
		case <-tick:
		}
		t.mu.Lock()
		p := t.closing(w)
		t.mu.Unlock()
		if p == staysOpen || p == mayClose && n >= closeTicks {
			return t.leave(w, syscall.EAGAIN)
		}
	}
}

// leave gives up a request, unless it has got its lock meanwhile.
func (t *locks) leave(w *lockWait, why syscall.Errno) syscall.Errno {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.waiting, w)
	if i < 0 {
		return 0
	}
	t.waiting = slices.Delete(t.waiting, i, i+1)
	return why
}

// closing returns how near their end all files are whose locks a request waits for: the value of the farthest. mu is
// held.
func (t *locks) closing(w *lockWait) closing {
	p := isClosed
	for _, x := range w.file.locks[w.kind].conflicts(w.fileLock) {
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
		for _, x := range last.file.locks[byFcntl].conflicts(last.fileLock) {
			if x.Owner == w.Owner {
				return true
			}
			if asked[x.Owner] {
				continue
			}
			asked[x.Owner] = true
			for _, other := range t.waiting {
				if other.kind == byFcntl && other.Owner == x.Owner {
					next = append(next, other)
				}
			}
		}
	}
	return false
}

func (h *Handle) lockWait(l Lock) *lockWait {
	w := &lockWait{file: h.name, kind: byFcntl, fileLock: fileLock{l, h}}
	if l.Flock {
		w.kind = byFlock
	}
	return w
}

// Lock acquires a lock. It returns 0, EAGAIN, EDEADLK, or EINTR after cancel was closed.
func (h *Handle) Lock(cancel <-chan struct{}, l Lock, wait bool) syscall.Errno {
	return h.fs.locks.lock(cancel, h.lockWait(l), wait)
}

// Unlock releases the owner's locks in the range of l.
func (h *Handle) Unlock(l Lock) { h.fs.locks.unlock(h.lockWait(l)) }

// TestLock returns the first lock that conflicts with l.
func (h *Handle) TestLock(l Lock) (conflict Lock, found bool) {
	x, found := h.fs.locks.conflict(h.lockWait(l))
	return x.Lock, found
}
