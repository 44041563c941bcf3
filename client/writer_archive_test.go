package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// archive writes a file and archives it as an unfinished version.
func archive(t testing.TB, c *client.Client, dir eggs.InodeID, name string, content []byte) error {
	t.Helper()
	f, err := c.Create(bg, dir, name, client.CreateOptions{Mode: 0o640})
	if err == nil {
		f.SetXattrs(map[string][]byte{"user.a": []byte("b")})
		_, err = f.Write(content)
	}
	must(t, err)
	return f.(client.FileWriter).Archive(bg)
}

// TestArchive: an archived file becomes a version, whether or not the name existed, and even if a
// reply is lost. It is not visible under the name, now or in a snapshot, until it is restored. Then it is complete and
// no longer marked.
func TestArchive(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	a, b := w.Client(), w.ClientWith(client.Options{Lease: true})
	dir := mkdir(t, a, eggs.Root, "d")
	for i, size := range []int{1, 100_000, 5 << 20} {
		was, name, want := tree(t, b, dir, ""), fmt.Sprint("new", i), content(size)
		if size == 1 {
			w.Cut(wire.MethodShard, 4)
		}
		must(t, archive(t, a, dir, name, want))
		if got := tree(t, b, dir, ""); got != was {
			t.Fatalf("the directory was\n%s\nand is\n%s", was, got)
		}
		versions, err := b.Versions(bg, dir, name)
		if err != nil || len(versions) != 1 || !versions[0].Unfinished() || len(testtree.Finished(versions)) != 0 {
			t.Fatalf("%+v, %v", versions, err)
		}
		restore(t, b, "/d/"+name, client.Restore{})
		e, err := a.Lookup(bg, dir, name)
		if err != nil || !bytes.Equal(get(t, a, e.Target), want) || e.Attr.Unfinished || e.Attr.Mode != 0o640 ||
			len(e.Attr.Xattrs) != 1 {
			t.Fatalf("it came back as %+v, %v", e.Attr, err)
		}
		removeAll(t, a, dir, name)
		if versions, err = b.Versions(bg, dir, name); err != nil || versions[len(versions)-1].Unfinished() {
			t.Fatalf("after it came back and was removed: %+v, %v", versions, err)
		}
	}

	first := put(t, a, dir, "f", []byte("first"))
	put(t, a, dir, "f", []byte("second"))
	before := moment()
	for _, text := range []string{"one", "two"} {
		must(t, archive(t, a, dir, "f", []byte(text)))
		if got := tree(t, b, dir, "") + tree(t, b.At(before), dir, "") + tree(t, b.At(moment()), dir, ""); got !=
			"f=secondf=secondf=second" {
			t.Fatalf("now, before and after: %s", got)
		}
	}
	versions, err := b.Versions(bg, dir, "f")
	done := testtree.Finished(versions)
	if err != nil || len(done) != 2 || done[0].Target != first || done[1].To != 0 {
		t.Fatalf("%+v, %v", versions, err)
	}
	wantKind(t, b.Restore(bg, "/d/f", client.Restore{}), eggs.Exist)
	restore(t, b, "/d/f", client.Restore{As: "last"})
	at := (versions[2].From + 1e6 - 1) / 1e6 * 1e6 // times are displayed in milliseconds, rounded up
	restore(t, b, "/d/f", client.Restore{As: "other", At: at})
	wantTree(t, b, dir, "f=second\nlast=two\nother=one")
}

// TestArchiveAgainstOthers: whatever others do to a name meanwhile, it never leads to an unfinished file, nothing that
// was finished is lost, and the garbage collector and the shards' invariants accept the resulting snapshots.
func TestArchiveAgainstOthers(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	a := w.Client()
	dir := mkdir(t, a, eggs.Root, "d")
	var all sync.WaitGroup
	var mu sync.Mutex
	finished := map[eggs.InodeID]bool{}
	for worker := range 4 {
		c, rng := w.ClientWith(client.Options{Lease: worker%2 == 0}), seed.Rand(t, uint64(worker))
		all.Go(func() {
			for range 40 {
				switch rng.IntN(4) {
				case 0:
					id := put(t, c, dir, "f", []byte("finished"))
					mu.Lock()
					finished[id] = true
					mu.Unlock()
				case 1:
					if err := c.Unlink(bg, dir, "f", 0); err != nil && !errors.Is(err, eggs.NotExist) {
						t.Error(err)
					}
				default:
					err := archive(t, c, dir, "f", []byte("half"))
					if err != nil && !errors.Is(err, eggs.Conflict) && !errors.Is(err, eggs.Exist) {
						t.Error(err)
					}
				}
				if e, err := c.Lookup(bg, dir, "f"); err == nil && e.Attr.Size != 8 {
					t.Errorf("the name leads to %+v", e.Attr)
				}
			}
		})
	}
	all.Wait()
	versions, err := a.Versions(bg, dir, "f")
	must(t, err)
	for _, v := range versions {
		if v.Owned && !v.Unfinished() {
			delete(finished, v.Target)
		}
	}
	if len(finished) > 0 {
		t.Errorf("%d finished files are in no version", len(finished))
	}
	memcluster.Check(t, a)
	none := &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}
	must(t, a.SetPolicy(bg, eggs.Root, none, 0))
	must(t, a.RemoveAll(bg, eggs.Root))
	w.Advance(3 * 3600e9) // what could not be archived is a file under construction
	collectAll(t, a)
	w.NothingLeft(a)
}

// TestArchiveBesideExclusive: a killed program is restarted, and creates its file with O_EXCL while the first one's is
// being archived. It keeps the reservation, against this client and others.
func TestArchiveBesideExclusive(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	for _, o := range []client.Options{{}, {Lease: true}} {
		c, other := w.ClientWith(o), w.Client()
		dir := mkdir(t, c, eggs.Root, fmt.Sprint("lease-", o.Lease))
		killed, err := c.Create(bg, dir, "f", client.CreateOptions{})
		if err == nil {
			_, err = killed.Write([]byte("half"))
		}
		must(t, err)
		again, err := c.Create(bg, dir, "f", client.CreateOptions{Exclusive: true})
		must(t, err)
		must(t, killed.(client.FileWriter).Archive(bg))
		_, err = other.Create(bg, dir, "f", client.CreateOptions{Exclusive: true})
		wantKind(t, err, eggs.Exist)
		mustClose(t, again)
		removeAll(t, c, dir, "f")
		must(t, archive(t, c, dir, "f", []byte("half")))
		if again, err = c.Create(bg, dir, "f", client.CreateOptions{Exclusive: true}); err == nil {
			_, err = again.Close(bg)
		}
		must(t, err)
	}
}

// TestArchiveOverPendingFile: a file that this client has not sent yet keeps its name, too.
func TestArchiveOverPendingFile(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("f")
		x.ok(archive(t, x.wb, x.dir, "f", []byte("half")))
		x.put("g")
		if got := tree(t, x.wb, x.dir, "") + "\n" + tree(t, x.other, x.dir, ""); got != "f=f\ng=g\nf=f\ng=g" {
			t.Fatalf("both see\n%s", got)
		}
		x.wantDeferred(2)
	})
}

// TestArchiveFails: without its directory, or over a quota, an unfinished file stays one under construction.
// Nothing is left of an empty one.
func TestArchiveFails(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	dir := mkdir(t, c, eggs.Root, "d")
	must(t, archive(t, c, dir, "empty", nil))
	if versions, err := c.Versions(bg, dir, "empty"); err != nil || len(versions) != 0 {
		t.Fatalf("of an empty file are left %+v, %v", versions, err)
	}
	f, err := c.Create(bg, dir, "f", client.CreateOptions{Unregistered: true})
	if err == nil {
		_, err = f.Write([]byte("half"))
	}
	must(t, err)
	must(t, c.Rmdir(bg, eggs.Root, "d"))
	wantKind(t, f.(client.FileWriter).Archive(bg), eggs.NotExist)
	var left []string
	if err := c.Unfinished(bg, 0, func(u client.UnfinishedFile) error {
		left = append(left, u.Name)
		return nil
	}); err != nil || len(left) != 1 || left[0] != "f" {
		t.Fatalf("unfinished are %q, %v", left, err)
	}
}

// TestRefusedWriteBehindIsArchived: a file whose acknowledged link the shard refuses becomes an unfinished version.
func TestRefusedWriteBehindIsArchived(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		c := &cable{Network: x.w.Network}
		x.wb = x.w.ClientWith(client.Options{WriteBehind: true, Network: c})
		x.dir = mkdir(t, x.wb, eggs.Root, "alone")
		x.put("first")
		x.ok(x.wb.Sync(bg))
		c.cut.Store(true)
		x.put("refused")
		put(t, x.other, x.dir, "refused", []byte("other"))
		c.cut.Store(false)
		wantKind(t, x.wb.Sync(bg), eggs.IO)
		synctest.Wait()
		restore(t, x.other, "/alone/refused", client.Restore{As: "kept"})
		wantTree(t, x.other, x.dir, "first=first\nkept=refused\nrefused=other")
	})
}

// TestArchiveAfterRefusedClose: the bytes of a file whose link is refused become an unfinished version. The name keeps
// its target, or stays absent.
func TestArchiveAfterRefusedClose(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		for _, size := range []int{4, 100_000, 5 << 20} {
			for _, removed := range []bool{false, true} {
				name, want := fmt.Sprint("f", size, removed), content(size)
				first := put(t, x.other, x.dir, name, []byte("first"))
				w := x.create(name, client.CreateOptions{KeepOpen: true})
				mustWrite(t, w, want)
				w.(client.FileWriter).Succeed(client.Succession{First: first, Follows: first, Replaces: first})
				current := put(t, x.other, x.dir, name, []byte("second"))
				_, err := w.Close(bg)
				wantKind(t, err, eggs.Conflict)
				if removed {
					x.ok(x.other.Unlink(bg, x.dir, name, 0))
					current = 0
				}
				x.ok(w.(client.FileWriter).Archive(bg))
				for _, c := range []*client.Client{x.wb, x.other} {
					e, err := c.Lookup(bg, x.dir, name)
					if e.Target != current || err != nil && !errors.Is(err, eggs.NotExist) {
						t.Fatalf("%s leads to %v, %v; want %v", name, e.Target, err, current)
					}
				}
				versions, err := x.other.Versions(bg, x.dir, name)
				x.ok(err)
				kept := slices.DeleteFunc(versions, func(v client.Version) bool { return !v.Unfinished() })
				if len(kept) != 1 || !bytes.Equal(get(t, x.other, kept[0].Target), want) {
					t.Fatalf("the unfinished versions of %s are %+v; want one with the refused bytes", name, kept)
				}
			}
		}
		memcluster.Check(t, x.other)
	})
}
