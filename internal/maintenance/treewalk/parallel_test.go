package treewalk_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestParallel: a walk visits each entry once, enters only what Visit returns, and never reports a partial walk as a
// success unless Listed accepts the error.
func TestParallel(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	var broken eggs.InodeID
	for _, name := range []string{"a", "b", "pruned", "broken"} {
		broken = memcluster.Mkdir(t, c, eggs.Root, name)
		memcluster.Put(t, c, memcluster.Mkdir(t, c, broken, "d"), "f", 1)
	}
	var hook memcluster.Hook
	hook.Set(func(call memcluster.Call) error {
		if call.Inode == broken {
			return eggs.IO
		}
		return nil
	})
	fails := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("the walk returns %v, want %v", err, want)
		}
	}
	for _, workers := range []int{1, 16} {
		var mu sync.Mutex
		var got []string
		p := treewalk.Parallel{Workers: workers, PageSize: 1, Listed: func(treewalk.Dir, error) error { return nil }}
		p.Visit = func(dir treewalk.Dir, page []client.Entry) ([]client.Entry, error) {
			mu.Lock()
			defer mu.Unlock()
			for _, e := range page {
				got = append(got, fmt.Sprint(dir.Depth, dir.Path, "/", e.Name))
			}
			return slices.DeleteFunc(page, func(e client.Entry) bool { return e.Name == "pruned" }), nil
		}
		require.NoError(t, p.Below(t.Context(), hook.Wrap(c), eggs.Root))
		const want = "0/a 0/b 0/broken 0/pruned 1/a/d 1/b/d 2/a/d/f 2/b/d/f"
		if slices.Sort(got); strings.Join(got, " ") != want {
			t.Errorf("%d workers visit %q, want %s", workers, got, want)
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		fails(p.Below(canceled, c, eggs.Root), eggs.Canceled)
		p.Listed = nil
		fails(p.Below(t.Context(), hook.Wrap(c), eggs.Root), eggs.IO)
		p.Visit = func(treewalk.Dir, []client.Entry) ([]client.Entry, error) { return nil, eggs.Quota }
		fails(p.Below(t.Context(), c, eggs.Root), eggs.Quota)
	}
}

// TestLevels: a level ends before the next one begins, and none begins after an error.
func TestLevels(t *testing.T) {
	l := treewalk.NewLevels(spill.New(t.Context(), spill.Config{}))
	defer l.Close()
	var mu sync.Mutex
	var depths []int
	l.Add("")
	err := l.Walk(t.Context(), func(_ context.Context, record string) error {
		l.Add(record + "a")
		l.Add(record + "b")
		mu.Lock()
		defer mu.Unlock()
		if depths = append(depths, len(record)); record == "bb" {
			return eggs.IO
		}
		return nil
	})
	if want := []int{0, 1, 1, 2, 2, 2, 2}; !errors.Is(err, eggs.IO) || !slices.Equal(depths, want) {
		t.Errorf("%v after the depths %v, want IO after %v", err, depths, want)
	}
}
