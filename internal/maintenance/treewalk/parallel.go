package treewalk

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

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
	return NewWorkers(cmp.Or(p.Workers, parallelDirs)).Run(ctx, func(ctx context.Context, g *Group) error {
		for root := range roots {
			_ = g.Go(func() error { return p.list(ctx, g, root) }) // Run returns the error
		}
		return nil
	})
}

func (p Parallel) list(ctx context.Context, g *Group, dir Dir) error {
	prefix := strings.TrimSuffix(dir.Path, "/") + "/"
	for page, err := range client.EntryPages(ctx, dir.View, dir.ID, cmp.Or(p.PageSize, pageSize), p.Attrs) {
		if err != nil {
			return p.listed(dir, err)
		}
		if page, err = p.Visit(dir, page); err != nil {
			return err
		}
		for _, e := range page {
			if e.Target.IsDir() {
				below := Dir{dir.View, e.Target, prefix + e.Name, dir.Depth + 1}
				_ = g.Go(func() error { return p.list(ctx, g, below) })
			}
		}
		if err := g.failure(); err != nil {
			return err
		}
	}
	return p.listed(dir, nil)
}

func (p Parallel) listed(dir Dir, err error) error {
	if p.Listed == nil {
		return err
	}
	return p.Listed(dir, err)
}
