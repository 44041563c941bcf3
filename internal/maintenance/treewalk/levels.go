package treewalk

import (
	"cmp"
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/internal/spill"
)

// Levels is the queue of a parallel breadth-first walk whose caller lists the directories, as a comparison of two trees
// does. A directory is a record in the caller's encoding. A large level spills to temporary files.
type Levels struct {
	temp *spill.Dir

	mu   sync.Mutex
	next *spill.Strings
}

// NewLevels returns an empty queue, to be closed.
func NewLevels(temp *spill.Dir) *Levels { return &Levels{temp: temp, next: temp.Strings()} }

// Close frees the records that Walk has not reached.
func (l *Levels) Close() { l.next.Close() }

// Add adds a directory to the next level. Call it before Walk, or from its visit.
func (l *Levels) Add(record string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next.Add(record)
}

// Walk calls visit concurrently for the records of one level after another, until a level is empty or a call fails.
func (l *Levels) Walk(ctx context.Context, visit func(ctx context.Context, record string) error) (err error) {
	for err == nil && l.next.Len() > 0 {
		level := l.next
		l.next = l.temp.Strings()
		g, gctx := errgroup.WithContext(ctx)
		g.SetLimit(parallelDirs)
		for record := range level.Sorted() {
			if gctx.Err() != nil {
				break
			}
			g.Go(func() error { return visit(gctx, record) })
		}
		err = cmp.Or(g.Wait(), l.temp.Err(), ctx.Err())
		level.Close()
	}
	return err
}
