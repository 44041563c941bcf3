package transfer

import (
	"context"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/share"
)

// siblings are the new files of a round that share spans with each other at the source. The first of them is
// transferred, and the others wait for it.
type siblings struct {
	mu    sync.Mutex
	first map[eggs.InodeID]*sibling // by the holder of the largest extent
}

type sibling struct {
	source treesync.Node
	done   chan struct{} // closed once copy is set
	copy   eggs.InodeID  // 0: it has failed
}

// join returns the first sibling of a file, or nil if it can have none. If that is the file itself, the caller must
// call finish.
func (s *siblings) join(n treesync.Node, extents []share.Extent) (first *sibling, isFirst bool) {
	x := largestExtent(extents, 0)
	if x.References == 0 {
		return nil, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if first = s.first[x.Holder]; first != nil && !first.hasFailed() || len(s.first) >= maxRelatives {
		return first, false
	}
	s.first[x.Holder] = &sibling{source: n, done: make(chan struct{})}
	return s.first[x.Holder], true
}

func (s *sibling) finish(copy eggs.InodeID) {
	s.copy = copy
	close(s.done)
}

func (s *sibling) hasFailed() bool {
	select {
	case <-s.done:
		return s.copy == 0
	default:
		return false
	}
}

// withSiblings writes a file that may have siblings. It returns nil for any other, and if the first one has failed.
func (c *Content) withSiblings(ctx context.Context, j *job) (client.Writer, error) {
	first, isFirst := c.siblings.join(j.New, j.extents)
	if first == nil {
		return nil, nil
	}
	if isFirst {
		w, err := c.fromSource(ctx, j)
		if err != nil {
			first.finish(0)
			return nil, err
		}
		return &watchedWriter{Writer: w, onEnd: first.finish}, nil
	}
	select {
	case <-first.done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if first.copy == 0 {
		return nil, nil
	}
	return c.writeBeside(ctx, j, first.source, func() (*client.Attr, error) {
		a, err := c.cfg.Replica.Stat(ctx, first.copy)
		return &a, err
	})
}

// noteWritten offers a file to its siblings that an interrupted attempt has written.
func (c *Content) noteWritten(ctx context.Context, f *treesync.File) error {
	if !mayShare(f.New) {
		return nil
	}
	extents, err := c.extentsOf(ctx, f.New)
	if first, isFirst := c.siblings.join(f.New, extents); isFirst {
		first.finish(f.Replaces.ID)
	}
	return ignoreLoss(err)
}
