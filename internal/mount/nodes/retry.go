package nodes

import (
	"time"

	"eggsfs/eggs"
)

const (
	// RetryTimeout is how long a retry is expected. The kernel makes it at once, but a thread may be stopped.
	RetryTimeout = 2 * time.Minute
	// ConcurrentTime is how long callers of other pid namespaces count as concurrent after two were seen at once.
	ConcurrentTime = 10 * time.Second
	// lateTime is how long after an ESTALE an OPEN of another pid namespace may be a retry whose draft another caller
	// has published already. A program that overwrites a file more often than that writes where readers see it.
	lateTime = 50 * time.Millisecond
)

// Name is a name in a directory.
type Name struct {
	Dir  eggs.InodeID
	Name string
}

// Retry says that a thread was answered ESTALE. Thread 0 stands for all threads of other pid namespaces.
type Retry struct {
	Since  time.Time
	Last   bool           // its next request may be the last try
	Moved  []eggs.InodeID // the directories that had lost their names
	PathOK bool           // the cause was not the path
	Open
}

// Open describes a refused OPEN or CREATE.
type Open struct {
	Node    eggs.InodeID
	Via     Name         // by which the kernel has found the file
	Home    Name         // of a write-once file that was refused for the sake of a private node
	Draft   eggs.InodeID // may be 0
	Writes  bool
	Unnamed bool // the draft is for a node that had lost its name
	Backed  bool // the kernel reads the node from a local copy, so it cannot show a changeable file
}

// anonymousOpen is the last Open of a name by thread 0.
type anonymousOpen struct {
	Retry
	overlap time.Time // when several callers were seen at once
}

func (a *anonymousOpen) isRecent() bool { return time.Since(a.Since) < ConcurrentTime }

// RefusePath records an ESTALE for a directory that was moved or removed.
func (t *Table) RefusePath(thread uint32, moved []eggs.InodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.retries.Put(thread, Retry{Since: time.Now(), Last: true, Moved: moved})
}

// RefuseOpen records an ESTALE of any cause. It keeps what RefusePath has recorded since Take.
func (t *Table) RefuseOpen(thread uint32, o Open) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.current(thread)
	r = Retry{Since: time.Now(), Last: true, Moved: r.Moved, PathOK: !r.Last, Open: o}
	if thread != 0 || o.Home == (Name{}) {
		t.retries.Put(thread, r)
		return
	}
	a := &anonymousOpen{Retry: r}
	t.anonymous.Put(o.Home, a)
	t.anonymous.Put(o.Via, a) // which may be another file's name at the second lookup
}

func (t *Table) current(thread uint32) Retry {
	if r, ok := t.retries.Get(thread); ok && time.Since(r.Since) <= RetryTimeout {
		return r
	}
	return Retry{}
}

// Peek returns the retry to which a thread's lookup may belong, or the zero value. Its Draft is 0 for other names.
func (t *Table) Peek(thread uint32, at Name) Retry {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a, _ := t.anonymous.Get(at); thread == 0 && a != nil && a.Last && (a.Draft != 0 || a.isRecent()) {
		return a.Retry
	}
	r := t.current(thread)
	if at != r.Home && at != r.Via {
		r.Draft = 0
	}
	return r
}

// Take ends a thread's retry, and returns it or the zero value. writes: the request opens or truncates a file to change
// it. No request of thread 0 uses up the moved directories, or the retry of another kind of call.
func (t *Table) Take(thread uint32, writes bool) Retry {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.current(thread)
	isOtherCall := r.PathOK && r.Writes != writes
	if thread != 0 {
		t.retries.Remove(thread)
	} else if !isOtherCall {
		t.retries.Put(thread, Retry{Since: r.Since, Moved: r.Moved})
	}
	r.Last = r.Last && !isOtherCall || t.Stable
	return r
}

// TakeDraft removes the draft from a thread's retry, and returns it or 0. The drafts of thread 0 stay, since another
// caller may be waiting for them.
func (t *Table) TakeDraft(thread uint32) (draft eggs.InodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.current(thread); r.Draft != 0 {
		draft, r.Draft = r.Draft, 0
		t.retries.Put(thread, r)
	}
	return draft
}

// MayBeLast reports whether an OPEN of a finished write-once file by thread 0 must not be refused. Of several callers
// at once, any may be at its last try. So each gets the node that it has found, as on a local disk. urgent:
// the OPEN truncates, or the kernel reads its node from a local copy.
func (t *Table) MayBeLast(node eggs.InodeID, home Name, urgent bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	a, ok := t.anonymous.Get(home)
	if !ok {
		return false
	}
	switch draft := t.use(a.Draft); {
	case a.Draft == 0 && a.Last:
		a.Last = false
		return true
	case draft == Waiting: // a caller that truncates will find the same draft
		a.overlap = time.Now()
		return !urgent
	case draft == Written && a.isRecent():
		a.overlap = time.Now()
	case a.Draft == 0 && urgent:
		return false
	case a.Node == node && !urgent: // another caller may have ended this one's retry
		return a.isRecent()
	}
	return time.Since(a.overlap) < ConcurrentTime || time.Since(a.Since) < lateTime
}
