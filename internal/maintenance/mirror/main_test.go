package mirror

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// site is a cluster with the volume /v.
type site struct {
	*testing.T
	w      *memcluster.World
	c      *client.Client // has the cluster key
	tenant *client.Client // is confined to the volume. The other site's mirror uses it
	root   eggs.InodeID
}

func newSite(t *testing.T, cluster eggs.ClusterID) *site {
	cfg := memcluster.Config{Network: memnet.New(1).Host("127.0.0.1"), Cluster: cluster}
	w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(0, 0))
	root := memcluster.MakeVolume(t, c, eggs.Root, "v", nil)
	return &site{T: t, w: w, c: c, tenant: w.ConfinedClient(root, client.Options{}), root: root}
}

// onSites runs a test on the fake clock, where b follows a.
func onSites(t *testing.T, f func(a, b *site)) {
	bubble.Run(t, func(t *testing.T) {
		a, b := newSite(t, 0xa), newSite(t, 0xb)
		b.follow("/")
		f(a, b)
	})
}

func (s *site) follow(path string) {
	s.Helper()
	require.NoError(s, Follow(s.Context(), s.c, s.root, []string{"other:3447"}, path, time.Hour))
}

func (s *site) config(source *site) Config {
	return Config{Source: source.tenant, Replica: s.c, Volume: s.root}
}

func (s *site) start(cfg Config) *Mirror {
	s.Helper()
	m, err := Start(s.Context(), cfg)
	require.NoError(s, err)
	return m
}

func (s *site) record() *wire.Mirror {
	s.Helper()
	m, err := s.c.Mirror(s.Context(), s.root)
	require.NoError(s, err)
	return m
}

func (s *site) promote() PromoteReport {
	s.Helper()
	report, err := Promote(s.Context(), s.c, s.root)
	require.NoError(s, err)
	return report
}

// round runs a complete round, and checks invariants 64 and 65 without Verify.
func (s *site) round(m *Mirror) Report {
	s.Helper()
	report, err := m.Round(s.Context())
	require.NoError(s, err)
	record := s.record()
	if len(report.Failed) > 0 || record.Base != report.Name || record.Round != "" || record.Error != "" ||
		record.Synced != int64(report.Time) {
		s.Fatalf("the round %+v leaves the record %v", report, record)
	}
	want := s.checkBase(m.cfg.Source)
	s.expect("the replica's tree", describe(s.T, s.live()), want...)
	return report
}

// checkBase compares the snapshots that the record names as its base, and returns their description.
func (s *site) checkBase(source *client.Client) []string {
	s.Helper()
	m := s.record()
	want := describe(s.T, named(s.T, source, eggs.InodeID(m.SourceRoot), m.Base))
	s.expect("the replica's snapshot", describe(s.T, named(s.T, s.c, s.root, m.Base)), want...)
	return want
}

func (s *site) expectError(err error, words ...string) {
	s.Helper()
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) {
			s.Fatalf("got %v, want an error with %q", err, word)
		}
	}
}

func (s *site) expect(what string, got []string, want ...string) {
	s.Helper()
	if !slices.Equal(got, want) {
		only := func(a, b []string) string {
			inBoth := func(line string) bool { return slices.Contains(b, line) }
			return strings.Join(slices.DeleteFunc(slices.Clone(a), inBoth), "\n")
		}
		s.Fatalf("%s: has\n%s\ninstead of\n%s", what, only(got, want), only(want, got))
	}
}

// snapshots returns the names of the cluster's snapshots that have a prefix, from the oldest.
func (s *site) snapshots(prefix string) (names []string) {
	s.Helper()
	all, err := s.c.NamedSnapshots(s.Context())
	require.NoError(s, err)
	for _, x := range all {
		if strings.HasPrefix(x.Name, prefix) {
			names = append(names, x.Name)
		}
	}
	return names
}

func (s *site) makeSnapshot(c *client.Client, name string) client.NamedSnapshot {
	s.Helper()
	made, err := c.MakeSnapshot(s.Context(), s.root, name, client.SnapshotOptions{})
	require.NoError(s, err)
	return made
}

func (s *site) removeSnapshot(name string) {
	s.Helper()
	require.NoError(s, s.c.RemoveSnapshot(s.Context(), client.NamedSnapshot{Root: s.root, Name: name}))
}

func named(t *testing.T, c *client.Client, root eggs.InodeID, name string) treesync.Tree {
	t.Helper()
	s, err := c.SnapshotContaining(t.Context(), root, name)
	require.NoError(t, err)
	return treeOf(c, s)
}

func (s *site) live() treesync.Tree { return treesync.Tree{View: s.c, Root: s.root} }

func (s *site) id(p string) eggs.InodeID {
	s.Helper()
	a, err := s.c.Walk(s.Context(), "/v/"+p)
	require.NoError(s, err)
	return a.ID
}

func (s *site) mkdir(p string) eggs.InodeID {
	s.Helper()
	return memcluster.Mkdir(s, s.c, s.id(path.Dir(p)), path.Base(p))
}

func (s *site) put(p, content string) {
	s.Helper()
	s.write(s.Context(), s.id(path.Dir(p)), path.Base(p), content, client.CreateOptions{Mode: 0o644})
}

func (s *site) write(ctx context.Context, dir eggs.InodeID, name, content string, o client.CreateOptions) {
	s.Helper()
	testtree.Write(ctx, s, s.c, dir, name, []byte(content), o)
}

// large returns content that is stored in blocks.
func large(word string) string { return strings.Repeat(word, 2000) }

// list returns everything in a tree by its path.
func list(t *testing.T, tree treesync.Tree) map[string]*client.Attr {
	return testtree.List(t, tree.View, tree.Root)
}

// describe returns a line for each mirrored path of a tree, with all mirrored properties. It reads the content.
func describe(t *testing.T, tree treesync.Tree) (lines []string) {
	all := list(t, tree)
	if root := all[""]; filesTag(root) == inherited {
		p, err := tree.View.Policies(t.Context(), root.ID) // the round has refreshed the cache
		require.NoError(t, err)
		root.Policies = wire.PoliciesOf(p)
	}
	maps.DeleteFunc(all, func(p string, _ *client.Attr) bool { return strings.Contains(p, ".eggss3") })
	return testtree.Describe(t, tree.View, all, func(a *client.Attr) string {
		return fmt.Sprintf("%q %s", a.Xattrs, filesTag(a))
	})
}
