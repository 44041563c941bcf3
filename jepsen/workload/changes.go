package workload

import (
	"context"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	changeWorkers = 2 // processes on each mount
	changeDirs    = 3
	changeLogs    = 2   // logs in use at a time
	changePlaces  = 3   // files modified in place at a time
	logQuota      = 120 // lines per log
	placeQuota    = 40  // versions per file
	maxRounds     = 3   // changes between open(2) and close(2)

	// growingAfter is how long a file must be open before a mount may publish it between two writes, as a growing file.
	growingAfter = 5 * time.Second
)

// changes is the workload for changeable files. All mounts append lines to logs concurrently. They modify other files
// in place, one mount at a time, and compare them with an in-memory copy.
type changes struct {
	dirs []eggs.InodeID

	mu     sync.Mutex
	logs   [changeLogs]changingLog
	places [changePlaces]*place
	count  int // of files
}

type changingLog struct {
	key  string // its folder and name
	left int
}

// place is a file that is changed in place.
type place struct {
	key  string
	turn sync.Mutex   // held by whoever modifies it
	on   []sync.Mutex // by mount: held to read or modify it there, since a mount shows unpublished changes

	left  atomic.Int64      // versions left until it is no longer modified
	plain map[uint64][]byte // the content of each version, by its checksum; turn guards it
}

func (*changes) Name() string { return "changes" }

func (w *changes) Setup(ctx context.Context, e *Env) (err error) {
	if len(e.Mounts) == 0 {
		return nil
	}
	if err := e.Set(ctx, e.Path, "files=changeable"); err != nil {
		return err
	}
	w.dirs, err = e.folders(ctx, changeDirs)
	return err
}

func (w *changes) Run(ctx context.Context, e *Env) {
	procs, ok := startMounts(e, w.Name(), changeWorkers*len(e.Mounts))
	defer stopMounts(procs)
	if !ok {
		return
	}
	written := make([]uint64, len(procs)) // lines, by process
	e.workers(ctx, len(procs), func(p int, c *client.Client, rng *rand.Rand) {
		s := &session{w: w, e: e, m: procs[p], p: p, mount: p / changeWorkers, rng: rng}
		switch x := rng.IntN(100); {
		case x < 45:
			s.append(&written[p])
		case x < 65:
			s.edit(w.choosePlace(rng, len(e.Mounts)))
		case x < 75:
			s.read(w.chooseLog(rng, 0), "read", 1+rng.IntN(maxRounds))
		case x < 85:
			if f := w.choosePlace(rng, len(e.Mounts)); f.on[s.mount].TryLock() {
				s.read(f.key, "read", 1)
				f.on[s.mount].Unlock()
			}
		case x < 93:
			w.read(e, c, p, "read", w.chooseLog(rng, 0))
		default:
			w.read(e, c, p, "read", w.choosePlace(rng, len(e.Mounts)).key)
		}
	})
}

const logName = "log"

func isLog(key string) bool { return strings.Contains(key, logName) }

// newFile returns the key of a new file. mu is held.
func (w *changes) newFile(kind string) string {
	w.count++
	return fmt.Sprintf("%d/%s%d", w.count%changeDirs, kind, w.count)
}

// chooseLog returns a log to read or to append some lines to.
func (w *changes) chooseLog(rng *rand.Rand, lines int) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := &w.logs[rng.IntN(changeLogs)]
	if l.left < lines || l.key == "" {
		l.key, l.left = w.newFile(logName), logQuota
	}
	l.left -= lines
	return l.key
}

func (w *changes) choosePlace(rng *rand.Rand, mounts int) *place {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := rng.IntN(changePlaces)
	if w.places[i] == nil || w.places[i].left.Load() <= 0 {
		w.places[i] = &place{
			key: w.newFile("place"), on: make([]sync.Mutex, mounts), plain: map[uint64][]byte{0: nil},
		}
		w.places[i].left.Store(placeQuota)
	}
	return w.places[i]
}

// session is what one process of a mount does with a file between open(2) and close(2).
type session struct {
	w     *changes
	e     *Env
	m     *mountProcess
	p     int // the process
	mount int
	rng   *rand.Rand
	begun int64 // when the file was opened, until its first read
}

// event begins the record of an operation on a file. Other is the number of the mount, from 1.
func (s *session) event(op, key string) history.Event {
	return history.Event{Workload: s.w.Name(), Process: s.p, Op: op, Key: key, Other: uint64(s.mount) + 1}
}

func (s *session) open(key string, flags int) error {
	dir, name := path.Split(key)
	s.begun = s.e.Recorder.Now()
	a, err := s.m.ask(request{
		Op: "open", Path: filepath.Join(s.e.Mounts[s.mount], s.e.Path, dir), Name: name, Flags: flags,
	})
	switch {
	case a.Absent: // nothing is mounted
		return eggs.E("workload.changes", eggs.Unavailable, "no mount")
	case errors.Is(err, os.ErrNotExist):
		return eggs.NotExist
	case err != nil:
		return errors.Join(eggs.IO, err)
	}
	return nil
}

func (s *session) ask(q request) (answer, error) {
	a, err := s.m.ask(q)
	if err != nil {
		err = errors.Join(eggs.IO, err)
	}
	return a, err
}

func (s *session) close() { _, _ = s.m.ask(request{Op: "close"}) }

// publish makes what was changed visible: by close(2) in the last round, else by fsync(2).
func (s *session) publish(last bool) error {
	q := request{Op: "sync"}
	if last {
		q = request{Op: "close", Sync: s.e.WriteBehind}
	}
	_, err := s.ask(q)
	return err
}

// append appends lines to a log, some at a time.
func (s *session) append(written *uint64) {
	rounds := 1 + s.rng.IntN(maxRounds)
	lines := 1 + s.rng.IntN(3)
	key := s.w.chooseLog(s.rng, rounds*lines)
	if err := s.open(key, os.O_WRONLY|os.O_APPEND|os.O_CREATE); err != nil {
		s.refused(key, err)
		return
	}
	for i := range rounds {
		ev := s.event("append", key)
		for range lines {
			*written++
			ev.Lines = append(ev.Lines, uint64(s.p+1)<<32|*written)
		}
		last := i == rounds-1
		err := s.e.record(ev, func(_ context.Context, ev *history.Event) error {
			if i == 0 { // if the open created the log, it is empty and local to this mount from then on
				ev.Begin = s.begun
			}
			if _, err := s.ask(request{Op: "append", Lines: ev.Lines}); err != nil {
				return err
			}
			return s.publish(last)
		})
		if err != nil {
			s.close()
			return
		}
	}
}

// refused records that a file could not be opened for writing.
func (s *session) refused(key string, err error) {
	_ = s.e.record(s.event("open", key), func(context.Context, *history.Event) error { return err })
}

// edit changes a file in place, if nobody else does.
func (s *session) edit(f *place) {
	if !f.turn.TryLock() {
		return
	}
	defer f.turn.Unlock()
	if f.left.Load() <= 0 {
		return
	}
	f.on[s.mount].Lock()
	defer f.on[s.mount].Unlock()
	opened := time.Now()
	if err := s.open(f.key, os.O_RDWR|os.O_CREATE); err != nil {
		s.refused(f.key, err)
		return
	}
	sum, err := s.readOpen(f.key, "read")
	plain, known := f.plain[sum]
	if err != nil || !known {
		s.close()
		return
	}
	rounds := 1 + s.rng.IntN(maxRounds)
	for i := range rounds {
		q := request{Op: "edit", Seed: s.rng.Uint64(), Size: len(plain)}
		var steps []history.Event // the content after each edit
		for _, x := range editsOf(q.Seed, q.Size) {
			plain = x.plain(plain)
			ev := s.event("change", f.key)
			ev.Size, ev.Sum = int64(len(plain)), crc64.Checksum(plain, table)
			steps = append(steps, ev)
		}
		ev, begin := steps[len(steps)-1], s.e.Recorder.Now()
		err := s.e.record(ev, func(_ context.Context, ev *history.Event) error {
			_, err := s.ask(q)
			ev.Flag = err != nil && !mountDied(err)
			if err == nil {
				err = s.publish(i == rounds-1)
			}
			// A mount that shuts down publishes its open files, with as much of the edit as has reached it.
			ev.Flag = ev.Flag || err != nil && s.e.StoppedSince(s.mount, opened)
			return err
		})
		if time.Since(opened) >= growingAfter {
			for _, step := range steps[:len(steps)-1] {
				step.Op, step.Begin, step.Outcome = "step", begin, history.Unknown
				s.e.Recorder.Add(step)
			}
		}
		if err != nil {
			s.close()
			f.left.Store(0) // this change may still be published, and would overwrite later ones
			return
		}
		f.plain[ev.Sum] = plain
		f.left.Add(-1)
	}
}

// mountDied reports whether an operation failed because the mount's daemon is gone. A killed one publishes nothing.
func mountDied(err error) bool {
	return errors.Is(err, syscall.ENOTCONN) || errors.Is(err, syscall.ECONNABORTED)
}

// read opens a file and reads it several times, as tail does.
func (s *session) read(key, op string, times int) {
	if err := s.open(key, os.O_RDONLY); err != nil {
		_ = s.e.record(s.event(op, key), func(_ context.Context, ev *history.Event) error {
			ev.Begin = s.begun // the file may have been created while the response was in flight
			return err
		})
		return
	}
	defer s.close()
	for range times {
		if _, err := s.readOpen(key, op); err != nil {
			return
		}
	}
}

// readOpen reads the whole file that is open, and returns its checksum unless it is a log.
func (s *session) readOpen(key, op string) (sum uint64, err error) {
	q := request{Op: "content"}
	if isLog(key) {
		q.Op = "lines"
	}
	err = s.e.record(s.event(op, key), func(_ context.Context, ev *history.Event) error {
		if s.begun > 0 { // the kernel may report the size that it cached at lookup
			ev.Begin, s.begun = s.begun, 0
		}
		a, err := s.ask(q)
		if err == nil && a.Changed && !isLog(key) {
			err = eggs.E("workload.changes", eggs.Indeterminate, "it changed while it was read")
		}
		ev.Size, ev.Sum, ev.Lines, ev.Damage, sum = a.Size, a.Sum, a.Lines, a.Damage, a.Sum
		return err
	})
	return sum, err
}

// read reads a file through the library, which sees only published versions.
func (w *changes) read(e *Env, c *client.Client, p int, op, key string) {
	_ = e.record(history.Event{Workload: w.Name(), Process: p, Op: op, Key: key},
		func(ctx context.Context, ev *history.Event) error {
			var dir int
			if _, err := fmt.Sscanf(key, "%d/", &dir); err != nil {
				return err
			}
			r, err := openName(ctx, c, w.dirs[dir], path.Base(key))
			if err != nil {
				return err
			}
			defer r.Close()
			b, err := io.ReadAll(io.NewSectionReader(r, 0, 1<<40))
			if isLog(key) {
				ev.Lines, ev.Damage = parseLines(b)
			} else {
				ev.Size, ev.Sum = int64(len(b)), crc64.Checksum(b, table)
			}
			return err
		})
}

// Final reads every file through the library and all mounts.
func (w *changes) Final(ctx context.Context, e *Env) error {
	procs, ok := startMounts(e, w.Name(), len(e.Mounts))
	defer stopMounts(procs)
	if !ok {
		return errors.New("changes: no process for a mount could be started")
	}
	seen := map[string]bool{}
	for _, ev := range history.Of(e.Recorder.Events(), w.Name()) {
		if seen[ev.Key] {
			continue
		}
		seen[ev.Key] = true
		w.read(e, e.Clients[0], 1000, "final", ev.Key)
		for i, m := range procs {
			s := &session{w: w, e: e, m: m, p: 1001 + i, mount: i}
			s.read(ev.Key, "final", 1)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

func (w *changes) Check(events []history.Event, _ string) []check.Verdict {
	return check.Changes(w.Name(), events)
}
