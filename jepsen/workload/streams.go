package workload

import (
	"context"
	"errors"
	"fmt"
	"hash/crc64"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

// Streams is the name of the workload that fills limited links.
const Streams = "streams"

const (
	// largeStream is the bytes of a large file. On a full link its blocks take longer than a silent transfer may.
	largeStream = 12 << 20
	smallStream = 110_000 // bytes: such a file uses leased blocks, or write-behind
	maxUnread   = 64      // files that wait for a reader; further ones are only read in the end
	// streamRate limits a stream's mean bytes per second, so that links without a fault don't use up the processors.
	streamRate = 3 << 20
)

// streamRoles are the streams of the library, and of each mount.
var streamRoles = []streamRole{
	{"write", largeStream},
	{"write", largeStream},
	{"read", largeStream},
	{"write", smallStream},
	{"read", smallStream},
}

type streamRole struct {
	op   string
	size int
}

// streams writes files, inspects their spans at once, and reads them through other clients.
type streams struct {
	store
	layouts Layouts
	all     []*stream
}

// stream is one writer or reader. Its process is also the number of its directory.
type stream struct {
	streamRole
	process int
	mount   int // from 1; 0: the library
	volume  volume
	unread  chan written // of a reader: files that its client can't have cached
}

func (*streams) Name() string { return Streams }

func (w *streams) Setup(ctx context.Context, e *Env) (err error) {
	w.name = w.Name()
	w.layouts.Client = e.Clients[0]
	for mount := range len(e.Mounts) + 1 {
		for _, role := range streamRoles {
			s := &stream{streamRole: role, process: len(w.all), mount: mount, unread: make(chan written, maxUnread)}
			w.all = append(w.all, s)
		}
	}
	if err := e.Set(ctx, e.Path, SpanPolicy); err != nil {
		return err
	}
	w.dirs, err = e.folders(ctx, len(w.all))
	return err
}

func (w *streams) Run(ctx context.Context, e *Env) {
	procs, ok := startMounts(e, w.name, len(streamRoles)*len(e.Mounts))
	defer stopMounts(procs)
	if !ok {
		return
	}
	for _, s := range w.all {
		who := "the library"
		s.volume = libraryVolume(e.Clients[len(e.Clients)-1], e.Path)
		if s.mount > 0 {
			who = fmt.Sprint("mount ", s.mount)
			s.volume = mountVolume(procs[s.process-len(streamRoles)], filepath.Join(e.Mounts[s.mount-1], e.Path))
		}
		e.Recorder.Add(history.Event{
			Workload: w.name, Process: s.process, Op: "init", Outcome: history.OK,
			Key: fmt.Sprintf("the %ss of %d bytes by %s", s.op, s.size, who),
		})
	}
	// A transfer may take longer than opLimit, but not once the run has ended and the links are restored.
	calls, cancel := context.WithCancel(context.Background())
	defer cancel()
	context.AfterFunc(ctx, func() { time.AfterFunc(opLimit, cancel) })
	e.workers(ctx, len(w.all), func(p int, _ *client.Client, _ *rand.Rand) {
		s := w.all[p]
		paced, stop := context.WithTimeout(ctx, time.Duration(s.size)*time.Second/streamRate)
		defer func() { <-paced.Done(); stop() }()
		if s.op == "write" {
			w.writeNext(calls, e, s)
			return
		}
		select {
		case <-ctx.Done():
		case f := <-s.unread:
			_ = e.record(s.event("read", f), func(_ context.Context, ev *history.Event) error {
				a, err := s.volume(calls, request{Op: "read", Path: streamPath(f)})
				ev.Size, ev.Sum = a.Size, a.Sum
				return err
			})
		}
	})
}

func streamPath(f written) string { return fmt.Sprintf("%d/%s", f.dir, f.name) }

func (s *stream) event(op string, f written) history.Event {
	return history.Event{Workload: Streams, Process: s.process, Op: op, Name: f.name, Other: uint64(s.mount)}
}

// writeNext writes a file, records its layout, and offers it to the readers of the other clients.
func (w *streams) writeNext(ctx context.Context, e *Env, s *stream) {
	f := w.newFileIn(e, s.process, s.size)
	ev := s.event("write", f)
	ev.Size, ev.Sum = int64(f.size), crc64.Checksum(bytesOf(f.name, f.size), table)
	if e.record(ev, func(context.Context, *history.Event) error { return s.writeDurably(ctx, e, f) }) != nil {
		return
	}
	_ = e.record(s.event("layout", f), func(_ context.Context, ev *history.Event) error {
		count, weak, err := w.layouts.Inspect(ctx, e.join(f.dir, f.name))
		ev.Value, ev.Damage = uint64(count), strings.Join(weak, "; ")
		return err
	})
	for _, reader := range w.all {
		if reader.op == "read" && reader.size == s.size && reader.mount != s.mount {
			select {
			case reader.unread <- f:
			default:
			}
		}
	}
}

// writeDurably writes a file. With write-behind it syncs after the close, so that the upload is a deferred one.
func (s *stream) writeDurably(ctx context.Context, e *Env, f written) error {
	do := func(op string) error {
		_, err := s.volume(ctx, request{Op: op, Path: streamPath(f), Name: f.name, Size: f.size})
		return err
	}
	if s.mount == 0 || !e.WritesBehind(s.mount-1) {
		return do("write")
	}
	if err := do("hold"); err != nil {
		return err
	}
	return errors.Join(do("write"), do("sync"))
}

func (w *streams) Final(ctx context.Context, e *Env) error {
	for _, f := range e.Faults {
		f.Workload = w.name
		e.Recorder.Add(f)
	}
	return w.readAll(ctx, e, false)
}

func (w *streams) Check(events []history.Event, _ string) []check.Verdict {
	return check.Streams(w.Name(), events)
}
