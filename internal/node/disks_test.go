package node

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// withDisks starts the disks and the gossip of a node, without any groups.
func withDisks(t *testing.T, cfg Config) *Node {
	t.Helper()
	n, err := openDataDir(t, cfg)
	require.NoError(t, err)
	n.replicas.host, n.router = &raftgroup.Host{}, newRouter(0, n.replicas.cdcState, nil)
	require.NoError(t, errors.Join(n.findDisks(), n.openDisks(), n.disks.rememberIDs()))
	t.Cleanup(n.blocks.Close)
	udp, err := n.cfg.Network.ListenPacket(n.Addr())
	require.NoError(t, err)
	n.udp = udp
	n.gossip, err = gossip.Open(gossip.Config{
		Node: n.id, Cluster: n.dir.Identity().ClusterID(), Advertise: n.Addr(), Keys: n.key.GossipKeys(), UDP: udp,
		Dial: n.cfg.Network.Dial, Self: n.nodeInfo,
	})
	require.NoError(t, err)
	n.disks.gossip, n.disks.facts = n.gossip, n.router.Facts
	t.Cleanup(n.gossip.Close)
	return n
}

// servedIDs returns the ids of the disks that a node serves, "" for the others.
func servedIDs(n *Node) (ids []string) {
	for _, d := range n.blocks.Disks() {
		if ids = append(ids, ""); d.Error == "" {
			ids[len(ids)-1] = eggs.DiskID(d.Id).String()
		}
	}
	return ids
}

// TestDisksAppearLater: known disks whose volumes are not mounted neither stop the start nor are created. They are
// served when they appear, also at each other's path.
func TestDisksAppearLater(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(dir+"/mnt", 0o755))
	cfg := Config{Data: dir + "/data", Disks: []Disk{{Path: dir + "/mnt/a"}, {Path: dir + "/mnt/b"}}}
	known := usedDataDir(t, cfg).dir.Identity().Disks
	require.NoError(t, os.Rename(dir+"/mnt", dir+"/away"))
	n := withDisks(t, cfg)
	require.NoError(t, n.disks.openLate(t.Context()))
	if got := servedIDs(n); !slices.Equal(got, []string{"", ""}) || !missingFile(dir+"/mnt") {
		t.Fatalf("served %q", got)
	}
	require.NoError(t, errors.Join(os.MkdirAll(dir+"/mnt/a", 0o755), os.Rename(dir+"/away/a", dir+"/mnt/b")))
	require.NoError(t, n.disks.openLate(t.Context()))
	if got := servedIDs(n); !slices.Equal(got, []string{"", known[0].ID}) || !missingFile(dir+"/mnt/a/identity") {
		t.Fatalf("served %q; the empty mount point must stay empty", got)
	}
	require.NoError(t, errors.Join(os.Remove(dir+"/mnt/a"), os.Rename(dir+"/away/b", dir+"/mnt/a")))
	require.NoError(t, n.disks.openLate(t.Context()))
	if got := servedIDs(n); !slices.Equal(got, []string{known[1].ID, known[0].ID}) {
		t.Fatalf("served %q", got)
	}
}

// TestAddedDiskIsRemembered: an added disk is served at once, and after a restart with settings that lack it. A refused
// one leaves no record.
func TestAddedDiskIsRemembered(t *testing.T) {
	dir := t.TempDir()
	cfg := Config{Data: dir + "/data", Disks: []Disk{{Path: dir + "/a"}}}
	usedDataDir(t, cfg)
	n := withDisks(t, cfg)
	formatDisk(t, dir+"/foreign", 42)
	require.NoError(t, os.CopyFS(dir+"/copy", os.DirFS(dir+"/a")))
	for path, want := range map[string]eggs.Kind{
		"/a": eggs.Exist, "/foreign": eggs.WrongCluster, "/copy": eggs.Conflict, "/typo/b": eggs.Invalid,
		"/data": eggs.Conflict,
	} {
		if _, err := n.disks.attach(t.Context(), datadir.Disk{Path: dir + path, Added: true}); eggs.KindOf(err) != want {
			t.Errorf("%s: %v, want %v", path, err, want)
		}
	}
	added, err := n.disks.attach(t.Context(), datadir.Disk{Path: dir + "/b", Added: true})
	require.NoError(t, err)
	before := servedIDs(n)
	if len(before) != 2 || before[1] != added.String() {
		t.Fatalf("served %q after adding %s", before, added)
	}
	n.blocks.Close()
	if after := servedIDs(withDisks(t, cfg)); !slices.Equal(after, before) {
		t.Errorf("served %q after a restart, want %q", after, before)
	}
}

// TestLaterCopyOfDiskIsWithdrawn: of two nodes that serve one disk, the one that opened it later stops.
func TestLaterCopyOfDiskIsWithdrawn(t *testing.T) {
	n := withDisks(t, Config{Data: t.TempDir(), BlockServices: 2})
	mine := n.blocks.Disks()
	n.disks.yield(&wire.NodeStatus{Id: 1, Address: "other:1", Disks: []*wire.DiskStatus{
		{Id: mine[0].Id, Opened: mine[0].Opened + 1}, {Id: mine[1].Id, Opened: mine[1].Opened - 1},
	}}, map[uint64]bool{})
	require.NoError(t, n.disks.openLate(t.Context()))
	now := n.blocks.Disks()
	if now[0].Error != "" || now[1].Id != 0 || !strings.Contains(now[1].Error, "other:1") {
		t.Errorf("disks: %v", now)
	}
}

// TestReadOnlyDiskIsAnnounced: a disk that takes no writes was left out of gossip, so that nobody could read it.
func TestReadOnlyDiskIsAnnounced(t *testing.T) {
	dir := t.TempDir()
	cfg := Config{Data: dir + "/data", Disks: []Disk{{Path: dir + "/a"}}}
	usedDataDir(t, cfg)
	require.NoError(t, os.WriteFile(dir+"/a/erased", []byte("a damaged journal"), 0o644))
	n := withDisks(t, cfg)
	st := &wire.NodeStatus{Disks: n.blocks.Disks()}
	want := gossip.DiskInfo{ID: eggs.DiskID(st.Disks[0].Id), ReadOnly: true}
	if got := n.nodeInfo().Disks; len(got) != 1 || got[0] != want {
		t.Errorf("announced %+v, want %+v", got, want)
	}
	if got := readOnlyProblems("n", st); len(got) != 1 || !strings.Contains(got[0].What, "is read-only: ") {
		t.Errorf("problems: %v", got)
	}
	st.Facts = &wire.Facts{Disks: []*wire.DiskFact{{Id: st.Disks[0].Id, Retired: true}}}
	if got := readOnlyProblems("n", st); got != nil {
		t.Errorf("problems of a retired disk: %v", got)
	}
}

// TestSpaceIsCountedOnce: each node on a file system reported all of its space, and so did a retired disk. The
// last report of a dead node counts, so that keeps its share.
func TestSpaceIsCountedOnce(t *testing.T) {
	dir := t.TempDir()
	cfg := Config{Data: dir + "/data", Disks: []Disk{{Path: dir + "/a"}, {Path: dir + "/b"}}}
	usedDataDir(t, cfg)
	n := withDisks(t, cfg)
	var mine gossip.NodeInfo
	wait.Until(t, "the disks are measured", func() bool {
		mine = n.nodeInfo()
		return mine.Disks[0].Capacity > 0 && mine.Disks[1].Capacity > 0
	})
	volume := mine.Disks[0].Volume
	view := &gossip.View{Nodes: []gossip.NodeView{
		{NodeInfo: mine, State: gossip.Alive},
		{ID: 2, Disks: []gossip.DiskInfo{{Volume: 1}, {}}, State: gossip.Alive},
		{ID: 3, Disks: []gossip.DiskInfo{{ID: 31, Volume: volume}}, State: gossip.Alive},
		{ID: 4, Disks: []gossip.DiskInfo{{ID: 41, Volume: volume}, {ID: 42, Volume: volume}}, State: gossip.Dead},
	}}
	shareSpace(n.blocks, n.id, view, &wire.Facts{Disks: []*wire.DiskFact{
		{Id: uint64(mine.Disks[1].ID), Retired: true}, {Id: 42, Retired: true},
	}})
	got := n.nodeInfo().Disks
	if shares := 2 * float64(mine.Disks[0].Capacity) / float64(got[0].Capacity); math.Round(shares) != 3 {
		t.Errorf("the file system is divided by %.1f, want 3", shares)
	}
	if retired := got[1]; retired.Capacity != 0 || retired.Free != 0 || retired.Volume != 0 {
		t.Errorf("a retired disk is announced as %+v", retired)
	}
}

// TestStatusSharesSpaceAtOnce: until its next look at the disks, a node's status had all of a drive that it shared with
// a node that had just joined.
func TestStatusSharesSpaceAtOnce(t *testing.T) {
	needs.Time(t)
	n := startNode(t, Config{BlockServices: 1})
	whole := n.NodeStatus().Disks[0].Capacity
	other, err := Start(Config{
		Data: t.TempDir(), Listen: "127.0.0.1:0", HTTP: "off", Reserve: 1 << 20, BlockServices: 1,
		Join: []string{n.Addr()}, KeyFile: n.dir.Identity().KeyFile,
	})
	require.NoError(t, err)
	t.Cleanup(other.Close)
	wait.Until(t, "gossip has the other's disk", func() bool {
		seen, ok := n.gossip.View().Node(other.id)
		return ok && len(seen.Disks) == 1 && seen.Disks[0].Volume != 0
	})
	if share := n.NodeStatus().Disks[0].Capacity; math.Round(float64(whole)/float64(share)) != 2 {
		t.Errorf("the node reports %d of %d bytes, want half", share, whole)
	}
}

func missingFile(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
