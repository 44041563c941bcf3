package space

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// Exclusive returns for each of some sets of snapshots the files that it retains, and no other snapshot of the same
// directories as those in the sets. Sets may overlap. Sizes leave out holes. Kind Stale if a snapshot is removed.
func Exclusive(ctx context.Context, c *client.Client, sets [][]client.NamedSnapshot) ([]Tally, error) {
	x := &exclusive{c: c, sums: make([]Tally, len(sets))}
	if len(slices.Concat(sets...)) == 0 {
		return x.sums, nil
	}
	volumes, err := x.readCatalog(ctx, sets)
	if err != nil {
		return nil, err
	}
	temp := spill.New(ctx, spill.Config{})
	dirs := temp.Sorter()
	defer dirs.Close()
	x.anchors = temp.Sorter()
	defer x.anchors.Close()
	err = dirsWithHistory(ctx, c, volumes, func(dir eggs.InodeID) {
		x.mu.Lock()
		defer x.mu.Unlock()
		if dir.IsAnchor() {
			x.anchors.Add(spill.Record{uint64(dir), noSnapshot})
		} else {
			dirs.Add(spill.Record{uint64(dir), noSnapshot})
		}
	})
	if err == nil {
		err = x.addDirs(ctx, dirs)
	}
	if err == nil {
		err = x.addDirs(ctx, x.anchors)
	}
	return x.sums, cmp.Or(err, temp.Err())
}

// noSnapshot is the number in a record that only names a directory.
const noSnapshot = math.MaxUint64

// exclusive is the state of Exclusive. It numbers the snapshots that matter.
type exclusive struct {
	c       *client.Client
	checker *retention.Checker
	number  map[*wire.NamedSnapshot]uint64
	setsOf  [][]int // by snapshot

	mu      sync.Mutex
	sums    []Tally
	anchors *spill.Sorter // each with a snapshot that retains one of its removed links
}

// readCatalog returns the volumes in which the snapshots can retain files, or nil for all.
func (x *exclusive) readCatalog(ctx context.Context, sets [][]client.NamedSnapshot) (volumes []uint64, _ error) {
	catalog, err := retention.Refresh(ctx, x.c.QueryCDC, nil)
	if err != nil {
		return nil, err
	}
	roots := map[uint64]bool{}
	for _, s := range slices.Concat(sets...) {
		roots[uint64(s.Root)] = true
	}
	all := slices.DeleteFunc(catalog.Snapshots, func(s *wire.NamedSnapshot) bool { return !roots[s.Root] })
	x.checker = retention.NewChecker(&wire.SnapshotCatalog{Snapshots: all}, x.c.Query)
	x.number, x.setsOf = map[*wire.NamedSnapshot]uint64{}, make([][]int, len(all))
	for i, s := range all {
		x.number[s], volumes = uint64(i), append(volumes, s.Volume)
	}
	for set := range sets {
		for _, s := range sets[set] {
			key := &wire.NamedSnapshot{Root: uint64(s.Root), Name: s.Name}
			i, found := slices.BinarySearchFunc(all, key, retention.Compare)
			if !found || all[i].Epoch != s.Epoch {
				return nil, &eggs.Error{
					Op: "space.Exclusive", Name: s.Name, Kind: eggs.Stale, Err: client.ErrSnapshotRemoved,
				}
			}
			x.setsOf[i] = append(x.setsOf[i], set)
		}
	}
	if slices.Sort(volumes); volumes[0] == 0 { // such a directory may contain volumes
		return nil, nil
	}
	return slices.Compact(volumes), nil
}

// addDirs counts the old versions in directories or in anchors.
func (x *exclusive) addDirs(ctx context.Context, dirs *spill.Sorter) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelDirs)
	for r := dirs.Sorted(); r.Valid && ctx.Err() == nil; {
		dir, withLinks := r.Record[0], map[uint64]bool{}
		for ; r.At(dir); r.Next() {
			withLinks[r.Record[1]] = true
		}
		group.Go(func() error {
			_, err := edgesIn(ctx, x.c, eggs.InodeID(dir), nil, func(ctx context.Context, p *wire.SnapshotEdges) error {
				return x.addPage(ctx, p, withLinks)
			})
			return unlessGone(err)
		})
	}
	return group.Wait()
}

// addPage counts the files that some edges own. A removed link counts with the versions in its anchor, which only the
// snapshots withLinks retain once the file has no name.
func (x *exclusive) addPage(ctx context.Context, page *wire.SnapshotEdges, withLinks map[uint64]bool) error {
	var files []eggs.InodeID
	var sets [][]int // by file
	inAnchor := eggs.InodeID(page.Dir.GetId()).IsAnchor()
	for _, e := range page.Edges {
		if e.Current || !e.Owned || e.Target == 0 || eggs.InodeID(e.Target).IsDir() {
			continue
		}
		retainers, err := x.retainers(ctx, e)
		if err != nil {
			return err
		}
		if inAnchor && page.Dir.Removed {
			retainers = slices.DeleteFunc(retainers, func(s uint64) bool { return !withLinks[s] })
		}
		if e.Anchor != 0 && !inAnchor {
			x.noteLink(e.Anchor, retainers)
		} else if in := x.setsWithAll(retainers); len(in) > 0 {
			files, sets = append(files, eggs.InodeID(e.Target)), append(sets, in)
		}
	}
	attrs, err := x.c.StatMany(ctx, files)
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range attrs {
		for _, set := range sets[i] {
			if a := &attrs[i]; a.ID != 0 {
				x.sums[set].Add(Tally{1, a.Room()})
			}
		}
	}
	return err
}

func (x *exclusive) retainers(ctx context.Context, e *wire.SnapshotEdge) (numbers []uint64, _ error) {
	for _, p := range e.Presences {
		all, err := x.checker.Retainers(ctx, retention.Span{Dir: p.Dir, First: p.First, Last: p.Last})
		if err != nil {
			return nil, err
		}
		for _, s := range all {
			numbers = append(numbers, x.number[s])
		}
	}
	return numbers, nil
}

func (x *exclusive) noteLink(anchor uint64, retainers []uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, s := range retainers {
		x.anchors.Add(spill.Record{anchor, s})
	}
}

// setsWithAll returns the sets that have each of the snapshots, and none if there are no snapshots.
func (x *exclusive) setsWithAll(snapshots []uint64) (sets []int) {
	for i, s := range snapshots {
		if i == 0 {
			sets = slices.Clone(x.setsOf[s])
		}
		sets = slices.DeleteFunc(sets, func(set int) bool { return !slices.Contains(x.setsOf[s], set) })
	}
	return sets
}
