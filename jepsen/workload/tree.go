package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	treeMakers  = 4
	movers      = 2
	chasers     = 2
	chainLength = 24 // directories that a moving file goes through
	ownDirs     = 30 // directories that one maker has at a time
)

// tree makes, renames, moves and removes nested directories. It also moves files along a chain of directories, while
// readers follow them.
type tree struct {
	chain  []eggs.InodeID
	places [movers]movingFile
	mu     sync.Mutex
	dirs   []made // of all makers, as parents
}

type made struct {
	id     eggs.InodeID
	parent eggs.InodeID
	name   string
}

// movingFile is a file that moves along the chain. It was last in directory at. Its moves out of all directories with
// numbers below begun have begun.
type movingFile struct {
	mu    sync.Mutex
	name  string
	at    int
	begun int
}

func (c *movingFile) get() (name string, at, begun int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.name, c.at, c.begun
}

func (c *movingFile) set(name string, at, begun int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.name, c.at, c.begun = name, at, begun
}

func (*tree) Name() string { return "tree" }

func (w *tree) Setup(ctx context.Context, e *Env) (err error) {
	w.chain, err = e.folders(ctx, chainLength)
	w.dirs = []made{{id: e.Base}}
	return err
}

func (w *tree) Run(ctx context.Context, e *Env) {
	own := make([][]made, treeMakers)
	e.workers(ctx, treeMakers+movers+chasers, func(p int, c *client.Client, rng *rand.Rand) {
		switch {
		case p < treeMakers:
			w.changeDirs(e, c, p, &own[p], rng)
		case p < treeMakers+movers:
			w.moveFile(ctx, e, c, p, &w.places[p-treeMakers])
		default:
			w.followFile(e, c, p, &w.places[rng.IntN(movers)])
		}
	})
}

// changeDirs makes a directory below a random one, or renames or removes one that this maker has made.
func (w *tree) changeDirs(e *Env, c *client.Client, p int, own *[]made, rng *rand.Rand) {
	ev := history.Event{Workload: w.Name(), Process: p}
	x := rng.IntN(10)
	if len(*own) == 0 || x < 5 && len(*own) < ownDirs {
		w.mu.Lock()
		parent := w.dirs[rng.IntN(len(w.dirs))]
		w.mu.Unlock()
		ev.Op, ev.Name, ev.Other = "mkdir", fmt.Sprintf("p%d-%d", p, e.token.Add(1)), uint64(parent.id)
		err := e.record(ev, func(ctx context.Context, ev *history.Event) error {
			a, err := c.Mkdir(ctx, parent.id, ev.Name, client.CreateOptions{Mode: 0o755})
			ev.Value = uint64(a.ID)
			if err == nil {
				*own = append(*own, made{a.ID, parent.id, ev.Name})
			}
			return err
		})
		if err == nil {
			w.mu.Lock()
			w.dirs = append(w.dirs, (*own)[len(*own)-1])
			w.mu.Unlock()
		}
		return
	}
	i := rng.IntN(len(*own))
	d := &(*own)[i]
	ev.Name, ev.Value, ev.Other = d.name, uint64(d.id), uint64(d.parent)
	if x < 8 {
		to := d.parent
		if rng.IntN(2) == 0 { // below any other; a move that would make a loop is refused
			w.mu.Lock()
			to = w.dirs[rng.IntN(len(w.dirs))].id
			w.mu.Unlock()
		}
		ev.Op, ev.To, ev.Sum = "rename", fmt.Sprintf("p%d-%d", p, e.token.Add(1)), uint64(to)
		err := e.record(ev, func(ctx context.Context, _ *history.Event) error {
			return c.Rename(ctx, d.parent, d.name, to, ev.To, true)
		})
		if err == nil {
			d.name, d.parent = ev.To, to
		}
		if eggs.KindOf(err) == eggs.NotExist || eggs.KindOf(err) == eggs.Indeterminate {
			*own = append((*own)[:i], (*own)[i+1:]...) // its name is unknown now
		}
		return
	}
	ev.Op = "rmdir"
	err := e.record(ev, func(ctx context.Context, _ *history.Event) error { return c.Rmdir(ctx, d.parent, d.name) })
	if err == nil || eggs.KindOf(err) == eggs.Indeterminate || eggs.KindOf(err) == eggs.NotExist {
		w.mu.Lock()
		for k := range w.dirs {
			if w.dirs[k].id == d.id {
				w.dirs = append(w.dirs[:k], w.dirs[k+1:]...)
				break
			}
		}
		w.mu.Unlock()
		*own = append((*own)[:i], (*own)[i+1:]...)
	}
}

// moveFile moves the file one directory on. When it is in the last one, it makes a new file.
func (w *tree) moveFile(ctx context.Context, e *Env, c *client.Client, p int, place *movingFile) {
	name, at, _ := place.get()
	if name == "" || at == chainLength-1 {
		name, at = fmt.Sprintf("m%d-%d", p, e.token.Add(1)), 0
		f, err := c.Create(ctx, w.chain[0], name, client.CreateOptions{Mode: 0o644})
		if err == nil {
			_, err = f.Close(ctx)
		}
		if err == nil {
			place.set(name, 0, 0)
		}
		return
	}
	place.set(name, at, at+1)
	for ctx.Err() == nil {
		err := e.record(history.Event{
			Workload: w.Name(), Process: p, Op: "move", Name: name, Other: uint64(at),
		}, func(ctx context.Context, _ *history.Event) error {
			return c.Rename(ctx, w.chain[at], name, w.chain[at+1], name, true)
		})
		if err == nil {
			place.set(name, at+1, at+1)
			return
		}
		if eggs.KindOf(err) == eggs.NotExist { // an earlier attempt may have moved it
			if _, lerr := c.Lookup(ctx, w.chain[at+1], name); lerr == nil {
				place.set(name, at+1, at+1)
				return
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// followFile looks for the file in the directory where it was, and then in those after it.
func (w *tree) followFile(e *Env, c *client.Client, p int, place *movingFile) {
	name, k, begun := place.get()
	if name == "" {
		return
	}
	for k < chainLength {
		found := false
		err := e.record(history.Event{
			Workload: w.Name(), Process: p, Op: "chase", Name: name, Other: uint64(k),
		}, func(ctx context.Context, ev *history.Event) error {
			_, err := c.Lookup(ctx, w.chain[k], name)
			if found = err == nil; !found && eggs.KindOf(err) != eggs.NotExist {
				return err
			}
			now, _, b := place.get()
			if now != name { // there is a new file, so this one has come to the last directory
				b = chainLength
				found = found || k == chainLength-1
			}
			begun, ev.Flag, ev.Value = b, found, uint64(b)
			return nil
		})
		if err != nil || found || begun <= k {
			return
		}
		k++
	}
}

// Final walks the tree.
func (w *tree) Final(ctx context.Context, e *Env) error {
	type at struct {
		id, parent eggs.InodeID
		path       string
	}
	root, err := e.Clients[0].Stat(ctx, e.Base)
	if err != nil {
		return err
	}
	todo := []at{{e.Base, root.Owner, e.Path}}
	seen := map[eggs.InodeID]bool{}
	for len(todo) > 0 {
		d := todo[0]
		todo = todo[1:]
		if seen[d.id] { // a loop, or a second name: the checker sees it in the events
			continue
		}
		seen[d.id] = true
		entries, owner, err := list(ctx, e.Clients[0], d.id)
		ev := history.Event{
			Workload: w.Name(), Op: "final", Key: d.path,
			Value: uint64(d.id), Other: uint64(owner), Sum: uint64(d.parent),
			List: map[string]uint64{}, Outcome: history.OK,
		}
		if err != nil {
			ev.Outcome, ev.Err = history.Unknown, err.Error()
		}
		for _, x := range entries {
			ev.List[x.Name] = uint64(x.Target)
			if x.Target.IsDir() {
				todo = append(todo, at{x.Target, d.id, d.path + "/" + x.Name})
			}
		}
		e.Recorder.Add(ev)
	}
	return nil
}

func (w *tree) Check(events []history.Event, _ string) []check.Verdict {
	return append(check.Tree(w.Name(), events), check.Chase("tree: renames", events)...)
}
