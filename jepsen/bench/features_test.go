package main

import (
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/programs"
	"eggsfs/internal/testing/require"
)

// The nodes also call methods that clients use: they open a few sessions, and stat the root every other second. Caches
// expire with time, too. So a row may exceed its bounds by these requests, more on a slower machine.
const (
	noiseRequests  = 10
	noisePerSecond = 5
)

// requestBound is the most queries and changes that a row may take for each item.
type requestBound struct{ queries, changes float64 }

// leftOut marks a row that takes seconds, and whose requests hardly depend on the tree.
var leftOut = requestBound{-1, -1}

// requestBounds are for a wide tree of 100 files. A snapshot of all shards adds over 6 changes for each of its items.
// The margins cover chance: a directory in another shard than its parent costs more requests, and a lease may
// expire on a busy machine.
var requestBounds = map[string]requestBound{
	"fsck":    {0.1, 0.1},
	"backup":  {0.1, 0.1},
	"restore": {0.1, 0.1},

	"put":              {0.5, 2.2},
	"put_again":        {0.8, 0},
	"get":              {1.2, 0},
	"get_again":        {0.3, 0},
	"cp":               {1.8, 3},
	"ls":               {0.3, 0},
	"find":             {0.3, 0},
	"du":               {0.1, 0},
	"du_owner":         {0.4, 0},
	"cat":              {2, 0},
	"chmod":            {0.5, 1.2},
	"chown":            {0.5, 1.2},
	"scrub":            {1.3, 0},
	"rm":               {0.4, 1},
	"rm_names":         {1.2, 1.2},
	"undelete_dry":     {3.2, 0},
	"undelete":         {3, 1.6},
	"snapshot_make":    {0.3, 6.5},
	"snapshot_diff":    {3.3, 6.5},
	"snapshot_restore": {6.5, 9.5},
	"rewrite":          {5.5, 0.5},
	"gc":               {1.5, 1.1},

	"store_copy":    {2.2, 6.5},
	"store_again":   leftOut,
	"store_verify":  leftOut,
	"store_restore": {0.6, 2.3},
	"mirror":        {2.8, 19.5},
	"mirror_again":  leftOut,
	"mirror_verify": {4.5, 0},

	"go_walk":   {1, 0},
	"go_read":   {2, 0},
	"go_read16": {2.5, 0},
	"go_readat": {2, 0},
	"go_write":  {1.5, 2.2},
	"go_remove": {0.4, 1},

	"s3_put":       {5, 2.5},
	"s3_list":      {0.5, 0},
	"s3_head":      {0.8, 0},
	"s3_get":       {1.8, 0},
	"s3_get_again": {1.3, 0},
	"s3_range":     {1.8, 0},
	"s3_copy":      {8, 2.5},
	"s3_multipart": {60, 12},
	"s3_delete":    {6, 2.5},

	"mount_ls":    {0.3, 0},
	"mount_rsync": {0.5, 0},
	"mount_rm":    {0.6, 2},
}

// TestFeatureRequests: no feature makes more requests for each item than its bound, and each has the right result.
func TestFeatureRequests(t *testing.T) {
	needs.Nodes(t)
	needs.Mount(t)
	needs.Programs(t, "ip", "rsync", "rclone")
	sources := []string{"../../cmd", "../../cmd/eggss3"}
	bin, release, err := programs.Build(sources...)
	require.NoError(t, err)
	defer release()
	for _, source := range sources {
		programs.DependOn(t, source)
	}
	e := &env{programs: bin, bin: bin, dir: t.TempDir()}
	defer e.Close()
	// With one node no election makes clients repeat their requests.
	e.plan = featurePlan{shape: "wide", nodes: 1}
	require.NoError(t, e.onFeatureRun(t.Context(), 100, func(r *featureRun) {
		for _, f := range features {
			if bound := requestBounds[f.name]; bound != leftOut {
				t.Run(f.name, func(t *testing.T) { checkRequests(t, r, f, bound) })
			}
		}
	}))
}

func checkRequests(t *testing.T, r *featureRun, f feature, bound requestBound) {
	cost, err := r.measure(t.Context(), f)
	require.NoError(t, err)
	items, queries, changes := float64(cost.items), cost.requests["query"], cost.requests["change"]
	t.Logf("%.2f queries and %.2f changes for each item: %v", queries/items, changes/items, cost.requests)
	noise := noiseRequests + noisePerSecond*cost.took.Seconds()
	if queries > bound.queries*items+noise || changes > bound.changes*items+noise {
		t.Errorf("the bounds are %g queries and %g changes", bound.queries, bound.changes)
	}
}

// TestFeatureBounds: each row has a name of its own and a bound, so that a new feature can't be left without one.
func TestFeatureBounds(t *testing.T) {
	for _, f := range features {
		if _, ok := requestBounds[f.name]; !ok {
			t.Errorf("%s is missing in requestBounds", f.name)
		}
	}
	if len(requestBounds) != len(features) {
		t.Errorf("%d bounds for %d rows", len(requestBounds), len(features))
	}
}

// TestChooseFeatures: patterns choose rows in the table's order, and a wrong flag is refused by its name.
func TestChooseFeatures(t *testing.T) {
	e := &env{}
	require.NoError(t, e.chooseFeatures(&featureChoice{"go_read*,ls,l?", "deep", "10,20", "0"}))
	if p := e.plan; len(p.rows) != 4 || p.rows[0].name != "ls" || len(p.sizes) != 2 || p.delay != 0 {
		t.Errorf("%+v", p)
	}
	for flag, c := range map[string]featureChoice{
		"--rows":  {"ls,nap", "wide", "10", "5ms"},
		"--shape": {"ls", "round", "10", "5ms"},
		"--sizes": {"ls", "wide", "10,0", "5ms"},
		"--delay": {"ls", "wide", "10", "-5ms"},
	} {
		if err := e.chooseFeatures(&c); err == nil || !strings.HasPrefix(err.Error(), flag) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
