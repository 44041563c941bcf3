package transfer

import (
	"context"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/streams"
)

// streamBytes bounds the spans that a copy fills for hard disks at a time. The rest of the client's budget is for their
// parity.
const streamBytes = streams.DefaultMemory * 2 / 3

// admitStream waits until a file of size bytes in dir can have spans of full size, if it goes to hard disks, and tells
// the writer in o how much it needs. The caller calls done when the writer has ended.
func (s *cluster) admitStream(ctx context.Context, dir eggs.InodeID, size int64, o *client.CreateOptions) (
	done func(), err error,
) {
	done = func() {}
	if s.streams == nil || size <= streams.MinSpan {
		return done, nil
	}
	if hardDisks, err := s.c.WritesToHardDisks(ctx, dir); !hardDisks {
		return done, err
	}
	span := min(size, streams.MaxSpan)
	if err := s.streams.Acquire(ctx, span); err != nil {
		return done, err
	}
	o.MaxSpan = int(span)
	return sync.OnceFunc(func() { s.streams.Release(span) }), nil
}
