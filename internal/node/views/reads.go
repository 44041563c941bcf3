package views

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/spill"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

const (
	// maxReaders is how many groups are read through at a time. Each costs a processor, some 20 MiB of memory,
	// and temporary files of up to 20 bytes for each file of the shard.
	maxReaders = 2
	// hashWait is how long a replica may take to apply the entry at which its checksum is wanted.
	hashWait = 2 * time.Second
	// piecePairs and pieceBytes bound one message of a copy.
	piecePairs = 4096
	pieceBytes = 256 << 10
)

// readGroup waits for its turn and gives a group's state to f: that of a pin, or with pin 0 the present one.
func (s *Server) readGroup(
	ctx context.Context, pin uint64, group uint32, f func(context.Context, statestore.View) error,
) error {
	if group >= eggs.Groups {
		return eggs.E("node.Survey", eggs.Invalid, fmt.Sprintf("group %d: there are %d", group, eggs.Groups))
	}
	select {
	case s.readers <- struct{}{}:
		defer func() { <-s.readers }()
	case <-ctx.Done():
		return ctx.Err()
	}
	id := eggs.GroupID(group)
	if pin != 0 {
		return s.pins.read(ctx, pin, id, f)
	}
	g := s.cfg.Replicas.Group(id)
	if g == nil {
		return s.cfg.Replicas.NotHere(id)
	}
	v, err := g.Read(ctx)
	if err != nil {
		return err
	}
	defer v.Close()
	return f(ctx, v)
}

// emitter passes a message on to a stream, and gives up when ctx ends.
type emitter func(ctx context.Context, m wire.Message) error

// relay runs produce, and sends what it emits. Unlike send, an emitter does not have to wait for a caller that has
// stopped reading, so such a caller can't keep a pin from ending.
func relay(ctx context.Context, send func(wire.Message) error, produce func(context.Context, emitter) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	out := make(chan wire.Message)
	var failed, unsent error
	go func() {
		defer close(out)
		failed = produce(ctx, func(ctx context.Context, m wire.Message) error {
			select {
			case out <- m:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	for m := range out {
		if unsent == nil {
			if unsent = send(m); unsent != nil {
				cancel()
			}
		}
	}
	return cmp.Or(unsent, failed)
}

// Hash sends checksums of this node's replicas, also where it does not lead. Each is of the state after the entry
// that the request names.
func (s *Server) Hash(ctx context.Context, body []byte, _ *wire.Hello, send func(wire.Message) error) error {
	q := &wire.HashGroups{}
	if err := q.UnmarshalVT(body); err != nil {
		return &eggs.Error{Op: "node.HashGroups", Kind: eggs.Invalid, Err: err}
	}
	soon, cancel := context.WithTimeout(ctx, hashWait)
	defer cancel()
	var all sync.WaitGroup
	sums := make(chan *wire.GroupHash)
	turns := make(chan struct{}, maxReaders) // so that a backup does not queue behind all groups
	for i, id := range q.Groups[:min(len(q.Groups), len(q.Indexes), eggs.Groups)] {
		g := s.cfg.Replicas.Group(eggs.GroupID(id))
		if g == nil {
			continue
		}
		all.Go(func() {
			sum := &wire.GroupHash{Group: id, Index: g.AppliedIndex()}
			if sum.Index <= q.Indexes[i] {
				v, err := g.ViewAt(soon, q.Indexes[i])
				if err != nil {
					return
				}
				defer v.Close()
				turns <- struct{}{}
				defer func() { <-turns }()
				select {
				case s.readers <- struct{}{}:
				case <-ctx.Done():
					return
				}
				ended := ctx.Err() != nil // select may take a free reader although the request has ended
				if !ended {
					sum.Index, sum.Hash = g.HashOf(v)
				}
				if <-s.readers; ended {
					return
				}
			}
			sums <- sum
		})
	}
	go func() {
		all.Wait()
		close(sums)
	}()
	var err error
	for sum := range sums {
		if err == nil {
			err = send(sum)
		}
	}
	return err
}

// Survey sends what a check of the whole cluster needs to know of one group.
func (s *Server) Survey(ctx context.Context, body []byte, _ *wire.Hello, send func(wire.Message) error) error {
	q := &wire.SurveyGroup{}
	if err := q.UnmarshalVT(body); err != nil {
		return &eggs.Error{Op: "node.Survey", Kind: eggs.Invalid, Err: err}
	}
	return relay(ctx, send, func(ctx context.Context, out emitter) error {
		return s.readGroup(ctx, q.Cut, q.Group, func(ctx context.Context, v statestore.View) error {
			emit := func(part *wire.Survey) error { return out(ctx, part) }
			if eggs.GroupID(q.Group) == eggs.CDCGroup {
				return cdc.Survey(v, emit)
			}
			return raftshard.SurveyWith(ctx, v, q, spill.New(ctx, s.cfg.Temp), emit)
		})
	})
}

// Copy sends everything that a group's state machine has stored.
func (s *Server) Copy(ctx context.Context, body []byte, _ *wire.Hello, send func(wire.Message) error) error {
	q := &wire.CopyGroup{}
	if err := q.UnmarshalVT(body); err != nil {
		return &eggs.Error{Op: "node.Copy", Kind: eggs.Invalid, Err: err}
	}
	return relay(ctx, send, func(ctx context.Context, out emitter) error {
		return s.readGroup(ctx, q.Cut, q.Group, func(ctx context.Context, v statestore.View) error {
			return copyPairs(ctx, v, out)
		})
	})
}

func copyPairs(ctx context.Context, r statestore.Reader, emit emitter) error {
	out, size := &wire.Pairs{}, 0
	for c := statestore.NewCursor(ctx, r, nil, nil); c.Key != nil; {
		pair := append(append(make([]byte, 0, len(c.Key)+len(c.Value)), c.Key...), c.Value...)
		out.Keys, out.Values = append(out.Keys, pair[:len(c.Key)]), append(out.Values, pair[len(c.Key):])
		size += len(pair)
		if c.Next(); c.Key == nil || size >= pieceBytes || len(out.Keys) == piecePairs {
			if err := emit(ctx, out); err != nil {
				return err
			}
			out, size = &wire.Pairs{}, 0
		}
	}
	return ctx.Err() // the cursor may have ended early
}
