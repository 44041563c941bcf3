package fuse

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"reflect"
	"slices"
	"sync"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/internal/model/load"
	"eggsfs/internal/mount/procfs"
)

// Limits of abandoning requests.
const (
	// abandonAfter is how long a dying process waits for a request while the client reports no stall. So in a healthy
	// cluster its last close has published the file when its parent sees it exit.
	abandonAfter = 20 * time.Second
	// maxAbandoned bounds the requests that go on without their process, each with a goroutine and up to 1 MiB. Beyond
	// it, dying processes wait.
	maxAbandoned = 1024
)

// requests tracks and counts the requests in progress, and abandons those of dying processes.
//
// Once the daemon has read a request, the kernel waits for the reply even after SIGKILL. A handler cannot return early:
// it may hold or wait for the locks of a file, and go-fuse reuses the request's buffers when it returns. So the reply
// EINTR is written to /dev/fuse directly, and the handler runs to its end. The kernel rejects its late reply.
//
// With the reply the kernel releases its locks, on which the order of requests relies. So later requests of the same
// scope wait for an abandoned one.
type requests struct {
	device *os.File // /dev/fuse; it belongs to go-fuse
	procs  *procfs.Inspector
	meter  *load.Meter
	keyOf  func(*gofuse.InHeader, order) load.Key

	mu        sync.Mutex
	active    map[*request]struct{} // without the abandoned ones
	abandoned []*request
	paused    chan struct{} // if set, new requests other than writeback wait until it is closed
}

// scope is something whose requests are ordered. The zero value is nothing.
type scope struct {
	kind scopeKind
	id   uint64
}

type scopeKind uint8

const (
	entriesOf scopeKind = iota + 1 // a directory's node
	attrsOf                        // a node
	handleOf                       // a file handle
)

// order says how a request is ordered with abandoned ones.
type order struct {
	scopes [2]scope
	waits  bool // it begins after those of its scopes; not if it holds pages, which they may be waiting for
	holds  bool // when it is abandoned, later requests of its scopes wait for it
	opens  bool // it returns a handle

	// Nodes, or 0, for writeback.go.
	writesBack uint64 // whose pages it writes back
	locks      uint64 // whose inode lock the kernel holds for it, without holding back writeback

	cancel     func() // called when it is abandoned; may be nil
	fillsPages bool   // it reads for the page cache, and has a cancel
	awaitsLock bool   // it may wait for another program's file lock
}

// request is a request of the kernel that is in progress.
type request struct {
	order
	unique uint64
	thread uint32
	since  time.Time
	load   load.Op // belongs to the handler

	// Set when it is abandoned, under requests.mu.
	done   chan struct{} // closed when the handler has returned
	forget func()
}

// begin records a request, and waits for the abandoned ones that precede it.
func (t *requests) begin(in *gofuse.InHeader, o order) *request {
	r := &request{order: o, unique: in.Unique, thread: in.Pid, since: time.Now()}
	r.load = t.meter.Begin(t.keyOf(in, o), r.since)
	var earlier []chan struct{}
	t.mu.Lock()
	t.active[r] = struct{}{}
	if t.paused != nil && o.writesBack == 0 {
		earlier = append(earlier, t.paused)
	}
	for _, a := range t.abandoned {
		if o.waits && a.holds && slices.ContainsFunc(o.scopes[:], a.inScope) {
			earlier = append(earlier, a.done)
		}
	}
	t.mu.Unlock()
	for _, done := range earlier {
		<-done
	}
	return r
}

func (r *request) inScope(s scope) bool { return s.kind != 0 && slices.Contains(r.scopes[:], s) }

// end records that a handler has returned. If the kernel will not get its reply, end calls discard, which may be nil.
func (t *requests) end(r *request, discard func()) {
	r.load.End()
	t.mu.Lock()
	delete(t.active, r)
	abandoned := r.done != nil
	t.mu.Unlock()
	if !abandoned {
		return
	}
	if discard != nil {
		discard()
	}
	t.mu.Lock()
	t.abandoned = slices.DeleteFunc(t.abandoned, func(a *request) bool { return a == r })
	t.mu.Unlock()
	r.forget()
	close(r.done)
}

// anyActive reports whether a request in progress matches.
func (t *requests) anyActive(match func(*request) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for r := range t.active {
		if match(r) {
			return true
		}
	}
	return false
}

// pause makes new requests wait until resume is called. It does nothing, and returns nil, during another pause.
func (t *requests) pause() (resume func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.paused != nil {
		return nil
	}
	t.paused = make(chan struct{})
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		close(t.paused)
		t.paused = nil
	}
}

// olderThan lists the requests that have waited for that long, and reports whether any request is in progress.
func (t *requests) olderThan(age time.Duration) (list []*request, busy bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for r := range t.active {
		if time.Since(r.since) >= age {
			list = append(list, r)
		}
	}
	return list, len(t.active)+len(t.abandoned) > 0
}

// endIfUnwanted ends a request whose thread will never see the result.
//
// A thread does not wait for its read-ahead when it exits. Each such request keeps its file open, and occupies one of
// the kernel's Config.MaxBackground slots, which the reads of all files need. No program sees the failure of
// read-ahead: one that waits for these pages then requests them itself. In contrast, the result of an asynchronous
// direct read may go to another thread.
func (t *requests) endIfUnwanted(r *request) {
	switch {
	case r.thread == 0: // it is in another pid namespace
	case r.fillsPages && procfs.Exited(r.thread):
		r.cancel()
	case procfs.Doomed(r.thread):
		t.abandon(r)
	}
}

// abandon answers a request with EINTR, unless its handler has returned.
func (t *requests) abandon(r *request) {
	forget := t.procs.Remember(r.thread, r.opens) // a file that its program never got must not replace another one
	status := -int32(syscall.EINTR)
	reply := binary.NativeEndian.AppendUint32(nil, 16) // fuse_out_header: length, error, unique
	reply = binary.NativeEndian.AppendUint32(reply, uint32(status))
	reply = binary.NativeEndian.AppendUint64(reply, r.unique)
	t.mu.Lock() // during the write, so that the handler's own reply cannot overtake it
	defer t.mu.Unlock()
	if _, active := t.active[r]; active && len(t.abandoned) < maxAbandoned {
		if _, err := t.device.Write(reply); err == nil {
			delete(t.active, r)
			r.done, r.forget = make(chan struct{}), forget
			t.abandoned = append(t.abandoned, r)
			if r.cancel != nil {
				r.cancel()
			}
			return
		}
	}
	forget()
}

// disconnected reports whether the kernel has ended the connection.
func (t *requests) disconnected() bool {
	fds := []unix.PollFd{{}}
	conn, err := t.device.SyscallConn()
	if err == nil {
		err = conn.Control(func(fd uintptr) {
			fds[0].Fd = int32(fd)
			_, _ = unix.Poll(fds, 0) // after EINTR the next call finds out
		})
	}
	return err != nil || fds[0].Revents&unix.POLLERR != 0
}

// watchRequests releases dying processes until the mount ends. It also begins the shutdown when umount(8) has ended the
// connection while handlers wait for the cluster, since go-fuse calls OnUnmount only after they have returned.
func (m *Mounted) watchRequests() {
	f := m.fs
	tick := time.NewTicker(reapEvery)
	defer tick.Stop()
	for {
		select {
		case <-f.vfs.Context().Done():
			return
		case <-tick.C:
		}
		f.vfs.Pages().Waits.Cancel(func(thread uint32) bool {
			return f.gate.closed.Load() || thread != 0 && procfs.Doomed(thread)
		})
		age := abandonAfter
		if f.client.Stalled() {
			age = reapEvery
		}
		waiting, busy := f.requests.olderThan(age)
		if busy && f.requests.disconnected() {
			break
		}
		for _, r := range waiting {
			f.requests.endIfUnwanted(r)
		}
	}
	_ = f.shutdown() // Unmount returns the error
	select {
	case <-m.served:
	case <-time.After(disconnectLimit):
		m.endServing()
	}
}

// deviceOf returns the server's /dev/fuse, for which go-fuse has no accessor.
func deviceOf(server *gofuse.Server) (*os.File, error) {
	if fd := reflect.ValueOf(server).Elem().FieldByName("fuseFD"); fd.Kind() == reflect.Pointer {
		if file := fd.Elem().FieldByName("file"); file.IsValid() && file.Type() == reflect.TypeFor[*os.File]() {
			return (*os.File)(file.UnsafePointer()), nil
		}
	}
	return nil, errors.New("this version of go-fuse has no field Server.fuseFD.file")
}

// closeOnExec sets the flag that go-fuse omits after mount(2). A child that inherits the device keeps the connection
// open after this process has died.
func closeOnExec(device *os.File) error {
	raw, err := device.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) { syscall.CloseOnExec(int(fd)) })
}

// withoutLateReplies drops go-fuse's warning about a reply that the kernel no longer waits for.
type withoutLateReplies struct{ io.Writer }

func (w withoutLateReplies) Write(line []byte) (int, error) {
	if bytes.HasPrefix(line, []byte("writer: Write/Writev failed, err: "+gofuse.ENOENT.String())) {
		return len(line), nil
	}
	return w.Writer.Write(line)
}
