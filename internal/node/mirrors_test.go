package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestMirrorSummaryIsBounded: the summary counts everything, and lists first what needs attention. It has no token,
// source, failed path or key, since the status page shows it to anybody.
func TestMirrorSummaryIsBounded(t *testing.T) {
	const hour = int64(time.Hour)
	s := &wire.MirrorSummary{Time: 1000 * hour}
	var mirrors []*wire.Mirror
	var snapshots []*wire.NamedSnapshot
	for i := range int64(100) {
		mirrors = append(mirrors, &wire.Mirror{
			Volume: uint64(i + 1), State: wire.Mirror_FOLLOWING, Since: s.Time - i*hour, MaxLagNs: 97 * hour,
			Token: 424242, SourceAddresses: []string{"secret"}, SourcePath: "secret",
		})
		snapshots = append(snapshots, &wire.NamedSnapshot{
			Name: "mirror-a-b", Time: s.Time - (7*24+i)*hour, Key: 424242, KeyName: "secret",
		})
	}
	mirrors[99].MaxLagNs, mirrors[1].MaxLagNs = 0, 1
	mirrors[2].Failed, mirrors[3].Error = []string{"secret"}, "x"+strings.Repeat("é", 9000)
	mirrors[4].State, mirrors[5].State = wire.Mirror_STARTING, wire.Mirror_PROMOTING
	snapshots[99].Name, snapshots[98].Volume, snapshots[97].Hold = "mirrored", 1, wire.NamedSnapshot_BY_KEY
	summarizeMirrors(s, mirrors)
	summarizeAbandoned(s, mirrors, snapshots)
	var order []uint64
	for _, m := range abridgeMirrors(s).Mirrors {
		order = append(order, m.Volume-1)
		if len(m.Error) > mirrorErrorBytes+len("…") || !utf8.ValidString(m.Error) {
			t.Errorf("the error is %q", m.Error)
		}
	}
	if s.Count != 100 || s.Lagging != 2 || len(order) != mirrorsInStatus ||
		!slices.Equal(order[:8], []uint64{98, 1, 5, 4, 3, 2, 99, 97}) ||
		s.Abandoned != 96 || len(s.OldestAbandoned) != abandonedInStatus || s.OldestAbandoned[0].Time != snapshots[96].Time ||
		strings.Contains(s.String(), "secret") || strings.Contains(s.String(), "424242") {
		t.Errorf("the summary is %v", s)
	}
}

// follow creates a volume with a mirror that nobody runs.
func (x *snapshotNode) follow(name string) (eggs.InodeID, *mirrors.Writer) {
	v, err := x.n.client.MakeVolume(x.Context(), eggs.Root, name, client.CreateOptions{Mode: 0o777}, nil)
	require.NoError(x, err)
	w, err := mirrors.Follow(x.Context(), x.n.client, &wire.Mirror{Volume: uint64(v.ID), MaxLagNs: int64(time.Hour)})
	require.NoError(x, err)
	return v.ID, w
}

// checkMirror is a part of TestSnapshotsOnNode. The lag grows without a process that runs the mirror, and a round ends
// the problem. The base counts as abandoned once the volume is promoted, unless it is held.
func (x *snapshotNode) checkMirror() {
	ctx, c := x.Context(), x.n.client
	if s := x.n.NodeStatus().Mirrors; s != nil {
		x.Errorf("a cluster without mirrors has the summary %v", s)
	}
	volume, w := x.follow("replica")
	x.checkMirrorKeys(volume, w.Record())
	expect := func(when string, lagHours, failed, abandoned float64, problem string) {
		x.Helper()
		got := ""
		for _, p := range x.n.NodeStatus().Problems {
			if strings.Contains(p.What, "mirror") {
				got, _, _ = strings.Cut(p.What, ",")
			}
		}
		if lag := x.metric(metrics.MirrorLag)/3600 - lagHours; lag < 0 || lag > 0.5 || got != problem ||
			x.metric(metrics.MirrorFailedFiles) != failed || x.metric(metrics.MirrorAbandoned) != abandoned {
			x.Errorf("%s, the problem is %q, and the summary is %v", when, got, x.n.mirrorSummary())
		}
	}
	const lagging = "the lag of 1 mirror is above the limit"
	expect("at first", 0, 0, 0, "")
	wait.Until(x, "the limit has the volume's id and path", func() bool {
		var samples metrics.Samples
		x.n.Measure(&samples)
		return slices.ContainsFunc(samples, func(s metrics.Sample) bool {
			return s.Name == metrics.MirrorLagLimit.Name && s.Value == 3600 &&
				slices.Equal(s.Labels, []string{volume.String(), "/replica"})
		})
	})
	base, err := c.MakeSnapshot(w.Context(ctx), volume, "mirror-a-b", client.SnapshotOptions{})
	require.NoError(x, err)
	x.skip(200 * time.Hour)
	expect("without a round", 200, 0, 0, lagging)
	now := int64(x.n.clock.Now())
	require.NoError(x, w.Update(ctx, func(m *wire.Mirror) { m.Finished, m.Failed = now, []string{"a", "b"} }))
	expect("after a partial round", 200, 2, 0, lagging)
	require.NoError(x, w.Update(ctx, func(m *wire.Mirror) { m.Synced, m.Failed = now, nil }))
	expect("after a complete round", 0, 0, 0, "")
	require.NoError(x, w.Promote(ctx))
	expect("after the promotion", 0, 0, 1, "")
	require.NoError(x, c.HoldSnapshot(ctx, base, true))
	expect("with a hold", 0, 0, 0, "")
}

// checkMirrorKeys: only the cluster key can read or change a mirror, or use its token. Other keys see the lag.
func (x *snapshotNode) checkMirrorKeys(volume eggs.InodeID, m *wire.Mirror) {
	ctx, shard := x.Context(), uint32(volume.Shard())
	for _, role := range []auth.Role{auth.Client, auth.Reader} {
		_, file := keyFor(x.T, x.n, role, fmt.Sprint("mirror-", role))
		c, err := client.Open(ctx, client.Config{
			Addrs: []string{x.n.Addr()}, KeyFile: file, Network: x.network.Host("127.0.0.9"),
		})
		require.NoError(x, err)
		denied := func(method wire.Method, field string, request, reply wire.Message) {
			_, err := c.CallNode(ctx, x.n.id, method, request, func() wire.Message { return reply })
			if !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), field) {
				x.Errorf("%s with the role %v: %v", field, role, err)
			}
		}
		denied(wire.MethodCdcQuery, "ListMirrors", &wire.CdcQuery{
			Query: &wire.CdcQuery_ListMirrors{ListMirrors: &wire.ListMirrors{}},
		}, &wire.CdcAnswer{})
		denied(wire.MethodCdc, "PutMirror", &wire.CdcRequest{
			Op: &wire.CdcRequest_PutMirror{PutMirror: &wire.PutMirror{Change: wire.PutMirror_REMOVE, Mirror: m}},
		}, &wire.CdcReply{})
		denied(wire.MethodShard, "GuardVolume", &wire.ShardRequest{Shard: shard, Verbs: []*wire.Verb{{
			Verb: &wire.Verb_GuardVolume{GuardVolume: &wire.GuardVolume{Volume: m.Volume, Stage: wire.GuardVolume_OPEN}},
		}}}, &wire.ShardReply{})
		denied(wire.MethodCdc, "mirror_token", &wire.CdcRequest{MirrorToken: m.Token}, &wire.CdcReply{})
		denied(wire.MethodShard, "mirror_token", &wire.ShardRequest{Shard: shard, MirrorToken: m.Token}, &wire.ShardReply{})
		st, err := c.NodeStatus(ctx, x.n.id)
		require.NoError(x, errors.Join(err, c.Close()))
		if st.Mirrors.GetCount() != 1 || strings.Contains(st.String(), fmt.Sprint(m.Token)) {
			x.Errorf("with the role %v, the summary is %v, or the status has the token", role, st.Mirrors)
		}
	}
}
