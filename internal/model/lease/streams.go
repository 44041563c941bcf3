package lease

import (
	"context"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
	"eggsfs/wire"
)

// maxQueued bounds the recalls that wait for one holder's stream. Further ones are dropped: the holder gets them with
// its next renewal.
const maxQueued = 1024

// maxLost is how many lost streams are remembered: one for each connection of a full node.
const maxLost = wire.DefaultMaxConns

// Streams are the connections over which a node recalls leases.
type Streams struct {
	mu   sync.Mutex
	all  map[uint64]map[eggs.InodeID]*stream // by holder, and by the volume of its key
	lost lru.Cache[streamID, *wire.Process]  // that have ended, though the holder has not closed them
}

type stream struct {
	queue    chan *wire.Recall
	process  *wire.Process
	replaced chan struct{} // closed when another stream has taken its place
}

type streamID struct {
	holder uint64
	volume eggs.InodeID
}

// Process describes a holder that may be running, with a key for a volume: it has a stream, or has lost that without
// closing it. The result is nil for one that has exited, or has never connected to this node.
func (s *Streams) Process(holder uint64, volume eggs.InodeID) *wire.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		return nil
	}
	for _, v := range []eggs.InodeID{0, volume} {
		if open := s.all[holder][v]; open != nil {
			return open.process
		}
		if p, ok := s.lost.Peek(streamID{holder, v}); ok {
			return p
		}
	}
	return nil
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
	for _, open := range s.all[holder] {
		select {
		case open.queue <- r:
		default:
		}
	}
}

// ServeIn sends a holder its recalls until ctx ends, or until a later request of the same holder and volume takes its
// place. That request may be a delayed one from an abandoned connection, so the holder must learn that it needs a new
// stream. volume is that to which its key is confined, or 0. from is the holder's hello, or nil.
func (s *Streams) ServeIn(
	ctx context.Context, volume eggs.InodeID, holder uint64, from *wire.Hello, send func(*wire.Recall) error,
) error {
	if holder == 0 {
		return eggs.E("lease.WatchRecalls", eggs.Invalid, "a holder has a number")
	}
	id := streamID{holder, volume}
	open := &stream{make(chan *wire.Recall, maxQueued), from.GetProcess(), make(chan struct{})}
	if open.process == nil { // a hello need not name one
		open.process = &wire.Process{Id: holder, Program: from.GetSoftware()}
	}
	s.add(id, open)
	// If send fails before ctx has ended, the cause is unknown.
	defer func() { s.remove(id, open, ctx.Err() == nil || wire.PeerLost(ctx)) }()
	if err := send(&wire.Recall{}); err != nil { // from now on the holder gets leases here
		return err
	}
	for {
		select {
		case r := <-open.queue:
			if err := send(r); err != nil {
				return err
			}
		case <-open.replaced:
			return eggs.E("lease.WatchRecalls", eggs.Unavailable, "the holder has opened another stream")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Streams) add(id streamID, open *stream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[uint64]map[eggs.InodeID]*stream{}
		s.lost = lru.New[streamID, *wire.Process](maxLost)
	}
	if s.all[id.holder] == nil {
		s.all[id.holder] = map[eggs.InodeID]*stream{}
	}
	if old := s.all[id.holder][id.volume]; old != nil {
		close(old.replaced)
	}
	s.all[id.holder][id.volume] = open
	s.lost.Remove(id)
}

func (s *Streams) remove(id streamID, ended *stream, lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[id.holder][id.volume] != ended {
		return
	}
	if delete(s.all[id.holder], id.volume); len(s.all[id.holder]) == 0 {
		delete(s.all, id.holder)
	}
	if lost {
		s.lost.Add(id, ended.process)
	}
}
