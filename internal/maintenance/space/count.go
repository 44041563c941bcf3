package space

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/gate"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/spill"
)

// Target is a name that exists or has existed, with everything below it. The zero value is the client's whole tree.
type Target struct {
	Dir  eggs.InodeID
	Name string
}

// Counter holds the options of a count.
type Counter struct {
	Client     *client.Client
	Depth      int       // levels of directories to report below the targets
	Current    bool      // count the current files
	Past       bool      // count the deleted and replaced files
	ReadBefore eggs.Time // see Sums.Unread
	Temp       spill.Config

	examined atomic.Int64
}

// Examined returns how many entries and old versions all counts have seen so far. It may be called during a count.
func (c *Counter) Examined() int64 { return c.examined.Load() }

// parallelRemoved is how many removed directories are read at a time. Each holds a page of edges for each level.
const parallelRemoved = 32

// count is the state of one count.
type count struct {
	*Counter
	targets      map[Target]bool
	wholeCluster bool
	checker      func() (*retention.Checker, error) // only clusters with named snapshots need it
	temp         *spill.Dir
	workers      *treewalk.Workers // for removed directories

	mu     sync.Mutex
	rows   rows
	links  *spill.Sorter // see link.record
	report Report
}

// Count sums some targets together. They may overlap.
func (c *Counter) Count(ctx context.Context, targets ...Target) (*Report, error) {
	n := &count{Counter: c, targets: map[Target]bool{}, temp: spill.New(ctx, c.Temp), rows: rows{{}}}
	n.report.Owners = map[uint32]Sums{}
	n.links = n.temp.Sorter()
	defer n.links.Close()
	n.workers = treewalk.NewWorkers(parallelRemoved)
	var reading gate.Mutex // waiting within OnceValues would stop the fake clock of a test
	read := sync.OnceValues(func() (*retention.Checker, error) {
		catalog, err := retention.Refresh(ctx, c.Client.QueryCDC, nil)
		return retention.NewChecker(catalog, c.Client.Query), err
	})
	n.checker = func() (*retention.Checker, error) {
		reading.Lock()
		defer reading.Unlock()
		return read()
	}
	for _, t := range targets {
		n.targets[t] = true
	}
	n.wholeCluster = n.targets[Target{}] && c.Client.Root() == eggs.Root
	for i, t := range targets {
		if slices.Index(targets, t) < i {
			continue
		}
		if err := n.target(ctx, t); err != nil {
			return nil, err
		}
	}
	if err := n.linkedFiles(ctx); err != nil {
		return nil, err
	}
	n.report.Sums = n.rows[0].Sums
	n.report.Directories = n.rows[0].appendTo(nil)
	return &n.report, nil
}

func (n *count) target(ctx context.Context, t Target) error {
	if t.Dir == 0 {
		return n.tree(ctx, n.Client.Root())
	}
	e, err := n.Client.Lookup(ctx, t.Dir, t.Name)
	if err == nil && e.Target.IsDir() {
		err = n.tree(ctx, e.Target)
	} else if err == nil {
		n.addEntries("", []client.Entry{e})
	}
	if err = unlessGone(err); err != nil || !n.Past {
		return err
	}
	h := &history{count: n, dir: t.Dir, isTarget: true}
	return unlessGone(edgesOf(ctx, n.Client, t, h.add))
}

// tree counts everything below a current directory, except for other targets.
func (n *count) tree(ctx context.Context, root eggs.InodeID) error {
	w := treewalk.Parallel{Attrs: n.Current}
	w.Visit = func(dir treewalk.Dir, page []client.Entry) ([]client.Entry, error) {
		page = slices.DeleteFunc(page, func(e client.Entry) bool { return n.targets[Target{dir.ID, e.Name}] })
		n.addEntries(dir.Path, page)
		return page, n.temp.Err()
	}
	w.Listed = func(dir treewalk.Dir, err error) error {
		n.addEntries(dir.Path, nil) // an empty directory has a row, too
		if unlessGone(err) == nil && n.Past {
			_, err = (&history{count: n, dir: dir.ID, path: dir.Path}).addAll(ctx)
		}
		return unlessGone(err)
	}
	return w.Below(ctx, n.Client, root)
}

// addEntries counts the files among current entries of a directory.
func (n *count) addEntries(path string, entries []client.Entry) {
	n.examined.Add(int64(len(entries)))
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.rows.at(path, n.Depth)
	for _, e := range entries {
		var f file
		if a := e.Attr; a != nil {
			f = file{a.Size, a.UID, a.ID.Kind() == eggs.KindFile && a.Atime < n.ReadBefore}
		}
		switch {
		case e.Target.IsDir(), n.Current && e.Attr == nil: // the latter was removed meanwhile
		case e.Anchor != 0:
			n.links.Add(link{e.Anchor, r.index, currentLink, f}.record())
		default:
			n.addCurrent([]*row{r}, f)
		}
	}
}

// file is what a count needs of a current file.
type file struct {
	size   int64
	uid    uint32
	unread bool
}

// addCurrent counts a current file that has names in some rows. mu is held.
func (n *count) addCurrent(in []*row, f file) {
	if !n.Current || len(in) == 0 {
		return
	}
	s := Sums{Current: Tally{1, f.size}}
	if f.unread {
		s.Unread = s.Current
	}
	addOnce(in, s)
	s.add(n.report.Owners[f.uid])
	n.report.Owners[f.uid] = s
}

func unlessGone(err error) error {
	if eggs.KindOf(err) == eggs.NotExist {
		return nil
	}
	return err
}
