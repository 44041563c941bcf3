package controller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/maintenance/history"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

func (f *fixture) stat(path string) client.Attr {
	f.t.Helper()
	a, err := f.admin.Walk(f.t.Context(), "/k8s/"+path)
	require.NoError(f.t, err)
	return a
}

// TestDeleteWithObjectLock: the deletion succeeded, and left the locked versions in a volume that cannot be restored.
// Nothing could release a legal hold there, or free its blocks.
func TestDeleteWithObjectLock(t *testing.T) { inBubble(t, testDeleteWithObjectLock) }

func testDeleteWithObjectLock(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.populated("a")
	require.NoError(t, f.files.MkdirAll("a/bucket/old", 0o755))
	put := func(dir eggs.InodeID, name string, lock eggs.ObjectLock) {
		w, err := f.admin.Create(ctx, dir, name, client.CreateOptions{Mode: 0o644, ObjectLock: lock})
		require.NoError(t, err)
		_, err = w.Close(ctx)
		require.NoError(t, err)
	}
	bucket, old := f.stat("a/bucket").ID, f.stat("a/bucket/old").ID
	put(bucket, "retained", eggs.ObjectLock{Until: eggs.TimeOf(time.Now().Add(time.Minute)), Compliance: true})
	leaveEarly := func() error { // as a call whose deadline is shorter than the search
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		f.world.AfterRequest(func(m wire.Method) {
			if m == wire.MethodCdcQuery {
				cancel()
			}
		})
		defer f.world.AfterRequest(nil)
		return f.deleteVolume(ctx, "a")
	}
	refused(t, leaveEarly(), codes.Aborted, "still in progress")
	time.Sleep(time.Minute + time.Second)
	refused(t, f.deleteVolume(ctx, "a"), codes.FailedPrecondition, `"bucket/retained" has an object lock until`)

	require.NoError(t, f.admin.SetPolicy(ctx, f.stat("a").ID, &wire.Policies{
		Versions: &wire.VersionsPolicy{Deletable: true},
	}, 0))
	put(old, "held", eggs.ObjectLock{LegalHold: true})
	require.NoError(t, f.files.RemoveAll("a/bucket"))
	refused(t, f.deleteVolume(ctx, "a"), codes.FailedPrecondition, `"bucket/old/held" has a legal hold`)
	f.checkPopulated("a")
	edges, err := history.Of(f.admin).Edges(ctx, old, "held", 0)
	require.NoError(t, err)
	for _, e := range edges {
		if e.Owned {
			require.NoError(t, history.Of(f.admin).SetObjectLock(ctx, e, eggs.ObjectLock{}, true))
		}
	}
	require.NoError(t, f.deleteVolume(ctx, "a"))
	f.checkNothingLeft()
}

// TestDeleteAfterDeadMount: what a mount has left only delays the deletion until the mount is evicted.
func TestDeleteAfterDeadMount(t *testing.T) { inBubble(t, testDeleteAfterDeadMount) }

func testDeleteAfterDeadMount(t *testing.T, f *fixture) {
	const host = "10.0.0.1"
	ctx := t.Context()
	f.populated("a")
	mount := f.pod("a", client.Options{Network: f.network.Host(host), Lease: true, WriteBehind: true})
	dir := func(name string) eggs.InodeID { return memcluster.Mkdir(t, f.admin, f.stat("a").ID, name) }
	_, err := mount.Create(ctx, dir("reserved"), "x", client.CreateOptions{Exclusive: true})
	require.NoError(t, err)
	_, err = mount.SetLocks(ctx, dir("locked"), "x", client.Flock, []client.LockRange{{Write: true}})
	require.NoError(t, err)
	for _, in := range []eggs.InodeID{dir("unfinished"), mount.Root()} {
		w, err := mount.CreateFile(ctx, in, "x", client.CreateOptions{})
		require.NoError(t, err)
		_, err = w.Write([]byte(content))
		require.NoError(t, errors.Join(err, w.Save(ctx)))
	}
	memcluster.Put(t, mount, f.stat("a/d").ID, "pending", 10)
	f.network.Set(host, clusterHost, memnet.Path{Cut: true})

	began := time.Now()
	for err = f.deleteVolume(ctx, "a"); isTemporary(err) && time.Since(began) < 2*wire.RegistrationOverdue; {
		time.Sleep(5 * time.Second)
		err = f.deleteVolume(ctx, "a")
	}
	require.NoError(t, err)
	f.checkNothingLeft()
}

// TestOutageError: the event of a claim names the cluster, and not only a timeout.
func TestOutageError(t *testing.T) { inBubble(t, testOutageError) }

func testOutageError(t *testing.T, f *fixture) {
	const host = "10.0.0.1"
	c := f.newController(f.api)
	require.NoError(t, c.open(t.Context(), f.world.ClientWith(client.Options{Network: f.network.Host(host)})))
	defer c.Close()
	f.network.Set(host, clusterHost, memnet.Path{Cut: true})
	defer f.network.Heal()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err := c.CreateVolume(ctx, claim("a", 1<<20, ""))
	refused(t, err, codes.Unavailable, "is the EggsFS cluster reachable?")
}

// TestReplica: a claim that follows a mirror can be cloned, and is deleted only after its promotion.
func TestReplica(t *testing.T) { inBubble(t, testReplica) }

func testReplica(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.populated("a")
	writer, err := mirrors.Follow(ctx, f.admin, &wire.Mirror{Volume: uint64(f.stat("a").ID)})
	require.NoError(t, err)
	refused(t, f.deleteVolume(ctx, "a"), codes.FailedPrecondition, "eggs mirror promote")
	require.NoError(t, f.expandTo(ctx, "a", 2<<20))
	require.NoError(t, f.createVolume(ctx, claim("b", 1<<20, "a")))
	f.checkPopulated("a")
	f.checkPopulated("b")
	require.NoError(t, f.files.WriteFile("b/new", nil, 0o644))
	require.NoError(t, writer.Promote(ctx))
	require.NoError(t, f.deleteVolume(ctx, "a"))
	f.checkOnly(0, "b")
}

// TestCloneOfFullVolume: a copy needs exactly the capacity that the quota counts in its source, which is the size of
// each name, with holes. Holes stay holes.
func TestCloneOfFullVolume(t *testing.T) { inBubble(t, testCloneOfFullVolume) }

func testCloneOfFullVolume(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.populated("a")
	require.NoError(t, f.expandTo(ctx, "a", 1<<30))
	time.Sleep(client.PolicyKeep)
	root := f.stat("a").ID
	w, err := f.admin.CreateFile(ctx, root, "sparse", client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	require.NoError(t, w.WriteZeros(16<<20))
	_, err = w.Close(ctx)
	require.NoError(t, errors.Join(err, f.files.Link("a/sparse", "a/d/sparse")))
	used := func(id string) int64 { // the nodes of this cluster pass no usage up
		return f.stat(id).Usage.Bytes + f.stat(id+"/d").Usage.Bytes
	}
	bytes := used("a")
	refused(t, f.createVolume(ctx, claim("b", bytes-1, "a")), codes.OutOfRange, "more than the capacity")
	require.NoError(t, f.createVolume(ctx, claim("b", bytes, "a")))
	if a, b := f.stat("a/sparse"), f.stat("b/d/sparse"); used("b") != bytes || b.Room() != a.Room() || b.Room() == b.Size {
		t.Errorf("the source uses %d bytes and the clone %d, with the file %+v", bytes, used("b"), b)
	}
}

// TestCopyOfFullVolume: a claim that had exceeded its limits could not be cloned or restored at its own size, and a
// backup tool knows no other.
func TestCopyOfFullVolume(t *testing.T) { inBubble(t, testCopyOfFullVolume) }

func testCopyOfFullVolume(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.populated("a")
	limits := &wire.Policies{
		Quota: &wire.QuotaPolicy{MaxBytes: 1000, MaxFiles: 1}, Stored: &wire.StoredPolicy{MaxBytes: 5000},
	}
	require.NoError(t, f.admin.SetPolicy(ctx, f.stat("a").ID, limits, 0))
	copyAs := func(id, source string) {
		t.Helper()
		refused(t, f.createVolume(ctx, claim(id, 999, source)), codes.OutOfRange, "more than the capacity")
		req := claim(id, 1000, source)
		req.Parameters = map[string]string{"files": "1", "stored": "5000B"}
		require.NoError(t, f.createVolume(ctx, req))
		f.checkPopulated(id)
		if p := f.stat(id).Policies; p.Quota.MaxBytes != 1000 || p.Quota.MaxFiles != 1 || p.Stored.MaxBytes != 5000 {
			t.Errorf("%s has the policies %v", id, p)
		}
	}
	copyAs("clone", "a")
	require.NoError(t, f.snapshot(ctx, "a", "full"))
	require.NoError(t, f.expandTo(ctx, "a", 2000)) // the size at the time of the snapshot still suffices
	copyAs("restored", "a/csi-full")
}

// TestClonePolicies: a clone's root has the policies of its own StorageClass, and its subdirectories those of the
// source, also a quota that is exceeded. The root got the source's span policy if its class had none.
func TestClonePolicies(t *testing.T) { inBubble(t, testClonePolicies) }

func testClonePolicies(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.populated("a")
	require.NoError(t, f.admin.SetPolicy(ctx, f.stat("a").ID, &wire.Policies{
		Span:   &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 1 << 20, D: 2, P: 1}}},
		Stored: &wire.StoredPolicy{MaxBytes: 1 << 30},
	}, 0))
	exceeded := &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 7}}
	require.NoError(t, f.admin.SetPolicy(ctx, f.stat("a/d").ID, exceeded, 0))
	require.NoError(t, f.createVolume(ctx, claim("plain", 1<<20, "")))
	require.NoError(t, f.createVolume(ctx, claim("b", 1<<20, "a")))
	f.checkPopulated("b")
	got, want, below := f.stat("b").Policies, f.stat("plain").Policies, f.stat("b/d").Policies
	if got.String() != want.String() || below.GetQuota().GetMaxBytes() != 7 {
		t.Errorf("the root has %v, want %v; the subdirectory has %v", got, want, below)
	}
}

// TestCloneOwner: a clone's root was open to everybody, although its class asked for a group and the mode 2770.
func TestCloneOwner(t *testing.T) { inBubble(t, testCloneOwner) }

func testCloneOwner(t *testing.T, f *fixture) {
	f.populated("a")
	require.NoError(t, f.files.Chown("a", 7, 7))
	req := claim("b", 1<<20, "a")
	req.Parameters = map[string]string{"gid": "8", "mode": "2770"}
	require.NoError(t, f.createVolume(t.Context(), req))
	if root := f.stat("b"); root.UID != 7 || root.GID != 8 || root.Mode != 0o2770 {
		t.Errorf("the root has the owner %d:%d and the mode %o", root.UID, root.GID, root.Mode)
	}
}

// TestCloneWithStoredLimit: the limit may equal the capacity of a full source, since shared blocks don't count again.
func TestCloneWithStoredLimit(t *testing.T) { inBubble(t, testCloneWithStoredLimit) }

func testCloneWithStoredLimit(t *testing.T, f *fixture) {
	ctx := t.Context()
	f.populated("a")
	require.NoError(t, f.files.WriteFile("a/rest", []byte(strings.Repeat("x", 1<<20-2*len(content)-len("d/a"))), 0o644))
	req := claim("b", 1<<20, "a")
	req.Parameters = map[string]string{"stored": "1MiB"}
	require.NoError(t, f.createVolume(ctx, req))
	got := f.stat("b").Policies.GetStored().GetMaxBytes()
	if got != 1<<20 || f.stat("b/rest").Size != f.stat("a/rest").Size {
		t.Errorf("the clone has the limit %d, and the file %+v", got, f.stat("b/rest"))
	}
}

// TestCloneHasGatewayEntries: a clone silently lacked every name that begins with .eggss3.
func TestCloneHasGatewayEntries(t *testing.T) { inBubble(t, testCloneHasGatewayEntries) }

func testCloneHasGatewayEntries(t *testing.T, f *fixture) {
	f.populated("a")
	require.NoError(t, f.files.Mkdir("a/.eggss3", 0o700))
	names := []string{"/.eggss3/settings", "/d/.eggss3.yaml"}
	for _, name := range names {
		require.NoError(t, f.files.WriteFile("a"+name, []byte(name), 0o600))
	}
	require.NoError(t, f.createVolume(t.Context(), claim("b", 1<<20, "a")))
	for _, name := range names {
		if got, err := f.files.ReadFile("b" + name); string(got) != name {
			t.Errorf("%s has %q: %v", name, got, err)
		}
	}
}

// TestOldControllerReturns: a controller that was cut off during a restore went on with it afterwards, and so undid
// what pods had written to the volume that its successor had finished.
func TestOldControllerReturns(t *testing.T) { inBubble(t, testOldControllerReturns) }

func testOldControllerReturns(t *testing.T, f *fixture) {
	ctx, req := t.Context(), claim("b", 1<<20, "a/csi-s")
	f.populated("a")
	require.NoError(t, f.snapshot(ctx, "a", "s"))
	old := f.controllerOn("10.0.0.1")
	f.api.AfterChange(func() { f.partition(old, true) })
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := old.CreateVolume(short, req)
	refused(t, err, codes.Aborted, "still in progress")
	f.api.AfterChange(nil)
	refused(t, f.createVolume(ctx, req), codes.Aborted, "another controller")
	time.Sleep(wire.RegistrationOverdue + 5*time.Second)
	require.NoError(t, f.createVolume(ctx, req))
	pod := eggsfs.New(f.pod("b", client.Options{}))
	require.NoError(t, pod.WriteFile("new", []byte("data"), 0o644))

	f.partition(old, false)
	time.Sleep(time.Minute)
	if got, err := pod.ReadFile("new"); string(got) != "data" {
		t.Errorf("the pod's file has %q: %v", got, err)
	}
	_, err = old.CreateVolume(ctx, req)
	require.NoError(t, err)
	f.checkOnly(1, "a", "b")
}

// TestManyRecords: at its start the controller only reads the records of ready volumes, and finds an unfinished one
// among them.
func TestManyRecords(t *testing.T) { inBubble(t, testManyRecords) }

func testManyRecords(t *testing.T, f *fixture) {
	n := seed.Sample(t, 50, wire.MaxVolumes)
	for i := range n {
		r := record{Format: recordFormat, State: ready, Name: fmt.Sprint("v", i), Capacity: 1}
		if i == n/2 {
			r.State = creating
		}
		text, err := json.Marshal(r)
		require.NoError(t, errors.Join(err, f.files.WriteFile(r.Name+recordSuffix, text, 0o644)))
	}
	f.restart()
	changes, queries := f.world.Count(wire.MethodShard), f.world.Count(wire.MethodShardQuery)
	require.NoError(t, f.Resume(t.Context()))
	changes, queries = f.world.Count(wire.MethodShard)-changes, f.world.Count(wire.MethodShardQuery)-queries
	if changes > 20 || queries > 3*n+50 || len(f.api.Names()) != 1 {
		t.Errorf("%d records took %d changes and %d queries; the Secrets are %q", n, changes, queries, f.api.Names())
	}
}

// TestKeyNewerThanBackup: a leaked key was replaced after the backup. The restored cluster accepted the leaked one, and
// never the one in the Secret.
func TestKeyNewerThanBackup(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	require.NoError(t, f.createVolume(ctx, claim("a", 1, "")))
	signer, err := auth.NewKey()
	require.NoError(t, err)
	key, err := signer.IssueIn(0, auth.Client, "a")
	require.NoError(t, err)
	leaked, unlisted := f.api.Key("a"), string(key.Text())
	f.api.SetKey("a", unlisted)
	require.NoError(t, f.RenewKeys(ctx))
	if got := f.api.Key("a"); got == unlisted || got == leaked {
		t.Fatal("the Secret has no new key")
	}
	f.checkOnly(0, "a")

	require.NoError(t, keys.Revoke(ctx, f.admin, "a"))
	f.api.SetKey("a", unlisted)
	require.NoError(t, f.RenewKeys(ctx))
	if f.api.Key("a") != unlisted {
		t.Error("a volume whose keys are all revoked has got a new one")
	}
}
