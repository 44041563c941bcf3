package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// tenant has the key of one volume. It sends raw requests, and checks no quota.
type tenant struct {
	*testing.T
	n    *Node
	key  *auth.Key
	conn *wire.Conn
	root eggs.InodeID
	dir  eggs.InodeID // below root, since a shard enforces the quota of a directory on its own entries by itself

	session, cdcSession, sequence uint64
}

// dialWith connects with a key and a hello.
func dialWith(t *testing.T, n *Node, k *auth.Key, hello *wire.Hello) *wire.Conn {
	t.Helper()
	conn, err := wire.Dial(t.Context(), wire.DialConfig{
		Addr: n.Addr(), Hello: hello,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conf, err := k.ClientTLS(auth.Identity{}, wire.ALPNRPC)
			if err != nil {
				return nil, err
			}
			return wire.DialTLS(ctx, wire.Machine, addr, conf)
		},
	})
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// newTenant makes the volume /name with limits, and a key of that name.
func newTenant(t *testing.T, n *Node, name string, limits *wire.Policies) *tenant {
	t.Helper()
	root, err := n.client.MakeVolume(t.Context(), eggs.Root, name, client.CreateOptions{Mode: 0o755}, limits)
	require.NoError(t, err)
	dir, err := n.client.Mkdir(t.Context(), root.ID, "d", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "key")
	_, err = keys.MakeForVolume(t.Context(), n.client, root.ID, "client", name, file)
	require.NoError(t, err)
	x := &tenant{T: t, n: n, root: root.ID, dir: dir.ID}
	x.key, err = auth.LoadKey(file)
	require.NoError(t, err)
	x.conn = dialWith(t, n, x.key, wire.NewHello(0, 0, "test"))

	open := &wire.OpenSession{Client: uint64(root.ID)}
	reply, err := x.send(&wire.ShardRequest{
		Shard: uint32(x.dir.Shard()), Verbs: []*wire.Verb{{Verb: &wire.Verb_OpenSession{OpenSession: open}}},
	})
	require.NoError(t, err)
	opened, err := x.transact(&wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: open}})
	require.NoError(t, err)
	x.session, x.cdcSession = reply.Results[0].GetSessionOpened().GetSession(), opened.Session
	return x
}

// refusable is a reply that may have an error.
type refusable interface {
	wire.Message
	GetError() *wire.Error
}

func call[R refusable](x *tenant, m wire.Method, req wire.Message, reply R) (R, error) {
	if err := x.conn.Call(x.Context(), m, req, reply); err != nil {
		return reply, err
	}
	return reply, reply.GetError().AsError()
}

func (x *tenant) send(r *wire.ShardRequest) (*wire.ShardReply, error) {
	return call(x, wire.MethodShard, r, &wire.ShardReply{})
}

func (x *tenant) transact(r *wire.CdcRequest) (*wire.CdcReply, error) {
	return call(x, wire.MethodCdc, r, &wire.CdcReply{})
}

// exists reports whether Stat shows an inode.
func (x *tenant) exists(id eggs.InodeID) bool {
	x.Helper()
	answer, err := call(x, wire.MethodShardQuery, &wire.ShardQuery{
		Shard: uint32(id.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(id)}}},
	}, &wire.ShardAnswer{})
	require.NoError(x, err)
	return answer.GetStat().Attrs[0].Id != 0
}

// request returns the session's next request. It acknowledges no earlier one, so all can be repeated.
func (x *tenant) request(verbs ...*wire.Verb) *wire.ShardRequest {
	x.sequence++
	return &wire.ShardRequest{
		Shard: uint32(x.dir.Shard()), Session: x.session, Sequence: x.sequence, Lowest: 1, Verbs: verbs,
	}
}

// create returns a request for a file of 100 bytes. Without a name the file stays unfinished.
func (x *tenant) create(name string) *wire.ShardRequest {
	data := make([]byte, 100)
	r := x.request(&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Mode: 0o644}}},
		&wire.Verb{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{Data: data, Crc: erasure.CRC(data)}}})
	if name != "" {
		link := &wire.LinkFile{Dir: uint64(x.dir), Name: name}
		r.Verbs = append(r.Verbs, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: link}})
	}
	return r
}

// transaction makes r the next request of the session with the coordinator.
func (x *tenant) transaction(r *wire.CdcRequest) *wire.CdcRequest {
	x.sequence++
	r.Session, r.Sequence, r.Lowest = x.cdcSession, x.sequence, 1
	return r
}

func (x *tenant) mkdir(name string) *wire.CdcRequest {
	mkdir := &wire.Mkdir{Dir: uint64(x.dir), Name: name}
	return x.transaction(&wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{Mkdir: mkdir}})
}

// must sends verbs that have to succeed.
func (x *tenant) must(verbs ...*wire.Verb) {
	x.Helper()
	_, err := x.send(x.request(verbs...))
	require.NoError(x, err)
}

// account runs the next round of the accounting now. A shard that is slow to answer is read in a later round.
func (x *tenant) account() {
	if a := x.n.tasks.volumes.Load(); a != nil {
		_ = a.Round(x.Context())
	}
}

// TestVolumes has its parts on one node, whose start costs more than they do.
func TestVolumes(t *testing.T) {
	needs.Time(t)
	t.Parallel() // it mostly waits for caches to expire
	n := startNode(t, Config{BlockServices: 3, BlockTLS: "on"})
	t.Run("limits", func(t *testing.T) {
		for name, c := range map[string]limitCase{
			"bytes":  {limits: &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 1000}}, says: wire.OverBytes},
			"files":  {limits: &wire.Policies{Quota: &wire.QuotaPolicy{MaxFiles: 10}}, says: wire.OverFiles},
			"stored": {limits: &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: 12_000}}, says: wire.OverStored},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				c.check(newTenant(t, n, name, c.limits), newTenant(t, n, "beside-"+name, c.limits))
			})
		}
	})
	t.Run("monitoring", func(t *testing.T) { checkVolumeMonitoring(t, n) })
	t.Run("leases", func(t *testing.T) { checkLimitsKeepLease(newTenant(t, n, "leases", nil)) })
	t.Run("confinement", func(t *testing.T) {
		x, other := newTenant(t, n, "curious", nil), newTenant(t, n, "secret", nil)
		checkRoutesAndFacts(x, other)
		checkRecallStreams(x, other)
		askForbiddenBlocks(t, n, x.key)
		checkListKeys(x, other)
		checkRotation(x, other)
	})
}

// limitCase is one of the three limits, which about ten files reach.
type limitCase struct {
	limits *wire.Policies
	says   string
}

// check: the node stops a tenant that ignores the limit, and no other. The tenant can still read, move and remove, gets
// the answers to its earlier requests again, and can write when it is below the limit again.
func (c limitCase) check(x, other *tenant) {
	stored := c.says == wire.OverStored
	firstFile, firstDir := x.create("first"), x.mkdir("dir")
	file, err := x.send(firstFile)
	require.NoError(x, err)
	dir, err := x.transact(firstDir)
	require.NoError(x, err)

	var names []string
	write := func() error {
		x.account()
		name := fmt.Sprint("f", x.sequence)
		if stored {
			name = "" // unfinished files count, too
		}
		_, err := x.send(x.create(name))
		if err == nil {
			names = append(names, name)
		}
		return err
	}
	wait.Until(x, "the node refuses a file", func() bool { err = write(); return err != nil })
	if !errors.Is(err, eggs.Quota) || !strings.Contains(err.Error(), c.says) || len(names) < 8 {
		x.Fatalf("after %d files: %v", len(names), err)
	}
	if _, err := x.transact(x.mkdir("more")); errors.Is(err, eggs.Quota) == (c.says == wire.OverBytes) {
		x.Errorf("mkdir, which adds no bytes: %v", err)
	}
	other.must(other.create("file").Verbs...)

	if again, err := x.send(firstFile); err != nil || !proto.Equal(again, file) {
		x.Errorf("the retry of a create returned %v (%v), want %v", again, err, file)
	}
	if again, err := x.transact(firstDir); err != nil || !proto.Equal(again, dir) {
		x.Errorf("the retry of a mkdir returned %v (%v), want %v", again, err, dir)
	}
	if !x.exists(x.dir) {
		x.Error("a full volume cannot be read")
	}
	x.must(&wire.Verb{Verb: &wire.Verb_Rename{Rename: &wire.Rename{Dir: uint64(x.dir), From: "first", To: "moved"}}})
	for _, r := range []*wire.CdcRequest{
		{Op: &wire.CdcRequest_RenameFile{RenameFile: &wire.RenameFile{
			FromDir: uint64(x.dir), From: "moved", ToDir: dir.Id, To: "there",
		}}},
		{Op: &wire.CdcRequest_RenameFile{RenameFile: &wire.RenameFile{
			FromDir: dir.Id, From: "there", ToDir: uint64(x.dir), To: "moved",
		}}},
		{Op: &wire.CdcRequest_Rmdir{Rmdir: &wire.Rmdir{Dir: uint64(x.dir), Name: "dir", Target: dir.Id}}},
	} {
		_, err := x.transact(x.transaction(r))
		require.NoError(x, err)
	}
	unlink := func(name string) {
		x.must(&wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(x.dir), Name: name}}})
	}
	unlink("moved")

	if stored { // which counts deleted files
		raised := &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: 1 << 30}}
		require.NoError(x, x.n.client.SetPolicy(x.Context(), x.root, raised, 0))
	} else {
		for _, name := range names {
			unlink(name)
		}
	}
	wait.NoError(x, "the tenant can write again", write)
}

// checkVolumeMonitoring: the status and the metrics have a volume's path, usage and limits.
func checkVolumeMonitoring(t *testing.T, n *Node) {
	x := newTenant(t, n, "shown", &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 100}})
	before := n.shardIndexes(t.Context())
	x.must(x.create("file").Verbs...)
	after := n.shardIndexes(t.Context())
	if len(after) != eggs.Shards || after[x.dir.Shard()] <= before[x.dir.Shard()] {
		t.Errorf("a change in shard %d left the indexes %v, after %v", x.dir.Shard(), after, before)
	}
	want := &wire.VolumeStatus{
		Id: uint64(x.root), Owner: uint64(eggs.Root), Path: []byte("/shown"), Bytes: 100, Files: 2,
		Stored: 3<<10 + 100, MaxBytes: 100,
	}
	wait.NoError(t, "the status has the volume", func() error {
		x.account()
		list := n.NodeStatus().Volumes
		for _, v := range list.GetVolumes()[:list.GetNearLimit()] {
			if proto.Equal(v, want) {
				return nil
			}
		}
		return fmt.Errorf("it has %v", list)
	})
	var samples metrics.Samples
	n.Measure(&samples)
	got := map[string]float64{}
	for _, s := range samples {
		if len(s.Labels) == 2 && s.Labels[0] == x.root.String() && s.Labels[1] == "/shown" {
			got[strings.TrimPrefix(s.Name, "eggsfs_volume_")] = s.Value
		}
	}
	if fmt.Sprint(got) != "map[bytes:100 files:2 limit_bytes:100 stored_bytes:3172]" {
		t.Errorf("the metrics are %v", got)
	}
}

// watchRecalls returns the recalls of a holder that arrive on a connection.
func watchRecalls(t *testing.T, conn *wire.Conn, holder uint64) <-chan *wire.Recall {
	recalls := make(chan *wire.Recall, 100)
	go func() {
		defer close(recalls)
		_ = conn.Stream(t.Context(), wire.MethodWatchRecalls, &wire.WatchRecalls{Holder: holder}, func(b []byte) error {
			r := &wire.Recall{}
			err := r.UnmarshalVT(b)
			recalls <- r
			return err
		})
	}()
	if <-recalls == nil { // the first one confirms the subscription
		t.Fatal("the stream of recalls has ended")
	}
	return recalls
}

// checkLimitsKeepLease: reading a volume's usage must not recall the write-behind lease on its root, as Stat would.
func checkLimitsKeepLease(x *tenant) {
	const holder = 41
	recalls := watchRecalls(x.T, x.conn, holder)
	wait.Until(x, "the tenant has an exclusive lease", func() bool {
		browse := &wire.Browse{Dir: uint64(x.root), Holder: holder, Exclusive: true}
		answer, err := call(x, wire.MethodShardQuery, &wire.ShardQuery{
			Shard: uint32(x.root.Shard()), Query: &wire.ShardQuery_Browse{Browse: browse},
		}, &wire.ShardAnswer{})
		require.NoError(x, err)
		return answer.GetBrowse().GetLease().GetExclusive()
	})
	if v, err := x.n.statVolume(x.Context(), x.root); err != nil || v.GetFiles() != 1 {
		x.Errorf("the volume is %v: %v", v, err)
	}
	x.account()
	end := &wire.Recall{Number: 1 << 40}
	x.n.replicas.holders.Recall(holder, end)
	if r := <-recalls; !proto.Equal(r, end) {
		x.Errorf("the lease was recalled: %v", r)
	}
}
