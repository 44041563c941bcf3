package client_test

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestNames goes through every operation on names, each in the state that the one before left, because mounts rely on
// all of them together.
func TestNames(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	d := mkdir(t, c, eggs.Root, "d")
	_, err := c.Mkdir(bg, eggs.Root, "d", client.CreateOptions{})
	wantKind(t, err, eggs.Exist)
	id := put(t, c, d, "f", []byte("hello"))
	if got := string(get(t, c, id)); got != "hello" {
		t.Fatalf("read %q", got)
	}
	e, err := c.Lookup(bg, d, "f")
	if err != nil || e.Target != id || e.Attr == nil || e.Attr.Size != 5 || e.Attr.Mode != 0o644 {
		t.Fatalf("lookup: %+v %v", e, err)
	}
	if e, err = c.Lookup(bg, eggs.Root, "d"); err != nil || e.Attr == nil || e.Attr.Owner != eggs.Root {
		t.Fatalf("lookup of a directory: %+v %v", e, err)
	}
	_, err = c.Lookup(bg, d, "none")
	wantKind(t, err, eggs.NotExist)

	_, err = c.Symlink(bg, eggs.Root, "l", "d", client.CreateOptions{})
	must(t, err)
	if a, err := c.Walk(bg, "/l/f"); err != nil || a.ID != id {
		t.Fatalf("walk through a symlink: %+v %v", a, err)
	}
	if a, err := c.Walk(bg, "/l"); err != nil || a.Symlink != "d" {
		t.Fatalf("walk to a symlink: %+v %v", a, err)
	}
	must(t, c.Rename(bg, d, "f", d, "g", false))
	must(t, c.Rename(bg, d, "g", eggs.Root, "h", false))
	if a, err := c.Walk(bg, "/h"); err != nil || a.ID != id {
		t.Fatalf("walk to the moved file: %+v %v", a, err)
	}
	put(t, c, eggs.Root, "old", []byte("old"))
	wantKind(t, c.Rename(bg, eggs.Root, "h", eggs.Root, "old", true), eggs.Exist)
	must(t, c.Rename(bg, eggs.Root, "h", eggs.Root, "old", false))
	mode := uint32(0o600)
	if a, err := c.SetAttr(bg, id, client.SetAttr{Mode: &mode}); err != nil || a.Mode != mode {
		t.Fatalf("%+v %v", a, err)
	}
	must(t, c.SetXattr(bg, id, "user.a", []byte("b"), true, false))
	wantKind(t, c.SetXattr(bg, id, "user.a", nil, true, false), eggs.Exist)
	if a, err := c.Stat(bg, id); err != nil || string(a.Xattrs["user.a"]) != "b" {
		t.Fatalf("%+v %v", a, err)
	}
	must(t, c.Unlink(bg, eggs.Root, "old", 0))
	put(t, c, d, "x", nil)
	wantKind(t, c.Rmdir(bg, eggs.Root, "d"), eggs.NotEmpty)
	must(t, c.Unlink(bg, d, "x", 0))
	must(t, c.Rmdir(bg, eggs.Root, "d"))
	_, err = c.Lookup(bg, eggs.Root, "d")
	wantKind(t, err, eggs.NotExist)
}

// TestRenameDirectories: a directory takes an empty directory's place, as POSIX specifies, and moves to any parent
// outside its own subtree.
func TestRenameDirectories(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	a, b := mkdir(t, c, eggs.Root, "a"), mkdir(t, c, eggs.Root, "b")
	put(t, c, eggs.Root, "file", nil)
	wantKind(t, c.Rename(bg, eggs.Root, "a", eggs.Root, "file", false), eggs.NotDir)
	wantKind(t, c.Rename(bg, eggs.Root, "file", eggs.Root, "a", false), eggs.IsDir)
	put(t, c, b, "inside", nil)
	wantKind(t, c.Rename(bg, eggs.Root, "a", eggs.Root, "b", false), eggs.NotEmpty)
	must(t, c.Rename(bg, eggs.Root, "b", eggs.Root, "a", false))
	e, err := c.Lookup(bg, eggs.Root, "a")
	if err != nil || e.Target != b {
		t.Fatalf("%+v %v, want %v", e, err, b)
	}
	_, err = c.Stat(bg, a)
	if err == nil {
		if at, _ := c.Stat(bg, a); !at.Removed {
			t.Fatal("the replaced directory lives")
		}
	}
	sub := mkdir(t, c, eggs.Root, "sub")
	wantKind(t, c.Rename(bg, eggs.Root, "sub", sub, "in", false), eggs.Loop)
	over, under := mkdir(t, c, sub, "a"), mkdir(t, c, b, "under")
	wantKind(t, c.Rename(bg, eggs.Root, "a", sub, "a", true), eggs.Exist)
	put(t, c, over, "inside", nil)
	wantKind(t, c.Rename(bg, eggs.Root, "a", sub, "a", false), eggs.NotEmpty)
	wantKind(t, c.Rename(bg, eggs.Root, "file", sub, "a", false), eggs.IsDir)
	wantKind(t, c.Rename(bg, eggs.Root, "a", over, "inside", false), eggs.NotDir)
	must(t, c.Unlink(bg, over, "inside", 0))
	must(t, c.Rename(bg, eggs.Root, "a", sub, "a", false))
	if at, err := c.Walk(bg, "/sub/a/under"); err != nil || at.ID != under {
		t.Fatalf("%+v %v, want %v", at, err, under)
	}
	wantKind(t, c.Rename(bg, eggs.Root, "sub", under, "x", false), eggs.Loop)
	must(t, c.Rename(bg, sub, "a", eggs.Root, "a", false))
	must(t, c.Rename(bg, eggs.Root, "a", eggs.Root, "a", false))
	wantKind(t, c.Rename(bg, eggs.Root, "none", eggs.Root, "none", false), eggs.NotExist)
}

// TestResurrectDir: a removed directory is restored with its attributes and snapshots, under any name.
func TestResurrectDir(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	a, b := mkdir(t, c, eggs.Root, "a"), mkdir(t, c, eggs.Root, "b")
	must(t, c.SetPolicy(bg, a, inline(7), 0))
	put(t, c, a, "file", []byte("past"))
	wantKind(t, c.ResurrectDir(bg, a, b, "a"), eggs.Conflict)
	must(t, c.Unlink(bg, a, "file", 0))
	must(t, c.Rmdir(bg, eggs.Root, "a"))
	wantKind(t, c.ResurrectDir(bg, a, eggs.Root, "b"), eggs.Exist)
	wantKind(t, c.ResurrectDir(bg, a, a, "b"), eggs.NotExist)
	wantKind(t, c.ResurrectDir(bg, a, b, "a/b"), eggs.Invalid)
	must(t, c.ResurrectDir(bg, a, b, "again"))
	e, err := c.Lookup(bg, b, "again")
	if err != nil || e.Target != a || e.Attr.Owner != b || e.Attr.Removed {
		t.Fatalf("%+v %v", e, err)
	}
	if p, err := c.Policies(bg, a); err != nil || p.Inline.MaxSize != 7 || e.Attr.Policies.GetSpan() != nil {
		t.Fatalf("policies %+v %v, own ones %v", p, err, e.Attr.Policies)
	}
	ans, err := c.Query(bg, &wire.ShardQuery{Shard: uint32(a.Shard()), Query: &wire.ShardQuery_ListSnapshots{
		ListSnapshots: &wire.ListSnapshots{Dir: uint64(a), Limit: 10},
	}})
	if n := len(ans.GetListSnapshots().GetEdges()); err != nil || n != 2 {
		t.Fatalf("%d snapshot edges, %v; want the file and its end", n, err)
	}
	put(t, c, a, "new", nil)
	wantKind(t, c.ResurrectDir(bg, a, eggs.Root, "c"), eggs.Conflict)
}

// TestReadDir: entries whose inodes live in many shards come with attributes,
// and pages join without a gap.
func TestReadDir(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	want := make(map[string]bool)
	for i := range 40 {
		name := fmt.Sprintf("e%02d", i)
		want[name] = true
		if i%2 == 0 {
			mkdir(t, c, eggs.Root, name)
		} else {
			put(t, c, eggs.Root, name, []byte(name))
		}
	}
	var after uint64
	seen := make(map[string]bool)
	for {
		entries, owner, end, err := c.ReadDir(bg, eggs.Root, after, 7, true)
		if err != nil || owner != 0 {
			t.Fatal(owner, err)
		}
		for _, e := range entries {
			if e.Attr == nil || e.Attr.ID != e.Target || seen[e.Name] || e.Cursor <= after {
				t.Fatalf("%+v", e)
			}
			seen[e.Name] = true
		}
		if end {
			break
		}
		after = entries[len(entries)-1].Cursor
	}
	if len(seen) != len(want) {
		t.Fatalf("saw %d of %d", len(seen), len(want))
	}
	ids := []eggs.InodeID{eggs.Root, eggs.MakeInodeID(eggs.KindFile, 999999)}
	attrs, err := c.StatMany(bg, ids)
	if err != nil || attrs[0].ID != eggs.Root || attrs[1].ID != 0 {
		t.Fatal(attrs, err)
	}
}

// TestPolicies: a tag comes from the nearest ancestor that has it.
func TestPolicies(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	a := mkdir(t, c, eggs.Root, "a")
	b := mkdir(t, c, a, "b")
	p, err := c.Policies(bg, b)
	must(t, err)
	if d := eggs.DefaultPolicies(3, 6); p.Inline != d.Inline || len(p.Span) != len(d.Span) {
		t.Fatalf("%+v, want %+v", p, d)
	}
	must(t, c.SetPolicy(bg, eggs.Root, policies(4, 100, 8192), 0))
	must(t, c.SetPolicy(bg, a, inline(7), 0))
	p, err = c.Policies(bg, b)
	if err != nil || p.Inline.MaxSize != 7 || p.Stripe.CellSize != 8192 || p.Span[1].Parity.D != 4 {
		t.Fatalf("%+v %v", p, err)
	}
	s, err := c.StatFS(bg)
	if err != nil || s.Expansion != 1.5 || s.Capacity != 6<<40 {
		t.Fatalf("%+v %v", s, err)
	}
}

// TestListingWithoutFileShard: a listing does not wait for the shard of a file that was moved into the directory.
func TestListingWithoutFileShard(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		dir := eggs.Root
		for i := 0; dir.Shard() == eggs.Root.Shard(); i++ {
			dir = mkdir(t, c, eggs.Root, fmt.Sprint(i))
		}
		file := put(t, c, eggs.Root, "f", nil)
		must(t, c.Rename(bg, eggs.Root, "f", dir, "f", false))
		holder := w.ClientWith(client.Options{Lease: true})
		for _, available := range []bool{true, false} {
			if !available {
				_, err := c.SetAttr(bg, file, client.SetAttr{MtimeNow: true}) // recalls the file
				must(t, err)
				w.Hang(wire.MethodShardQuery, 1<<30) // the listing itself is leased by now
			}
			ended := within(t, 2*time.Second)
			entries, _, _, err := holder.ReadDirFiles(bg, dir, 0, 10)
			ended()
			if err != nil || len(entries) != 1 || (entries[0].Attr != nil) != available {
				t.Fatalf("available %v: %+v, %v", available, entries, err)
			}
		}
	})
}

// TestChangeAttrOfRemovedDirectory: chmod -R stopped with "read-only" if another client removed a subdirectory that it
// had listed.
func TestChangeAttrOfRemovedDirectory(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	dir, mode := mkdir(t, c, eggs.Root, "dir"), client.SetAttr{Mode: new(uint32(0o700))}
	must(t, c.ChangeAttr(bg, dir, mode))
	if a, err := c.Stat(bg, dir); err != nil || a.Mode != 0o700 {
		t.Errorf("mode %o, %v", a.Mode, err)
	}
	must(t, c.Rmdir(bg, eggs.Root, "dir"))
	wantKind(t, c.ChangeAttr(bg, dir, mode), eggs.NotExist)
}
