package selfservice

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/past"
	"eggsfs/internal/mount/mountctl"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func newService(t *testing.T) (*memcluster.World, *client.Client, *Service) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	return w, c, New(c, past.NewChecker(c, eggs.Root, false))
}

// attributeOf returns the value of an answer, which must be within the kernel's limit.
func attributeOf(t *testing.T, answer any) []byte {
	value, err := json.Marshal(answer)
	require.NoError(t, err)
	if len(value) > mountctl.MaxValue {
		t.Fatalf("a value has %d bytes", len(value))
	}
	return value
}

func readPages[T any](t *testing.T, s *Service, attribute, cursor string) (all []T, pages int) {
	for ; pages == 0 || cursor != ""; pages++ {
		answer, err := s.Get(t.Context(), Question{Dir: eggs.Root}, attribute+"."+cursor)
		require.NoError(t, err)
		var page mountctl.Page[T]
		require.NoError(t, json.Unmarshal(attributeOf(t, answer), &page))
		all, cursor = append(all, page.Items...), page.Next
	}
	return all, pages
}

// TestHistoryPages: each version is listed once, also if those of one name fill several pages.
func TestHistoryPages(t *testing.T) {
	_, c, s := newService(t)
	longest := func(i int) string { return fmt.Sprintf("%0255d", i) }
	var ofOne, deleted []eggs.InodeID
	for i := range 400 {
		ofOne = append(ofOne, memcluster.Put(t, c, eggs.Root, longest(-1), 1))
		deleted = append(deleted, memcluster.Put(t, c, eggs.Root, longest(i), 1))
		require.NoError(t, c.Unlink(t.Context(), eggs.Root, longest(i), deleted[i]))
	}
	check := func(attribute, cursor string, want []eggs.InodeID) {
		items, pages := readPages[history.Item](t, s, attribute, cursor)
		var got []eggs.InodeID
		for _, v := range items {
			got = append(got, v.Target)
		}
		slices.Sort(got)
		if !slices.Equal(got, slices.Sorted(slices.Values(want))) || pages > len(want)/50+1 {
			t.Errorf("%s: %d of %d versions in %d pages", attribute, len(got), len(want), pages)
		}
	}
	check(mountctl.HistoryAttr, "", slices.Concat(deleted, ofOne[:len(ofOne)-1]))
	check(mountctl.VersionsAttr, fmt.Sprint(eggs.NameHash(longest(-1))), ofOne)
	check(mountctl.VersionsAttr, fmt.Sprint(eggs.NameHash("never")), nil)
}

// TestUsageReadsNoFiles: du takes one request for a directory's usage, and one for a page of its subdirectories.
func TestUsageReadsNoFiles(t *testing.T) {
	w, c, s := newService(t)
	for i := range subdirsPerPage + 1 {
		memcluster.Mkdir(t, c, eggs.Root, fmt.Sprintf("%0255d", i))
		for j := range 5 {
			memcluster.Put(t, c, eggs.Root, fmt.Sprint(i, "-", j), 1)
		}
	}
	before := w.Count(wire.MethodShardQuery)
	names, _ := readPages[[]byte](t, s, mountctl.SubdirsAttr, "")
	used, err := s.Get(t.Context(), Question{Dir: eggs.Root}, mountctl.UsageAttr)
	require.NoError(t, err)
	requests, files := w.Count(wire.MethodShardQuery)-before, int(used.(mountctl.Usage).Files)
	if len(names) != subdirsPerPage+1 || files != 5*len(names) || requests != 3 {
		t.Errorf("%d directories and %d files in %d requests", len(names), files, requests)
	}
}

// TestRefusals: a user gets only their own newest refusals, and the longest ones fit an attribute.
func TestRefusals(t *testing.T) {
	r := NewRefusals()
	for i := range 3 * maxRefusals {
		path := fmt.Appendf(nil, "%0*d", maxPathBytes, i/2)
		r.Add(1, mountctl.Refusal{Call: "copy_file_range", Path: path}, errors.New(strings.Repeat("\x01", 5000)))
	}
	got := r.Of(1)
	attributeOf(t, got)
	if len(got) != maxRefusals || got[0].Count != 2 || !strings.HasSuffix(string(got[0].Path), "08") || len(r.Of(2)) > 0 {
		t.Errorf("%d refusals, the first %d times; another user has %d", len(got), got[0].Count, len(r.Of(2)))
	}
}

// TestHistoryOfLinks: a linked file changes without an edge of its name, and was in no history. Reading the current
// entries for that pauses between pages, and goes on where it has stopped.
func TestHistoryOfLinks(t *testing.T) {
	_, c, s := newService(t)
	file := memcluster.Put(t, c, eggs.Root, "a", 1)
	for _, name := range []string{"b", "c"} {
		_, err := c.Link(t.Context(), eggs.Root, "a", eggs.Root, name)
		require.NoError(t, err)
	}
	e, err := c.Lookup(t.Context(), eggs.Root, "a")
	require.NoError(t, err)
	memcluster.Put(t, c, e.Anchor, eggs.AnchorName, 2)
	for i := range 1100 {
		memcluster.Put(t, c, eggs.Root, fmt.Sprint(i), 0)
	}
	s.entryPages = 1
	items, pages := readPages[history.Item](t, s, mountctl.HistoryAttr, "")
	var names []string
	for _, v := range items {
		if v.Target == file && v.State == history.Replaced {
			names = append(names, string(v.Name))
		}
	}
	if slices.Sort(names); !slices.Equal(names, []string{"a", "b", "c"}) || pages != 2 {
		t.Errorf("%d pages have the old version under %q", pages, names)
	}
}
