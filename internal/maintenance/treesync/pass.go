package treesync

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Limits of a pass.
const (
	// parallelTasks is how many entries are changed at a time. They share the commits of their shards.
	parallelTasks = 256
	statBatch     = 512 // changes whose attributes are fetched together
)

// pool runs tasks concurrently. They start in the order of submission, so one may wait for an earlier one.
type pool struct {
	tasks   chan func()
	workers sync.WaitGroup
	started int
}

func newPool() *pool { return &pool{tasks: make(chan func(), statBatch)} }

func (p *pool) submit(task func()) {
	if p.started < parallelTasks {
		p.started++
		p.workers.Go(func() {
			for task := range p.tasks {
				task()
			}
		})
	}
	p.tasks <- task
}

func (p *pool) wait() {
	close(p.tasks)
	p.workers.Wait()
}

// entry is a change that a pass visits.
type entry struct {
	Change
	source *client.Attr // nil if it is Removed, or the pass needs none
	parent *directory
	name   string
}

// directory is a directory of the destination that a pass is in.
type directory struct {
	entry
	entered  chan struct{} // closed once the next four fields are set
	id       eggs.InodeID  // 0: it does not exist
	empty    bool          // this pass has created it
	skipped  bool          // it is left alone, with all that is below it
	refusal  error         // of a quota, for which it is postponed with all that is below it
	children sync.WaitGroup
	occupied atomic.Bool // an entry could not be removed
}

// isBelow reports whether a path is below that of a directory.
func isBelow(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, dir)
	return ok && rest != "" && (dir == "" || rest[0] == '/')
}

// visitor is what one pass over the changes does. For a directory, enter precedes the visits of its entries, and leave
// follows them.
type visitor struct {
	wants func(*Change) bool // it must accept the directories above each change that it accepts
	file  func(context.Context, *entry)
	enter func(context.Context, *directory)
	leave func(context.Context, *directory) // may be nil
}

// pass visits the changes concurrently.
func (a *applier) pass(ctx context.Context, v visitor) {
	top := &directory{id: a.Dir, entered: make(chan struct{})}
	close(top.entered)
	p := &traversal{ctx: ctx, visitor: v, pool: newPool(), stack: []*directory{top}, rootName: a.Name}
	defer p.finish()
	var batch []*entry
	flush := func() bool {
		if err := a.fetchSources(ctx, batch); err != nil {
			a.stop(err)
			return false
		}
		for _, e := range batch {
			p.visit(e)
		}
		batch = nil
		return ctx.Err() == nil
	}
	for c := range a.relevantChanges {
		if v.wants(&c) {
			if batch = append(batch, &entry{Change: c}); len(batch) == statBatch && !flush() {
				return
			}
		}
	}
	flush()
}

// fetchSources sets the source of entries.
func (a *applier) fetchSources(ctx context.Context, batch []*entry) error {
	var ids []eggs.InodeID
	var asked []*entry
	for _, e := range batch {
		if e.Kind != Removed {
			ids, asked = append(ids, e.New.ID), append(asked, e)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	attrs, err := a.changes.source.View.StatMany(ctx, ids)
	if err != nil {
		return err
	}
	for i, e := range asked {
		if e.source = &attrs[i]; e.source.ID == 0 {
			return &eggs.Error{Name: e.Path, Err: refusal(eggs.Stale, "it has disappeared from the source")}
		}
		if err := a.resolveFilesTag(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// traversal turns changes in path order into tasks.
type traversal struct {
	ctx context.Context
	visitor
	pool     *pool
	stack    []*directory // the root's parent, and the directories down to the last change
	rootName string
}

func (p *traversal) visit(e *entry) {
	for len(p.stack) > 1 && !isBelow(e.Path, p.stack[len(p.stack)-1].Path) {
		p.pop()
	}
	parent := p.stack[len(p.stack)-1]
	if e.parent, e.name = parent, baseName(e.Path); e.Path == "" {
		e.name = p.rootName
	}
	parent.children.Add(1)
	if !e.IsDir() {
		p.pool.submit(func() {
			defer parent.children.Done()
			if <-parent.entered; !parent.skipped && p.ctx.Err() == nil {
				p.file(p.ctx, e)
			}
		})
		return
	}
	d := &directory{entry: *e, entered: make(chan struct{})}
	p.stack = append(p.stack, d)
	p.pool.submit(func() {
		defer close(d.entered)
		<-parent.entered
		if d.skipped = parent.skipped || p.ctx.Err() != nil; !d.skipped {
			p.enter(p.ctx, d)
		}
	})
}

func (p *traversal) pop() {
	d := p.stack[len(p.stack)-1]
	p.stack = p.stack[:len(p.stack)-1]
	if p.leave == nil {
		d.parent.children.Done()
		return
	}
	p.pool.submit(func() {
		defer d.parent.children.Done()
		<-d.entered
		if d.children.Wait(); !d.skipped && p.ctx.Err() == nil {
			p.leave(p.ctx, d)
		}
	})
}

func (p *traversal) finish() {
	for len(p.stack) > 1 {
		p.pop()
	}
	p.pool.wait()
}
