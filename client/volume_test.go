package client_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// volumeTest is a cluster with the volume /tenants/ann.
type volumeTest struct {
	w              *memcluster.World
	admin          *client.Client
	parent, volume eggs.InodeID
}

func newVolumeTest(t *testing.T, p *wire.Policies) *volumeTest {
	w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
	x := &volumeTest{w: w, admin: w.Client()}
	x.parent = mkdir(t, x.admin, eggs.Root, "tenants")
	x.volume = memcluster.MakeVolume(t, x.admin, x.parent, "ann", p)
	return x
}

func wantCause(t *testing.T, err error, k eggs.Kind, text string) {
	t.Helper()
	if eggs.KindOf(err) != k || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want Kind %q and %q", err, k, text)
	}
}

// TestConfinedRoot: paths of a confined client start at its volume and cannot leave it, and the root has no parent.
func TestConfinedRoot(t *testing.T) {
	x := newVolumeTest(t, nil)
	dir := mkdir(t, x.admin, x.volume, "d")
	file := put(t, x.admin, dir, "f", []byte("text"))
	_, err := x.admin.Symlink(bg, dir, "top", "/", client.CreateOptions{})
	must(t, err)
	for _, lease := range []bool{false, true} {
		c := x.w.ConfinedClient(x.volume, client.Options{Lease: lease})
		for _, tree := range []client.API{c, c.At(eggs.TimeOf(time.Now().Add(time.Hour)))} {
			for path, want := range map[string]eggs.InodeID{"/..": x.volume, "/../d/f": file, "/d/top/d": dir} {
				if a, err := tree.Walk(bg, path); err != nil || a.ID != want || a.Volume != x.volume {
					t.Errorf("Walk(%s) = %v in %v, %v; want %v", path, a.ID, a.Volume, err, want)
				}
			}
			root, err := tree.Stat(bg, client.RootOf(tree))
			must(t, err)
			_, parent, _, err := tree.ReadDir(bg, root.ID, 0, 10, true)
			if err != nil || !root.IsVolume() || root.Owner != 0 || parent != 0 {
				t.Errorf("the root is %+v, and its listing has the parent %v: %v", root, parent, err)
			}
		}
		if path, err := c.PathOf(bg, dir); path != "/d" {
			t.Errorf("PathOf = %q, %v", path, err)
		}
		must(t, c.Unlink(bg, dir, "f", 0))
		must(t, c.Restore(bg, "/d/f", client.Restore{}))
		_, err = c.StatFS(bg)
		must(t, err)
		_, err = c.ClusterStatus(bg)
		wantCause(t, err, eggs.Permission, "confined")
	}
}

// TestVolumePolicies: a volume copies the policies of its parent once, except for a default layout. Afterwards neither
// policies nor quotas reach it from above, and a file with hard links follows the volume's root.
func TestVolumePolicies(t *testing.T) {
	x := newVolumeTest(t, nil)
	if a, err := x.admin.Stat(bg, x.volume); err != nil || a.Policies.Span != nil || a.Policies.Snapshot == nil {
		t.Errorf("a volume with the default policies has the tags %v: %v", a.Policies, err)
	}
	above := memcluster.Policy(time.Hour, 3)
	must(t, x.admin.SetPolicy(bg, x.parent, above, 0))
	own := &wire.Policies{Inline: &wire.InlinePolicy{MaxSize: 7}}
	bob := memcluster.MakeVolume(t, x.admin, x.parent, "bob", own)
	above = memcluster.Policy(time.Minute, 1)
	above.Quota = &wire.QuotaPolicy{MaxBytes: 1}
	must(t, x.admin.SetPolicy(bg, x.parent, above, 0))

	tenant := x.w.ConfinedClient(bob, client.Options{})
	put(t, tenant, bob, "f", content(5))
	linked, err := tenant.Link(bg, bob, "f", bob, "g")
	must(t, err)
	must(t, x.admin.SetPolicy(bg, bob, &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}, 0))
	for _, c := range []*client.Client{x.admin, tenant} {
		for _, dir := range []eggs.InodeID{bob, linked.Anchor} {
			p, err := c.FreshPolicies(bg, dir)
			must(t, err)
			if p.Snapshot.KeepFor != time.Hour || p.Inline.MaxSize != 7 || len(p.Span) != 2 || !p.Files.Changeable {
				t.Errorf("%v has the policies %+v", dir, p)
			}
		}
		if quotas, err := c.Quotas(bg, bob); err != nil || len(quotas) > 0 {
			t.Errorf("the volume has the quotas %v: %v", quotas, err)
		}
	}
	if p, err := x.admin.Policies(bg, x.volume); err != nil || p.Span[0].MaxSize == 10_000 {
		t.Errorf("a volume has inherited the layout %v: %v", p.Span, err)
	}
}

// TestBetweenVolumes: a move or link between volumes fails with CrossDir, also if a quota would refuse it. It is not
// retried, and leaves its source as it is.
func TestBetweenVolumes(t *testing.T) {
	x := newVolumeTest(t, nil)
	c := x.admin
	full := memcluster.MakeVolume(t, c, x.parent, "full", &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 1}})
	for _, from := range []eggs.InodeID{x.volume, x.parent} {
		put(t, c, from, "f", content(10))
		put(t, c, from, "linked", content(10))
		mkdir(t, c, from, "d")
		_, err := c.Link(bg, from, "linked", from, "twin")
		must(t, err)
	}
	for _, move := range [][2]eggs.InodeID{
		{x.volume, x.parent}, {x.parent, x.volume}, {x.volume, full}, {x.parent, full},
	} {
		from, to := move[0], move[1]
		for _, name := range []string{"f", "d", "linked"} {
			before := x.w.Count(wire.MethodCdc)
			wantCause(t, c.Rename(bg, from, name, to, "new", false), eggs.CrossDir, wire.BetweenVolumes)
			if n := x.w.Count(wire.MethodCdc) - before; n > 1 {
				t.Errorf("the move of %s took %d requests", name, n)
			}
			if name != "d" {
				_, err := c.Link(bg, from, name, to, "new")
				wantCause(t, err, eggs.CrossDir, "another volume")
			}
		}
		if e, err := c.Lookup(bg, from, "f"); err != nil || e.Anchor != 0 {
			t.Errorf("the source has become %+v: %v", e, err)
		}
	}
}

// TestVolumeLifecycle: volumes are listed by their current paths, and bad input is refused with its cause.
func TestVolumeLifecycle(t *testing.T) {
	limits := &wire.Policies{Quota: &wire.QuotaPolicy{MaxFiles: 5}, Stored: &wire.StoredPolicy{MaxBytes: 1 << 20}}
	x := newVolumeTest(t, limits)
	c, file := x.admin, filepath.Join(t.TempDir(), "key")
	_, err := c.MakeVolume(bg, x.volume, "inner", client.CreateOptions{}, nil)
	wantCause(t, err, eggs.Invalid, "inside another volume")
	for _, id := range []eggs.InodeID{0, eggs.Root, x.parent} {
		_, err = keys.MakeForVolume(bg, c, id, "client", "k", file)
		wantCause(t, err, eggs.NotExist, "no such volume")
	}
	wantCause(t, c.RemoveVolume(bg, eggs.Root, "tenants"), eggs.Invalid, "not the root of a volume")

	must(t, c.Rename(bg, x.parent, "ann", eggs.Root, "moved", false))
	want := client.VolumeInfo{ID: x.volume, Path: "/moved", MaxFiles: 5, MaxStored: 1 << 20}
	if all, err := c.Volumes(bg); err != nil || len(all) != 1 || all[0] != want {
		t.Errorf("Volumes = %+v, %v; want %+v", all, err, want)
	}
	_, err = keys.MakeForVolume(bg, c, x.volume, "client", "k", file)
	must(t, err)
	if info, err := client.ReadKeyFile(file); err != nil || info.Volume != x.volume {
		t.Errorf("the key file is %+v: %v", info, err)
	}
	wantCause(t, c.RemoveVolume(bg, eggs.Root, "moved"), eggs.Conflict, "revoke it first")
	must(t, keys.Revoke(bg, c, "k"))
	must(t, c.RemoveVolume(bg, eggs.Root, "moved"))
	if all, err := c.Volumes(bg); err != nil || len(all) != 0 {
		t.Errorf("after the removal, Volumes = %+v, %v", all, err)
	}
}

// TestStoredLimit: the client refuses what exceeds the limit stored at Write, and names the limit. Removing, restoring
// and copying with shared spans store nothing, and work.
func TestStoredLimit(t *testing.T) {
	p := memcluster.Policy(time.Hour, 1)
	p.Stored = &wire.StoredPolicy{MaxBytes: 3 << 20}
	x := newVolumeTest(t, p)
	c := x.w.ConfinedClient(x.volume, client.Options{})
	source, err := c.Stat(bg, put(t, c, x.volume, "f", content(2<<20)))
	must(t, err)
	w, err := c.CreateCopy(bg, &source, x.volume, "copy", client.CreateOptions{})
	must(t, err)
	mustClose(t, w)
	w, err = c.Create(bg, x.volume, "f", client.CreateOptions{})
	must(t, err)
	_, err = w.Write(content(2 << 20))
	wantCause(t, err, eggs.Quota, "limit stored")
	w.Abort()

	_, err = x.admin.Shard(bg, x.volume.Shard(), &wire.Verb{Verb: &wire.Verb_ReportStored{
		ReportStored: &wire.ReportStored{Volume: uint64(x.volume), Bytes: 3 << 20},
	}})
	must(t, err)
	c = x.w.ConfinedClient(x.volume, client.Options{})
	_, err = c.Mkdir(bg, x.volume, "d", client.CreateOptions{})
	wantCause(t, err, eggs.Quota, "limit stored")
	_, err = c.Create(bg, x.volume, "g", client.CreateOptions{})
	wantCause(t, err, eggs.Quota, "limit stored")
	must(t, c.Unlink(bg, x.volume, "f", 0))
	must(t, c.Restore(bg, "/f", client.Restore{}))
}

// TestWriteBehindOverLimit: in a volume with a limit, Close waits for the nodes and returns their refusal. If they
// refuse a file before the client has learned of the limit, Sync and LinkErr report the loss. The lease cache
// went on showing such a file.
func TestWriteBehindOverLimit(t *testing.T) {
	needs.Time(t)
	for _, c := range []struct {
		limits *wire.Policies
		over   memcluster.Limits
		text   string
	}{
		{&wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: 1 << 30}}, memcluster.Limits{Stored: true}, wire.OverStored},
		{&wire.Policies{Quota: &wire.QuotaPolicy{MaxFiles: 100}}, memcluster.Limits{Files: true}, wire.OverFiles},
		{nil, memcluster.Limits{Stored: true}, wire.OverStored},
		{nil, memcluster.Limits{Bytes: true}, wire.OverBytes},
	} {
		for _, size := range []int{10, 100_000} {
			bubble.Run(t, func(t *testing.T) {
				x := newVolumeTest(t, c.limits)
				wb := x.w.ConfinedClient(x.volume, client.Options{WriteBehind: true})
				dir := mkdir(t, wb, x.volume, "d")
				put(t, wb, dir, "first", content(10))
				must(t, wb.Sync(bg))
				x.w.Exceed(x.volume, c.over)
				w, err := wb.CreateFile(bg, dir, "f", client.CreateOptions{})
				must(t, err)
				mustWrite(t, w, content(size))
				if _, err = w.Close(bg); c.limits != nil || err != nil && size > 10 { // blocks may be refused at once
					wantCause(t, err, eggs.Quota, c.text)
				} else {
					must(t, err)
					wantCause(t, wb.Sync(bg), eggs.IO, c.text)
					wantCause(t, w.LinkErr(), eggs.IO, c.text)
				}
				_, err = wb.Lookup(bg, dir, "f")
				wantKind(t, err, eggs.NotExist)
			})
		}
	}
}

// A write-behind client rebuilds a Mkdir to ask for a delegation. It must still create a volume.
func TestMakeVolumeWithWriteBehind(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		id := memcluster.MakeVolume(x.T, x.wb, x.dir, "v", nil)
		all, err := x.other.Volumes(bg)
		if err != nil || len(all) != 1 || all[0].ID != id {
			x.Fatalf("the volumes are %+v, %v; want only %v", all, err, id)
		}
	})
}
