package treesync

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
)

// site is a cluster with the directory /t.
type site struct {
	*testing.T
	w         *memcluster.World
	c         *client.Client
	root      eggs.InodeID
	snapshots int
}

func newSite(t *testing.T) *site {
	cfg := memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")}
	w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(0, 0))
	return &site{T: t, w: w, c: c, root: memcluster.Mkdir(t, c, eggs.Root, "t")}
}

// onSite runs a test on the fake clock, where the pause between two snapshots takes no time.
func onSite(t *testing.T, f func(*site)) { bubble.Run(t, func(t *testing.T) { f(newSite(t)) }) }

func (s *site) snapshot() Tree {
	s.Helper()
	s.snapshots++
	made, err := s.c.MakeSnapshot(s.Context(), s.root, fmt.Sprint("s", s.snapshots), client.SnapshotOptions{})
	require.NoError(s, err)
	return Tree{s.c.InSnapshot(made), s.root}
}

func (s *site) put(dir eggs.InodeID, name, content string, o client.CreateOptions) eggs.InodeID {
	s.Helper()
	return testtree.Write(s.Context(), s, s.c, dir, name, []byte(content), o)
}

// diff uses so little memory that everything spills.
func (s *site) diff(from, to Tree) *Changes {
	s.Helper()
	changes, err := Diff(s.Context(), from, to, DiffOptions{Spill: spill.Config{Memory: 2000}})
	require.NoError(s, err)
	s.Cleanup(changes.Close)
	return changes
}

// apply returns the sorted actions other than Keep, and the failures as "PATH: KIND".
func (s *site) apply(changes *Changes, to Destination, o ApplyOptions) (actions, failures []string) {
	s.Helper()
	if o.Source == nil {
		o.Source, o.Content = to.Client, SharedSpans{to.Client}
	}
	o.Done = func(a Action) {
		if a.Op != Keep {
			actions = append(actions, fmt.Sprint(a.Op, " ", a.Path))
		}
	}
	o.Failed = func(p string, err error) error {
		s.Log(p, err)
		failures = append(failures, fmt.Sprint(p, ": ", eggs.KindOf(err)))
		return nil
	}
	require.NoError(s, Apply(s.Context(), changes, to, o))
	slices.Sort(actions)
	slices.Sort(failures)
	return actions, failures
}

// restore restores /t in place.
func (s *site) restore(want Tree) (actions, failures []string) {
	s.Helper()
	return s.apply(s.diff(s.snapshot(), want), Destination{s.c, eggs.Root, "t"}, ApplyOptions{})
}

func (s *site) expect(what string, got []string, want ...string) {
	s.Helper()
	if !slices.Equal(got, want) {
		s.Fatalf("%s: got %q, want %q", what, got, want)
	}
}

// list returns everything in a tree by its path.
func list(t *testing.T, tree Tree) map[string]*client.Attr {
	return testtree.List(t, tree.View, tree.Root)
}

// describe returns a line for each path of a tree, with all that a copy must keep.
func describe(t *testing.T, tree Tree) (lines []string) {
	return testtree.Describe(t, tree.View, list(t, tree), func(a *client.Attr) string {
		return strings.ReplaceAll(fmt.Sprintf("%q", a.Xattrs), a.ID.String(), "SELF")
	})
}

func (s *site) expectTree(what string, got Tree, want []string) {
	s.Helper()
	if lines := describe(s.T, got); !slices.Equal(lines, want) {
		s.Fatalf("%s: got\n%s\nwant\n%s", what, strings.Join(lines, "\n"), strings.Join(want, "\n"))
	}
}

// transferred is the Content of a destination in another cluster.
type transferred struct{ from, to *client.Client }

func (x transferred) Create(ctx context.Context, f *File, o client.CreateOptions) (client.Writer, error) {
	r, err := x.from.Open(ctx, f.Source.ID)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	w, err := x.to.Create(ctx, f.Dir, f.Name, o)
	if err == nil {
		_, err = io.Copy(w, io.NewSectionReader(r, 0, f.Source.Size))
	}
	return w, err
}
