package client_test

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// parts makes n files in a directory and returns them with what they contain together.
func parts(t *testing.T, c *client.Client, dir eggs.InodeID, sizes ...int) ([]client.Part, []byte) {
	t.Helper()
	var all []client.Part
	var content []byte
	for i, size := range sizes {
		name := fmt.Sprintf("part%05d", i)
		data := bytes.Repeat([]byte{byte(i), byte(i >> 8), 'x'}, size/3+1)[:size]
		all = append(all, client.Part{Name: name, ID: put(t, c, dir, name, data), Size: int64(size)})
		content = append(content, data...)
	}
	return all, content
}

// onlyName fails unless a directory has one name.
func onlyName(t *testing.T, c *client.Client, dir eggs.InodeID, name string) {
	t.Helper()
	entries, end, err := c.ReadDirByName(bg, dir, "", 100)
	if err != nil || !end || len(entries) != 1 || entries[0].Name != name {
		t.Fatalf("%d entries, %v %v", len(entries), end, err)
	}
}

// TestJoin: small and large files, inline and in blocks, become one file with their bytes and its own attributes.
// Nothing else remains.
func TestJoin(t *testing.T) {
	needs.Time(t)
	_, c := newCluster(t, memcluster.Config{Nodes: 1, Disks: 4})
	dir := memcluster.Mkdir(t, c, eggs.Root, "d")
	all, want := parts(t, c, dir, 100, 5<<20, 1, 40<<20, 70_000, 0, 3)
	o := client.JoinOptions{
		Mode: 0o640, UID: 3, GID: 4, Mtime: 5,
		Xattrs: func(id eggs.InodeID) map[string][]byte { return map[string][]byte{"user.id": []byte(id.String())} },
	}
	a, err := c.Join(bg, dir, "whole", all, o)
	must(t, err)
	if a.Mode != 0o640 || a.UID != 3 || a.GID != 4 || a.Mtime != 5 || a.Size != int64(len(want)) ||
		string(a.Xattrs["user.id"]) != a.ID.String() {
		t.Errorf("%+v", a)
	}
	wantContent(t, c, a.ID, want)
	onlyName(t, c, dir, "whole")
	if again, err := c.Join(bg, dir, "whole", all, o); err != nil || again.ID != a.ID {
		t.Errorf("again: %v %v", again.ID, err)
	}
	more, _ := parts(t, c, dir, 1)
	if _, err := c.Join(bg, dir, "whole", more, o); eggs.KindOf(err) != eggs.Exist {
		t.Errorf("a name that is taken: %v", err)
	}
	if _, err := c.Join(bg, dir, "other", append(more, all[0]), o); eggs.KindOf(err) != eggs.NotExist {
		t.Errorf("a part that is not there: %v", err)
	}
	if _, err := c.Lookup(bg, dir, more[0].Name); err != nil {
		t.Errorf("the other part: %v", err)
	}
	memcluster.Check(t, c)
}

// TestLargeJoinTooLate: a call that finds its first parts gone, as one does that a concurrent call has overtaken,
// leaves no record in the directory.
func TestLargeJoinTooLate(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	dir := memcluster.Mkdir(t, c, eggs.Root, "d")
	all, _ := parts(t, c, dir, slices.Repeat([]int{1}, 301)...)
	must(t, c.Unlink(bg, dir, all[0].Name, 0))
	if _, err := c.Join(bg, dir, "whole", all, client.JoinOptions{}); eggs.KindOf(err) != eggs.NotExist {
		t.Errorf("a part that is gone: %v", err)
	}
	if a, err := c.Stat(bg, dir); err != nil || len(a.Xattrs) > 0 {
		t.Errorf("the directory remembers %v, %v", a.Xattrs, err)
	}
}

// TestJoinResumesOnlyItsOwn: a join must not continue the file of an interrupted join of other parts, even if the sizes
// agree.
func TestJoinResumesOnlyItsOwn(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	dir := memcluster.Mkdir(t, c, eggs.Root, "d")
	all, want := parts(t, c, dir, slices.Repeat([]int{4}, 302)...)
	missing := client.Part{Name: "missing", ID: all[0].ID, Size: 4}
	if _, err := c.Join(bg, dir, "a", append(all[:300:300], missing), client.JoinOptions{}); err == nil {
		t.Fatal("a missing part was joined")
	}
	other := slices.Clone(all[:301])
	other[150] = all[301]
	if _, err := c.Join(bg, dir, "b", other, client.JoinOptions{}); eggs.KindOf(err) != eggs.Conflict {
		t.Fatalf("other parts of the same sizes: %v", err)
	}
	a, err := c.Join(bg, dir, "a", all, client.JoinOptions{})
	must(t, err)
	wantContent(t, c, a.ID, want)
}

// TestJoinInterrupted: more parts than one request joins. Some callers are canceled midway, and then three resume
// concurrently.
func TestJoinInterrupted(t *testing.T) {
	needs.Time(t)
	w, c := newCluster(t, memcluster.Config{})
	dir := memcluster.Mkdir(t, c, eggs.Root, "d")
	sizes := make([]int, 650)
	for i := range sizes {
		sizes[i] = i%7 + 1
	}
	all, want := parts(t, c, dir, sizes...)
	for n := 1; n <= 4; n++ { // each is canceled after n requests
		ctx, cancel := context.WithCancel(bg)
		until := w.Count(wire.MethodShard) + n
		go func() {
			for ctx.Err() == nil && w.Count(wire.MethodShard) < until {
				runtime.Gosched()
			}
			cancel()
		}()
		_, err := w.Client().Join(ctx, dir, "whole", all, client.JoinOptions{})
		cancel()
		t.Logf("after %d requests: %v", n, err)
	}
	ids := make([]eggs.InodeID, 3)
	var wait sync.WaitGroup
	for i := range ids {
		wait.Go(func() {
			a, err := w.Client().Join(bg, dir, "whole", all, client.JoinOptions{})
			if err != nil {
				t.Error(err)
			}
			ids[i] = a.ID
		})
	}
	wait.Wait()
	if ids[0] != ids[1] || ids[1] != ids[2] {
		t.Errorf("%v", ids)
	}
	wantContent(t, c, ids[0], want)
	onlyName(t, c, dir, "whole")
	if a, err := c.Stat(bg, dir); err != nil || len(a.Xattrs) > 0 {
		t.Errorf("the directory remembers %v, %v", a.Xattrs, err)
	}
	memcluster.Check(t, c)
}
