package gc

import (
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// purgeScope is a name whose snapshots are all collected, whatever the policies keep.
type purgeScope struct {
	dir  eggs.InodeID // 0: the whole tree
	name string
	*Purge
}

// nameIn returns the only name of a directory that is collected; "": all are.
func (p *purgeScope) nameIn(dir eggs.InodeID) string {
	if p == nil || p.dir != dir {
		return ""
	}
	return p.name
}

// before returns where to begin a listing so that its first name is this one; "": the first there is.
func before(name string) uint64 {
	if name == "" {
		return 0
	}
	return eggs.NameHash(name) - 1
}

// edgesOf returns the edges of a name; "": all.
func edgesOf(name string, edges []*wire.SnapshotEdge) []*wire.SnapshotEdge {
	return slices.DeleteFunc(edges, func(e *wire.SnapshotEdge) bool { return name != "" && e.Name != name })
}

// Purge collects the snapshots of several names, whatever the policies keep. The old versions of a file with hard links
// go once it has been through all names of the file. It is not safe for concurrent use.
type Purge struct {
	cfg Config

	temp  *spill.Dir
	links *spill.Sorter // the names of this pass, and earlier ones of anchors that lack others: anchor, stub, pass
	pass  uint64
}

// NewPurge returns a purge with the collector's configuration, to be closed.
func (g *Collector) NewPurge() *Purge {
	temp := spill.New(context.Background(), spill.Config{Optional: true})
	return &Purge{cfg: g.cfg, temp: temp, links: temp.Sorter()}
}

// Close frees the temporary storage.
func (p *Purge) Close() { p.links.Close() }

// CollectNow is a Purge of one name.
func (g *Collector) CollectNow(ctx context.Context, dir eggs.InodeID, name string) (Report, error) {
	p := g.NewPurge()
	defer p.Close()
	return p.Collect(ctx, dir, name)
}

// Collect collects all snapshots of a name and of everything below it: what was deleted there can't be restored. The
// directory that has the name may itself be removed. With dir 0 it takes the whole tree.
func (p *Purge) Collect(ctx context.Context, dir eggs.InodeID, name string) (Report, error) {
	const op = "gc.CollectNow"
	g := NewCollector(p.cfg)
	g.only = &purgeScope{dir, name, p}
	top := client.Entry{Target: eggs.Root} // what has the name now
	if dir != 0 {
		e, err := g.c.Lookup(ctx, dir, name)
		if k := eggs.KindOf(err); err != nil && k != eggs.NotExist {
			return Report{}, &eggs.Error{Op: op, Inode: dir, Name: name, Err: err}
		}
		top = e
	}
	var sum Report
	var files tally
	var err error
	for range maxRounds { // of a name with very many versions one round takes a part
		var r Report
		r, err = g.collectTree(ctx, &files, func(t *tree) error {
			if err := t.entry(ctx, top, 0); err != nil || dir == 0 {
				return err
			}
			return t.visit(ctx, dir, true)
		})
		if sum.follow(r); err != nil || !r.Any() {
			break
		}
	}
	if sum.Add(files.report()); err != nil {
		return sum, &eggs.Error{Op: op, Inode: dir, Name: name, Err: err}
	}
	return sum, sum.err(op)
}
