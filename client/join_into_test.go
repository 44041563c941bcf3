package client_test

import (
	"errors"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestJoinInto: one request joins the parts and replaces a file in another directory. A refusal changes nothing.
func TestJoinInto(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, other := w.ClientWith(client.Options{Lease: true}), w.ClientWith(client.Options{Lease: true})
	dir := memcluster.Mkdir(t, c, eggs.Root, "d")
	from, err := c.Mkdir(bg, eggs.Root, "parts", client.CreateOptions{Mode: 0o755, Beside: dir})
	must(t, err)
	must(t, c.SetPolicy(bg, from.ID, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	all, want := parts(t, c, from.ID, 100, 70_000, 0, 3)
	old := put(t, c, dir, "whole", []byte("old"))
	_, err = other.Lookup(bg, dir, "whole")
	must(t, err)
	join := func(parts []client.Part, dir eggs.InodeID, o client.CreateOptions) (client.Attr, error) {
		stamp := func(id eggs.InodeID) map[string][]byte { return map[string][]byte{"user.id": []byte(id.String())} }
		return c.JoinInto(bg, from.ID, parts, dir, "whole", client.JoinOptions{CreateOptions: o, Xattrs: stamp})
	}
	far := dir + 1
	for far.Shard() == dir.Shard() {
		far++
	}
	for what, r := range map[string]struct {
		parts []client.Part
		dir   eggs.InodeID
		o     client.CreateOptions
		want  eggs.Kind
	}{
		"the name is taken":    {all, dir, client.CreateOptions{IfAbsent: true}, eggs.Exist},
		"it has another file":  {all, dir, client.CreateOptions{Replaces: all[0].ID}, eggs.Conflict},
		"a part is missing":    {slices.Repeat(all, 2), dir, client.CreateOptions{}, eggs.NotExist},
		"there are many parts": {slices.Repeat(all, 100), dir, client.CreateOptions{}, eggs.CrossDir},
		"the shards differ":    {all, far, client.CreateOptions{}, eggs.CrossDir},
	} {
		if _, err := join(r.parts, r.dir, r.o); !errors.Is(err, r.want) {
			t.Errorf("%s: got %v, want %v", what, err, r.want)
		}
	}
	before := w.Count(wire.MethodShard)
	a, err := join(all, dir, client.CreateOptions{Mode: 0o640, UID: 3, Replaces: old})
	must(t, err)
	if n := w.Count(wire.MethodShard) - before; n != 1 || a.Size != int64(len(want)) {
		t.Errorf("%d requests have joined %d bytes", n, a.Size)
	}
	for _, c := range []*client.Client{c, other} {
		e, err := c.Lookup(bg, dir, "whole")
		must(t, err)
		if got := e.Attr; got.ID != a.ID || got.Mode != 0o640 || string(got.Xattrs["user.id"]) != a.ID.String() {
			t.Errorf("%+v", got)
		}
		wantContent(t, c, a.ID, want)
	}
	must(t, c.Rmdir(bg, eggs.Root, "parts"))
	memcluster.Check(t, c)
}

// TestMkdirUnregistered: a directory that was made without a delegation is removed without a request to its shard.
func TestMkdirUnregistered(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.ClientWith(client.Options{Lease: true})
	_, err := c.Mkdir(bg, eggs.Root, "d", client.CreateOptions{Mode: 0o755, Unregistered: true})
	must(t, errors.Join(err, c.Rmdir(bg, eggs.Root, "d")))
	if n := w.Count(wire.MethodShard); n != 0 {
		t.Errorf("%d requests to shards", n)
	}
}
