package vfs

import (
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/testing/wait"
)

// lockTest is a table of locks without a mount.
type lockTest struct {
	*testing.T
	locks
	file openName
}

func (t *lockTest) want(kind lockKind, owner uint64, by *Handle, writes bool) *lockWait {
	return &lockWait{file: &t.file, kind: kind, fileLock: fileLock{Lock: Lock{End: 9, Owner: owner, Write: writes}, by: by}}
}

func (t *lockTest) lock(w *lockWait, want syscall.Errno) {
	t.Helper()
	if got := t.locks.lock(nil, w, false); got != want {
		t.Errorf("owner %d: %v, want %v", w.Owner, got, want)
	}
}

// later asks for a lock that another owner has, and returns when the request waits.
func (t *lockTest) later(w *lockWait, cancel chan struct{}) <-chan syscall.Errno {
	t.Helper()
	got := make(chan syscall.Errno, 1)
	go func() { got <- t.locks.lock(cancel, w, true) }()
	wait.Until(t, "the request waits", func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return len(t.waiting) > 0 && t.waiting[len(t.waiting)-1] == w
	})
	return got
}

func (t *lockTest) empty() {
	t.Helper()
	if t.file.locks[0] != nil || t.file.locks[1] != nil || len(t.waiting) > 0 {
		t.Errorf("left: %v, waiting %v", t.file.locks, t.waiting)
	}
}

func TestLocks(t *testing.T) {
	a := &Handle{}
	b := &Handle{}
	for name, test := range map[string]func(t *lockTest){
		"the two kinds": func(t *lockTest) {
			t.lock(t.want(byFlock, 1, a, true), 0)
			t.lock(t.want(byFcntl, 2, b, true), 0)
			t.lock(t.want(byFlock, 3, b, false), syscall.EAGAIN)
			t.closed(&t.file, 2)
			t.released(a)
		},
		"readers that want to write": func(t *lockTest) {
			t.lock(t.want(byFlock, 1, a, false), 0)
			t.lock(t.want(byFlock, 2, b, false), 0)
			one := t.later(t.want(byFlock, 1, a, true), nil)
			t.lock(t.want(byFlock, 2, b, true), syscall.EAGAIN) // and loses what it had
			if got := <-one; got != 0 {
				t.Error(got)
			}
			t.released(a)
		},
		"a signal": func(t *lockTest) {
			t.lock(t.want(byFlock, 1, a, true), 0)
			cancel := make(chan struct{})
			got := t.later(t.want(byFlock, 2, b, true), cancel)
			close(cancel)
			if got := <-got; got != syscall.EINTR {
				t.Error(got)
			}
			t.released(a)
		},
		"the end of the file that has it": func(t *lockTest) {
			t.lock(t.want(byFlock, 1, a, true), 0)
			a.closed.Store(releasing)
			got := make(chan syscall.Errno)
			go func() { got <- t.locks.lock(nil, t.want(byFlock, 2, b, true), false) }()
			time.Sleep(2 * closeTicks * closeTick) // however long RELEASE takes
			t.released(a)
			if got := <-got; got != 0 {
				t.Error(got)
			}
			a.closed.Store(time.Now().UnixNano()) // but a child has it open still
			t.unlock(t.want(byFlock, 2, b, true))
			t.lock(t.want(byFlock, 1, a, true), 0)
			t.lock(t.want(byFlock, 2, b, true), syscall.EAGAIN)
			t.released(a)
		},
		"two that wait for each other": func(t *lockTest) {
			first, second := t.want(byFcntl, 1, a, true), t.want(byFcntl, 2, b, true)
			second.Start, second.End = 10, 19
			t.lock(first, 0)
			t.lock(second, 0)
			more := *second
			more.Owner = 1
			got := t.later(&more, nil)
			less := *first
			less.Owner = 2
			if got := t.locks.lock(nil, &less, true); got != syscall.EDEADLK {
				t.Error(got)
			}
			t.closed(&t.file, 2)
			if got := <-got; got != 0 {
				t.Error(got)
			}
			t.closed(&t.file, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := &lockTest{T: t}
			a.name = &l.file
			test(l)
			l.empty()
		})
	}
}
