package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

// MirrorWorkload names the events of a Site. See check.Mirror for their meaning, and for terms.
const MirrorWorkload = "mirror"

const mirrorWriters = 3

// Site is what clients do in the volume of a mirror, at its source or its replica.
type Site struct {
	Client   *client.Client
	Path     string // of the volume
	Volume   eggs.InodeID
	Recorder *history.Recorder
	Seed     uint64
	Pace     time.Duration

	mu   sync.Mutex
	seen map[string]bool // rounds, by name
}

// StartWriters starts the writers of a term, in the first one after creating their directories. Calling stop ends them.
func (s *Site) StartWriters(ctx context.Context, term uint64) (stop func() error, err error) {
	var writers []*mirrorWriter
	for i := range uint64(mirrorWriters) {
		w := &mirrorWriter{site: s, term: term, key: fmt.Sprint("w", i), rng: rand.New(rand.NewPCG(s.Seed, term<<8|i))}
		if term == 1 {
			_, err = s.Client.Mkdir(ctx, s.Volume, w.key, client.CreateOptions{Mode: 0o755})
		}
		if err := errors.Join(err, w.load(ctx)); err != nil {
			return nil, err
		}
		s.Recorder.Add(history.Event{
			Workload: MirrorWorkload, Op: "init", Key: w.key, Other: term, Sum: w.model.sums()[w.key],
			Outcome: history.OK,
		})
		writers = append(writers, w)
	}
	working, cancel := context.WithCancel(ctx)
	var group errgroup.Group
	for _, w := range writers {
		group.Go(func() error { return w.run(ctx, working) })
	}
	return func() error { cancel(); return group.Wait() }, nil
}

// snapshots lists the volume's snapshots with a prefix, from the oldest.
func (s *Site) snapshots(ctx context.Context, prefix string) ([]client.NamedSnapshot, error) {
	all, err := s.Client.NamedSnapshots(ctx, s.Volume)
	all = slices.DeleteFunc(all, func(n client.NamedSnapshot) bool { return !strings.HasPrefix(n.Name, prefix) })
	slices.SortFunc(all, func(a, b client.NamedSnapshot) int { return int(a.Epoch) - int(b.Epoch) })
	return all, err
}

// record reads a tree, and adds it to the history.
func (s *Site) record(ctx context.Context, view client.API, ev history.Event) error {
	ev.Workload, ev.Begin = MirrorWorkload, s.Recorder.Now()
	t := mirrorTree{}
	err := t.read(ctx, view, s.Volume, "")
	if classify(&ev, err); err == nil {
		ev.List = t.sums()
	}
	s.Recorder.Add(ev)
	return err
}

// SkipRounds makes ReadRounds ignore the present snapshots, which a former source has from earlier terms.
func (s *Site) SkipRounds(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, err := s.snapshots(ctx, "mirror-")
	s.seen = map[string]bool{}
	for _, round := range all {
		s.seen[round.Name] = true
	}
	return err
}

// ReadRounds records the replica's rounds that are new since SkipRounds or the last call. It returns how many it has
// read, and the name of the newest round.
func (s *Site) ReadRounds(ctx context.Context, term uint64) (read int, newest string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, err := s.snapshots(ctx, "mirror-")
	for _, round := range all {
		if newest = round.Name; s.seen[round.Name] {
			continue
		}
		if m, err := s.Client.Mirror(ctx, s.Volume); err == nil && m.Round == round.Name {
			continue // it is not finished yet, so a promotion would discard it
		}
		created := s.Recorder.Now() - (time.Now().UnixNano() - int64(round.Time)) // the nodes have this machine's clock
		ev := history.Event{Op: check.MirrorRound, Name: round.Name, Other: term, Value: uint64(created)}
		if err := s.record(ctx, s.Client.InSnapshot(round), ev); err == nil {
			read++
		} else if now, _ := s.snapshots(ctx, round.Name); len(now) > 0 { // or else a later round has removed it
			return read, newest, fmt.Errorf("reading %s: %w", round.Name, err)
		}
		s.seen[round.Name] = true
	}
	return read, newest, err
}

// ReadPromoted records the live tree of a former replica, and its last rounds.
func (s *Site) ReadPromoted(ctx context.Context, term uint64) error {
	_, newest, err := s.ReadRounds(ctx, term)
	if err != nil {
		return err
	}
	return s.record(ctx, s.Client, history.Event{Op: check.MirrorPromoted, Name: newest, Other: term})
}

// ReadComplete records a tree that must have all changes of a term: the newest snapshot with a prefix, or without a
// prefix the live tree.
func (s *Site) ReadComplete(ctx context.Context, term uint64, prefix string) error {
	ev := history.Event{Op: check.MirrorComplete, Name: "the live tree", Other: term}
	if prefix == "" {
		return s.record(ctx, s.Client, ev)
	}
	all, err := s.snapshots(ctx, prefix)
	if len(all) == 0 {
		return errors.Join(err, fmt.Errorf("there is no snapshot %s*", prefix))
	}
	ev.Name = all[len(all)-1].Name
	return s.record(ctx, s.Client.InSnapshot(all[len(all)-1]), ev)
}

// Probe tries the nth kind of change in a replica, and records the result.
func (s *Site) Probe(ctx context.Context, term uint64, n int) {
	ops := []string{"create", "mkdir", "rename", "chmod"}
	ev := history.Event{Workload: MirrorWorkload, Op: check.MirrorProbe, Name: ops[n%len(ops)], Other: term}
	ev.Begin = s.Recorder.Begin(MirrorWorkload)
	var err error
	switch mode := uint32(0o711); ev.Name {
	case "create":
		err = Touch(ctx, s.Client, s.Volume, "probe")
	case "mkdir":
		_, err = s.Client.Mkdir(ctx, s.Volume, "probe", client.CreateOptions{Mode: mode})
	case "rename":
		err = s.Client.Rename(ctx, s.Volume, "w0", s.Volume, "probe", true)
	case "chmod":
		_, err = s.Client.SetAttr(ctx, s.Volume, client.SetAttr{Mode: &mode})
	}
	classify(&ev, err)
	ev.Flag = errors.Is(err, eggs.ReadOnly)
	s.Recorder.End(ev)
}
