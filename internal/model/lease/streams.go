package lease

import (
	"context"
	"sync"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxQueued bounds the recalls that wait for one holder's stream. Further ones are dropped: the holder gets them with
// its next renewal.
const maxQueued = 1024

// Streams are the connections over which a node recalls leases.
type Streams struct {
	mu  sync.Mutex
	all map[uint64]map[eggs.InodeID]chan *wire.Recall // by holder, and by the volume of its key
}

// Connected reports whether a holder has a stream.
func (s *Streams) Connected(holder uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[holder] != nil
}

// Recall sends a recall to its holder, unless that has no stream or its queue is full.
func (s *Streams) Recall(holder uint64, r *wire.Recall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, queue := range s.all[holder] {
		select {
		case queue <- r:
		default:
		}
	}
}

// Serve sends a holder its recalls until ctx ends. A later connection of the same holder takes its place.
func (s *Streams) Serve(ctx context.Context, holder uint64, send func(wire.Message) error) error {
	return s.ServeIn(ctx, 0, holder, func(r *wire.Recall) error { return send(r) })
}

// ServeIn is Serve for a key that is confined to a volume. It replaces only a connection of the same volume.
func (s *Streams) ServeIn(
	ctx context.Context, volume eggs.InodeID, holder uint64, send func(*wire.Recall) error,
) error {
	if holder == 0 {
		return eggs.E("lease.WatchRecalls", eggs.Invalid, "a holder has a number")
	}
	queue := make(chan *wire.Recall, maxQueued)
	s.mu.Lock()
	if s.all == nil {
		s.all = map[uint64]map[eggs.InodeID]chan *wire.Recall{}
	}
	if s.all[holder] == nil {
		s.all[holder] = map[eggs.InodeID]chan *wire.Recall{}
	}
	s.all[holder][volume] = queue
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.all[holder][volume] == queue {
			delete(s.all[holder], volume)
		}
		if len(s.all[holder]) == 0 {
			delete(s.all, holder)
		}
	}()
	if err := send(&wire.Recall{}); err != nil { // from now on the holder gets leases here
		return err
	}
	for {
		select {
		case r := <-queue:
			if err := send(r); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
