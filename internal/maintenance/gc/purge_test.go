package gc_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestCollectNow: a full disk must have free space again at once after "rm -r", though the policy keeps what was
// removed, and no policy can be set on a directory that is gone. What was deleted elsewhere stays.
func TestCollectNow(t *testing.T) {
	for _, x := range []struct {
		say     string
		name    []string // the path
		removed bool     // rm -r /a came before
		gone    []string // paths that do not come back
		stays   []string // and that do
	}{
		{"a removed tree", []string{"a"}, true, []string{"/a/f", "/a/b", "/a/b/c/f"}, []string{"/beside/f"}},
		{"a directory of a removed tree", []string{"a", "b"}, true, []string{"/a/b/f", "/a/b/c/f"}, []string{"/a/f", "/beside/f"}},
		{"a file of a removed tree", []string{"a", "b", "f"}, true, []string{"/a/b/f"}, []string{"/a/f", "/a/b/c/f", "/beside/f"}},
		{"what is gone of a directory that lives", []string{"a"}, false, []string{"/a/b/c/f"}, []string{"/a/f", "/beside/f"}},
		{"the whole tree", nil, false, []string{"/a/b/c/f", "/beside/f"}, []string{"/a/f"}},
	} {
		t.Run(x.say, func(t *testing.T) {
			_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(1000*time.Hour, 7))
			dirs := deep(t, c)
			memcluster.Put(t, c, memcluster.Mkdir(t, c, eggs.Root, "beside"), "f", 20_000)
			remove(t, c, eggs.Root, "beside")
			dir, name := eggs.InodeID(0), ""
			if n := len(x.name); n > 0 {
				dir, name = append([]eggs.InodeID{eggs.Root}, dirs...)[n-1], x.name[n-1]
			}
			if x.removed {
				remove(t, c, eggs.Root, "a")
			} else {
				require.NoError(t, c.Unlink(bg, dirs[2], "f", 0))
			}
			r, err := newCollector(c).CollectNow(bg, dir, name)
			require.NoError(t, err)
			if r.Blocks == 0 {
				t.Errorf("no space was freed: %s", r)
			}
			for _, p := range x.gone {
				if err := c.Restore(bg, p, client.Restore{}); !errors.Is(err, eggs.NotExist) {
					t.Errorf("%s: %v, want it gone permanently", p, err)
				}
			}
			for _, p := range x.stays {
				if err := c.Restore(bg, p, client.Restore{}); err != nil {
					t.Errorf("%s does not come back: %v", p, err)
				}
			}
		})
	}
}

// A purge of more removed directories than the collector tracks reported success, and collected nothing.
func TestPurgeBeyondTrackedNames(t *testing.T) {
	needs.Time(t)
	defer capacity.Minimize()()
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(1000*time.Hour, 7))
	top := memcluster.Mkdir(t, c, eggs.Root, "runs")
	for i := range 70 { // more than the rounds of a purge
		raw := memcluster.Mkdir(t, c, memcluster.Mkdir(t, c, top, fmt.Sprint("sample", i)), "raw")
		memcluster.Put(t, c, raw, "f", 20_000)
	}
	remove(t, c, eggs.Root, "runs")
	r, err := newCollector(c).CollectNow(bg, eggs.Root, "runs")
	require.NoError(t, err)
	if r.Directories != 141 || w.Blocks() != 0 {
		t.Errorf("the purge reports %s, and leaves %d blocks", r, w.Blocks())
	}
	t.Run("scopes", TestCollectNow)
}
