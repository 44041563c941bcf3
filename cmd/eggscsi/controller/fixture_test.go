package controller

import (
	"context"
	"io/fs"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggscsi/secrets"
	"eggsfs/cmd/eggscsi/secrets/secretstest"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// fixture is a cluster, an API server and a controller without background work.
type fixture struct {
	*Controller
	t     *testing.T
	world *memcluster.World
	admin *client.Client
	files *eggsfs.FS // of the driver's directory
	api   *secretstest.Server

	network *memnet.Network // in a bubble
}

func newFixture(t *testing.T) *fixture { return fixtureOn(t, nil) }

// inBubble runs a test on a fake clock. Timeouts, and the coordinator's rest after each snapshot, then take no time.
func inBubble(t *testing.T, test func(*testing.T, *fixture)) {
	bubble.Run(t, func(t *testing.T) {
		network := memnet.New(seed.Get(t))
		f := fixtureOn(t, network.Host(clusterHost))
		f.network = network
		test(t, f)
	})
}

const clusterHost = "127.0.0.1"

// fixtureOn makes a cluster of one node, since each new client pays a TLS handshake for each node.
func fixtureOn(t *testing.T, network wire.Network) *fixture {
	world := memcluster.New(t, memcluster.Config{Nodes: 1, Disks: 6, Network: network})
	f := &fixture{t: t, world: world, api: secretstest.InMemory(t)}
	f.admin = f.world.Client()
	f.restart()
	t.Cleanup(func() { f.Close() })
	sub, err := eggsfs.New(f.admin).Sub("k8s")
	require.NoError(t, err)
	f.files = sub.(*eggsfs.FS)
	return f
}

// restart replaces the controller by one that remembers nothing.
func (f *fixture) restart() {
	if f.Controller != nil {
		f.Close()
		f.client.Close()
	}
	f.Controller = f.newController(f.api)
	require.NoError(f.t, f.open(f.t.Context(), f.world.Client()))
}

func (f *fixture) newController(toAPI http.RoundTripper) *Controller {
	store := secrets.New(toAPI, f.api.URL, secretstest.Namespace, filepath.Join(f.api.AccountDir, "token"))
	return New(Config{Dir: "/k8s", Secrets: store, Logger: slog.New(slog.DiscardHandler)})
}

func capability(flags ...string) *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{MountFlags: flags}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER},
	}
}

// claim returns a request. A source with a slash is a snapshot.
func claim(name string, bytes int64, source string) *csi.CreateVolumeRequest {
	req := &csi.CreateVolumeRequest{
		Name: name, CapacityRange: &csi.CapacityRange{RequiredBytes: bytes},
		VolumeCapabilities: []*csi.VolumeCapability{capability()},
	}
	if strings.Contains(source, "/") {
		req.VolumeContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
			Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: source},
		}}
	} else if source != "" {
		req.VolumeContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Volume{
			Volume: &csi.VolumeContentSource_VolumeSource{VolumeId: source},
		}}
	}
	return req
}

func (f *fixture) createVolume(ctx context.Context, req *csi.CreateVolumeRequest) error {
	_, err := f.CreateVolume(ctx, req)
	return err
}

func (f *fixture) deleteVolume(ctx context.Context, id string) error {
	_, err := f.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: id})
	return err
}

func (f *fixture) snapshot(ctx context.Context, volume, name string) error {
	_, err := f.CreateSnapshot(ctx, &csi.CreateSnapshotRequest{SourceVolumeId: volume, Name: name})
	return err
}

func (f *fixture) expandTo(ctx context.Context, id string, bytes int64) error {
	_, err := f.ControllerExpandVolume(ctx, &csi.ControllerExpandVolumeRequest{
		VolumeId: id, CapacityRange: &csi.CapacityRange{RequiredBytes: bytes},
	})
	return err
}

// content is of a file that has blocks.
var content = strings.Repeat("0123456789", 10_000)

// populated creates a volume with a directory, a file with two names, and a symlink.
func (f *fixture) populated(id string) {
	f.t.Helper()
	require.NoError(f.t, f.createVolume(f.t.Context(), claim(id, 1<<20, "")))
	require.NoError(f.t, f.files.Mkdir(id+"/d", 0o750))
	require.NoError(f.t, f.files.WriteFile(id+"/d/a", []byte(content), 0o640))
	require.NoError(f.t, f.files.Link(id+"/d/a", id+"/b"))
	require.NoError(f.t, f.files.Symlink("d/a", id+"/s"))
}

// pod returns a client that is confined like the key in a volume's Secret.
func (f *fixture) pod(id string, o client.Options) *client.Client {
	f.t.Helper()
	key, err := auth.ParseKey([]byte(f.api.Key(id)))
	require.NoError(f.t, err)
	return f.world.ConfinedClient(key.Holder().Volume, o)
}

// checkPopulated reads the content of populated with the key in a volume's Secret.
func (f *fixture) checkPopulated(id string) {
	f.t.Helper()
	pod := f.pod(id, client.Options{})
	defer pod.Close()
	var names []string
	require.NoError(f.t, fs.WalkDir(eggsfs.New(pod), ".", func(name string, e fs.DirEntry, err error) error {
		if names = append(names, name); err == nil && !e.IsDir() {
			if got, err := eggsfs.New(pod).ReadFile(name); err != nil || string(got) != content {
				f.t.Errorf("%s/%s has %d bytes, or others: %v", id, name, len(got), err)
			}
		}
		return err
	}))
	if a, err := pod.Walk(f.t.Context(), "/b"); strings.Join(names, " ") != ". b d d/a s" || a.Links != 2 {
		f.t.Errorf("%s has %q, and b has %d links: %v", id, names, a.Links, err)
	}
}

// checkOnly checks that exactly these volumes exist, each with its record, its one valid key and its Secret, and that
// there are so many snapshots.
func (f *fixture) checkOnly(snapshots int, ids ...string) {
	f.t.Helper()
	ctx := f.t.Context()
	volumes, err := f.admin.Volumes(ctx)
	require.NoError(f.t, err)
	keys, err := keys.List(ctx, f.admin)
	require.NoError(f.t, err)
	keys = slices.DeleteFunc(keys, func(k client.KeyInfo) bool { return k.Revoked != 0 })
	entries, err := f.files.ReadDir(".")
	require.NoError(f.t, err)
	all, err := f.admin.NamedSnapshots(ctx)
	require.NoError(f.t, err)
	if n := len(ids); len(volumes) != n || len(keys) != n || len(entries) != 2*n || len(all) != snapshots ||
		!slices.Equal(f.api.Names(), ids) {
		f.t.Fatalf("want %q and %d snapshots; have volumes %v, keys %v, entries %v, Secrets %q, snapshots %v",
			ids, snapshots, volumes, keys, entries, f.api.Names(), all)
	}
	for _, id := range ids {
		_, root, err := f.records.loadReady(ctx, id)
		require.NoError(f.t, err)
		if k := keyIn(secrets.Secret{Key: []byte(f.api.Key(id))}, keys); k == nil || k.Volume != root.ID {
			f.t.Fatalf("the Secret %s has the key %v", id, k)
		}
	}
}

// checkNothingLeft lets all retention pass, and checks that the collector alone frees every inode and block.
func (f *fixture) checkNothingLeft() {
	f.t.Helper()
	f.checkOnly(0)
	require.NoError(f.t, f.admin.Rmdir(f.t.Context(), eggs.Root, "k8s"))
	for range 6 { // each level of removed directories may take a round
		f.world.Advance(400 * 24 * time.Hour)
		_, err := gc.NewCollector(gc.Config{Client: f.admin}).CollectAll(f.t.Context())
		require.NoError(f.t, err)
		if n := memcluster.Count(f.t, f.admin); n.Directories == 1 && n.Files+n.Transient+n.SnapshotEdges+n.Anchors == 0 {
			break
		}
	}
	f.world.NothingLeft(f.admin)
}

func refused(t *testing.T, err error, code codes.Code, text string) {
	t.Helper()
	if status.Code(err) != code || !strings.Contains(status.Convert(err).Message(), text) {
		t.Fatalf("got %v, want %s with %q", err, code, text)
	}
}
