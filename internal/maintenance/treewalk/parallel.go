package treewalk

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
)

// parallelDirs is how many directories are read at a time by default. Each holds a page of entries in memory.
const parallelDirs = 16

// Dir is a directory in a parallel walk.
type Dir struct {
	View  client.DirReader // the live tree, a past time or a named snapshot
	ID    eggs.InodeID
	Path  string // begins with that of its root
	Depth int    // levels below its root
}

// Parallel holds the options of a walk that reads several directories at a time, and calls its functions concurrently.
// It needs no temporary files: each worker holds one page of entries for each level.
type Parallel struct {
	Workers  int  // goroutines besides the caller's; default 16
	PageSize int  // entries of one request; default 1000
	Attrs    bool // read the attributes of entries

	// Visit is called with each page of a directory, which it may modify. The walk enters the directories among the
	// entries that it returns. An error ends the walk.
	Visit func(dir Dir, page []client.Entry) (enter []client.Entry, err error)
	// Listed is called after the last page of a directory with nil, or with the error of the listing. The walk ends if
	// it returns an error. By default every error of a listing ends the walk, also Kind NotExist.
	Listed func(dir Dir, err error) error
}

// Below visits everything below a directory. It returns the first error, after all workers have ended.
func (p Parallel) Below(ctx context.Context, view client.DirReader, dir eggs.InodeID) error {
	return p.BelowAll(ctx, slices.Values([]Dir{{View: view, ID: dir}}))
}

// BelowAll is Below for several roots, which share the workers.
func (p Parallel) BelowAll(ctx context.Context, roots iter.Seq[Dir]) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	w := &parallelWalk{Parallel: p, stop: stop}
	w.workers.SetLimit(cmp.Or(p.Workers, parallelDirs))
	for root := range roots {
		w.enter(ctx, root)
	}
	_ = w.workers.Wait() // errors go to w.err
	if w.err == nil {
		return canceled(ctx)
	}
	return w.err
}

// canceled returns the error of a walk whose context has ended, or nil.
func canceled(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return &eggs.Error{Op: "treewalk.Below", Kind: eggs.Canceled, Err: err}
	}
	return nil
}

// parallelWalk is the state of one walk.
type parallelWalk struct {
	Parallel
	workers errgroup.Group
	stop    context.CancelFunc
	failed  sync.Once
	err     error // the first one
}

// enter gives a directory to an idle worker. If there is none it reads the directory itself, so there is no queue.
func (w *parallelWalk) enter(ctx context.Context, dir Dir) {
	list := func() {
		if err := w.list(ctx, dir); err != nil {
			w.failed.Do(func() { w.err = err })
			w.stop()
		}
	}
	if ctx.Err() == nil && !w.workers.TryGo(func() error { list(); return nil }) {
		list()
	}
}

func (w *parallelWalk) list(ctx context.Context, dir Dir) error {
	prefix := strings.TrimSuffix(dir.Path, "/") + "/"
	for page, err := range client.EntryPages(ctx, dir.View, dir.ID, cmp.Or(w.PageSize, pageSize), w.Attrs) {
		if err != nil {
			return w.listed(dir, err)
		}
		if page, err = w.Visit(dir, page); err != nil {
			return err
		}
		for _, e := range page {
			if e.Target.IsDir() {
				w.enter(ctx, Dir{dir.View, e.Target, prefix + e.Name, dir.Depth + 1})
			}
		}
		if err := canceled(ctx); err != nil {
			return err
		}
	}
	return w.listed(dir, nil)
}

func (w *parallelWalk) listed(dir Dir, err error) error {
	if w.Listed == nil {
		return err
	}
	return w.Listed(dir, err)
}
