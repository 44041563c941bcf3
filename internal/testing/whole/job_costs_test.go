package whole

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/metrics"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/bigtree"
	"eggsfs/internal/testing/bigtree/loader"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// jobCosts classifies the jobs that a node starts, by what the keys that they read are proportional to. Those by files
// are paced, or follow an upgrade, a restore or a damaged store. So are the disks' own scrubs.
var jobCosts = map[string]string{
	"constant": `watchClocks watchMembers stayEnrolled watchClones disks.watch releaseDisks watchDisks watchReady
		logWaiting reportDisks watchMinutes watchLinks watchOutages watchStopped retryStopped`,
	"by changes": "reportUsage tasks.safety.Run collect repair.scheduler.Run",
	"by files":   "upgradeParity runBackups tasks.searcher.Run recheckDamage",
}

func TestJobsHaveCostClasses(t *testing.T) {
	source, err := os.ReadFile("../../node/node.go")
	require.NoError(t, err)
	var started []string
	for _, m := range regexp.MustCompile(`n\.background\(n\.([\w.]+)\)`).FindAllSubmatch(source, -1) {
		started = append(started, string(m[1]))
	}
	classified := strings.Fields(strings.Join(slices.Collect(maps.Values(jobCosts)), " "))
	slices.Sort(started)
	if slices.Sort(classified); !slices.Equal(started, classified) {
		t.Errorf("a node starts\n%v\nand jobCosts has\n%v", started, classified)
	}
}

// TestJobCosts: with ten times the files, all jobs together read few more keys in the time after a start and some
// changes. They poll, so twice as many would hide a walk.
func TestJobCosts(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		var data []string
		for i, x := range s.Servers {
			if x.disks, data = 2, append(data, x.data); i > 0 {
				x.roles = node.RoleBlock
			}
		}
		require.NoError(s.t, s.Begin())
		s.connect()
		ctx, keys := s.t.Context(), []float64{}
		for _, more := range []int{20_000, 180_000} {
			name := fmt.Sprint(more)
			top := memcluster.Mkdir(s.t, s.client, eggs.Root, name)
			snapshot, err := s.client.MakeSnapshot(ctx, top, "s", client.SnapshotOptions{}) // an entry in each shard
			require.NoError(s.t, errors.Join(err, s.Stop(s.Servers)))
			loader.Load(s.t, data, bigtree.Of(top, 0, more))
			require.NoError(s.t, s.Ready())
			leaf, err := s.client.Walk(ctx, "/"+name+strings.Repeat("/d0", len(bigtree.Of(top, 0, more).Fanouts)))
			require.NoError(s.t, errors.Join(err, s.client.RemoveAll(ctx, leaf.ID), s.client.RemoveSnapshot(ctx, snapshot)))
			time.Sleep(70 * time.Second)
			var all metrics.Samples
			s.Servers[0].running().Measure(&all)
			i := slices.IndexFunc(all, func(x metrics.Sample) bool { return x.Name == metrics.KeysRead.Name })
			keys = append(keys, all[i].Value)
		}
		if s.t.Logf("keys: %v", keys); keys[1] > min(2*keys[0], keys[0]+90_000) {
			s.t.Error("the jobs read more keys among more files")
		}
	})
}
