package usage

import (
	"cmp"
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Limits of the paths of volumes, which serve only for display.
const (
	// pathMinAge is how long a path is kept although an ancestor may have been renamed. Listing a directory recalls a
	// write-behind lease on it.
	pathMinAge = time.Minute
	// maxPathBytes bounds a path in the status and in the labels of metrics. A longer one loses its beginning.
	maxPathBytes = 512
)

// volumePath is the path of a volume's root, and what it was derived from.
type volumePath struct {
	text      []byte
	owner     uint64
	ancestors []uint64
	indexes   uint64 // see sumOfIndexes
	at        time.Time
}

// listing has the names of a directory's subdirectories.
type listing struct {
	owner uint64
	names map[uint64]string
}

// sumOfIndexes returns a number that changes whenever the shard of one of the directories does.
func (a *Accountant) sumOfIndexes(dirs []uint64) (sum uint64) {
	for _, dir := range dirs {
		sum += a.shards[eggs.InodeID(dir).Shard()].index
	}
	return sum
}

// updatePaths finds the paths that are missing or may be outdated. What it does not finish is left to the next round.
// It lists each ancestor once, and unlike client.PathOf it never stats a root, which would recall a tenant's lease.
func (a *Accountant) updatePaths(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, shardTimeout)
	defer cancel()
	if a.paths == nil {
		a.paths = map[uint64]volumePath{}
	}
	listings := map[uint64]listing{}
	list := func(dir uint64) listing {
		l, ok := listings[dir]
		if !ok && ctx.Err() == nil && !a.shards[eggs.InodeID(dir).Shard()].silent {
			var failure error
			l, failure = listSubdirectories(ctx, a.cfg.Client.Query, dir)
			listings[dir], err = l, cmp.Or(err, failure)
		}
		return l
	}
	for i := range a.shards {
		for _, v := range a.shards[i].roots {
			p, known := a.paths[v.Id]
			if known && p.owner == v.Owner &&
				(time.Since(p.at) < pathMinAge || p.indexes == a.sumOfIndexes(p.ancestors)) {
				continue
			}
			if p, ok := findPath(v.Id, v.Owner, list); ok {
				p.indexes, p.at = a.sumOfIndexes(p.ancestors), time.Now()
				a.paths[v.Id] = p
			}
		}
	}
	return err
}

// findPath walks from a directory to the cluster's root. It fails if a directory has moved between two listings.
func findPath(id, owner uint64, list func(dir uint64) listing) (p volumePath, ok bool) {
	p.owner = owner
	text := ""
	for child, dir := id, owner; child != uint64(eggs.Root) && len(text) <= maxPathBytes; {
		if dir == 0 || slices.Contains(p.ancestors, dir) {
			return p, false
		}
		l := list(dir)
		name, found := l.names[child]
		if !found {
			return p, false
		}
		text, p.ancestors = "/"+name+text, append(p.ancestors, dir)
		child, dir = dir, l.owner
	}
	if len(text) > maxPathBytes {
		text = "..." + text[len(text)-maxPathBytes+len("..."):]
	}
	p.text = []byte(text)
	return p, true
}

// listSubdirectories reads the subdirectories of a directory.
func listSubdirectories(
	ctx context.Context, query func(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error), dir uint64,
) (listing, error) {
	l := listing{names: map[uint64]string{}}
	for after, end := uint64(0), false; !end; {
		answer, err := query(ctx, &wire.ShardQuery{
			Shard: uint32(eggs.InodeID(dir).Shard()),
			Query: &wire.ShardQuery_ReadDir{ReadDir: &wire.ReadDir{Dir: dir, After: after, Dirs: true}},
		})
		if err != nil {
			return l, err
		}
		page := answer.GetReadDir()
		for _, e := range page.GetEntries() {
			l.names[e.Target] = e.Name
		}
		l.owner, after, end = page.GetOwner(), page.GetNext(), page.GetEnd()
	}
	return l, nil
}
