package controller

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"eggsfs/client"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestParameters: each parameter has its effect, and a repeated call returns the same volume.
func TestParameters(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	req := claim("Any name/..", 5000, "")
	req.Parameters = map[string]string{
		"files": "write-once", "snapshot": "2h", "span": "1MiB:2+1", "stored": "1MiB", "uid": "7", "gid": "8",
		"mode": "2770", "csi.storage.k8s.io/pvc/name": "data", "csi.storage.k8s.io/pvc/namespace": "ml",
	}
	first, err := f.CreateVolume(ctx, req)
	require.NoError(t, err)
	again, err := f.CreateVolume(ctx, req)
	require.NoError(t, err)
	r, root, err := f.records.loadReady(ctx, first.Volume.VolumeId)
	require.NoError(t, err)
	if p := root.Policies; p.Files.Changeable || p.Snapshot.KeepForNs != int64(2*time.Hour) || p.Span.Classes[0].D != 2 ||
		p.Stored.MaxBytes != 1<<20 || p.Quota.MaxBytes != 5000 || root.UID != 7 || root.GID != 8 || root.Mode != 0o2770 {
		t.Errorf("the root is %+v", root)
	}
	if again.String() != first.String() || r.Claim != "ml/data" || len(first.Volume.VolumeContext) != 1 {
		t.Errorf("first %v, then %v, with the record %+v", first, again, r)
	}
	refused(t, f.expandTo(ctx, r.id, 2<<20), codes.OutOfRange, "exceeds the limit stored=1.0 MiB")
	req.Parameters["uid"] = "9"
	refused(t, f.createVolume(ctx, req), codes.AlreadyExists, "parameters")

	require.NoError(t, f.createVolume(ctx, claim("plain", 0, "")))
	require.NoError(t, f.expandTo(ctx, "plain", 1))
	_, root, err = f.records.loadReady(ctx, "plain")
	if err != nil || !root.Policies.Files.Changeable || root.Mode != 0o777 || root.Policies.Quota.MaxBytes != 1<<30 {
		t.Errorf("without parameters, and after a request to shrink, the root is %+v: %v", root, err)
	}
}

// TestBadRequests: the error names the cause, and nothing is created.
func TestBadRequests(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	for parameter, text := range map[string]string{
		"fils=changeable": `"fils": it is not supported`, "quota=1GiB": `"quota"`, "files=yes": "write-once",
		"snapshot=soon": "snapshot", "span=1MiB:14+4": "needs as many disks", "uid=ann": `"uid"`, "gid=-1": `"gid"`,
		"mode=0999": `"mode"`, "mode=17777": `"mode"`, "mode=": `"mode"`, "stored=0": "stored",
	} {
		req := claim("a", 1, "")
		name, value, _ := strings.Cut(parameter, "=")
		req.Parameters = map[string]string{name: value}
		refused(t, f.createVolume(ctx, req), codes.InvalidArgument, text)
	}
	req := claim("a", 1, "")
	req.VolumeCapabilities = append(req.VolumeCapabilities, capability("allow_suid"))
	refused(t, f.createVolume(ctx, req), codes.InvalidArgument, `"allow_suid"`)
	refused(t, f.createVolume(ctx, claim("a", -1, "")), codes.InvalidArgument, "negative")
	for _, source := range []string{"a", "..", "a/s", "../s"} {
		refused(t, f.createVolume(ctx, claim("a", 1, source)), codes.NotFound, "no volume")
	}
	_, err := f.CreateSnapshot(ctx, &csi.CreateSnapshotRequest{
		Name: "s", SourceVolumeId: "a", Parameters: map[string]string{"expire": "1d"},
	})
	refused(t, err, codes.InvalidArgument, `"expire"`)
	f.checkOnly(0)
}

// TestOthersObjects: the controller neither adopts nor removes a directory, a key or a Secret that it has not created.
func TestOthersObjects(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	memcluster.MakeVolume(t, f.admin, f.records.dir, "dir", nil)
	_, err := f.admin.MakeKey(ctx, "reader", "key", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	f.api.SetKey("secret", "text")
	for _, id := range []string{"dir", "key", "secret"} {
		refused(t, f.createVolume(ctx, claim(id, 1, "")), codes.AlreadyExists, id)
		require.NoError(t, f.deleteVolume(ctx, id))
	}
	require.NoError(t, f.admin.RemoveVolume(ctx, f.records.dir, "dir"))
	require.NoError(t, keys.Revoke(ctx, f.admin, "key"))
	if entries, _ := f.files.ReadDir("."); f.api.Key("secret") != "text" || len(entries) != 0 {
		t.Errorf("the Secrets are %q, and the directory has %v", f.api.Names(), entries)
	}

	f.populated("a")
	require.NoError(t, f.files.Rename("a", "moved"))
	memcluster.MakeVolume(t, f.admin, f.records.dir, "a", nil)
	refused(t, f.deleteVolume(ctx, "a"), codes.FailedPrecondition, "not the volume that the driver has created")
	require.NoError(t, f.files.WriteFile("b.json", []byte(`{"format":2,"state":"deleting"}`), 0o644))
	refused(t, f.deleteVolume(ctx, "b"), codes.FailedPrecondition, "format 2")
}

// TestDeleteRefusesIntact: a volume that could not be removed completely loses nothing.
func TestDeleteRefusesIntact(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	f.populated("a")
	sub, err := f.admin.Walk(ctx, "/k8s/a/d")
	require.NoError(t, err)
	s, err := f.admin.MakeSnapshot(ctx, sub.ID, "manual", client.SnapshotOptions{})
	require.NoError(t, err)
	refused(t, f.deleteVolume(ctx, "a"), codes.FailedPrecondition, "snapshot manual")
	require.NoError(t, f.admin.RemoveSnapshot(ctx, s))
	require.NoError(t, f.admin.ScheduleSnapshots(ctx, sub.ID, client.SnapshotPeriod{Name: "daily", Keep: 1}))
	refused(t, f.deleteVolume(ctx, "a"), codes.FailedPrecondition, "snapshot")
	f.checkPopulated("a")
	require.NoError(t, f.expandTo(ctx, "a", 1<<30)) // it is still ready
}

// TestCopiesOutliveSource: a copy has the content of its moment, keeps its own quota, and needs no source afterwards.
func TestCopiesOutliveSource(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	f.populated("a")
	blocks := f.world.Blocks()
	require.NoError(t, f.snapshot(ctx, "a", "s"))
	require.NoError(t, f.createVolume(ctx, claim("clone", 2<<20, "a")))
	require.NoError(t, f.files.RemoveAll("a/d"))
	require.NoError(t, f.createVolume(ctx, claim("restored", 3<<20, "a/csi-s")))
	refused(t, f.snapshot(ctx, "clone", "s"), codes.AlreadyExists, "another volume")
	require.NoError(t, f.deleteSnapshot(ctx, "a/csi-s"))
	require.NoError(t, f.deleteVolume(ctx, "a"))
	require.NoError(t, f.createVolume(ctx, claim("clone", 2<<20, "a"))) // a repetition needs no source
	f.checkOnly(0, "clone", "restored")
	for id, bytes := range map[string]uint64{"clone": 2 << 20, "restored": 3 << 20} {
		f.checkPopulated(id)
		if _, root, err := f.records.loadReady(ctx, id); err != nil || root.Policies.Quota.MaxBytes != bytes {
			t.Errorf("%s: %+v, %v", id, root, err)
		}
	}
	if blocks == 0 || f.world.Blocks() != blocks {
		t.Errorf("%d blocks before the copies, and %d after", blocks, f.world.Blocks())
	}
}

// TestRevokedKeyStaysRevoked: the controller does not undo an administrator's decision.
func TestRevokedKeyStaysRevoked(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	require.NoError(t, f.createVolume(ctx, claim("a", 1, "")))
	key := f.api.Key("a")
	require.NoError(t, keys.Revoke(ctx, f.admin, "a"))
	var log strings.Builder
	f.Logger = slog.New(slog.NewTextHandler(&log, nil))
	require.NoError(t, f.RenewKeys(ctx))
	if f.api.Key("a") != key {
		t.Error("the Secret has a new key")
	}
	if !strings.Contains(log.String(), "empty the field key") {
		t.Errorf("the log lacks the remedy: %s", &log)
	}
}
