package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// snapshotRequests are those about named snapshots that a confined key may send. They are not in confinedRequests,
// since creating a snapshot recalls the exclusive leases of all volumes. $id is a directory that has the snapshot kept.
var snapshotRequests = map[wire.Method][]string{
	wire.MethodShardQuery: {
		"lookup{dir:$id name:'present' epoch:$epoch}", "stat{ids:$id epoch:$epoch}", "stat{ids:$id presences:true}",
		"read_dir{dir:$id attrs:true epoch:$epoch}", "list_snapshots{dir:$id presences:true}",
		"list_changes{from:$before to:$epoch volume:$volume}", "list_dirs{volumes:$volume}",
	},
	wire.MethodCdcQuery: {"list_named_snapshots{roots:$id}", "list_named_snapshots{roots:$id name:'kept'}"},
	wire.MethodCdc: {
		"make_snapshot{root:$id name:'new'}", "hold_snapshot{root:$id name:'kept' release:true}",
		"remove_snapshot{root:$id name:'kept'}",
	},
}

// TestForeignSnapshots: for a confined key, the snapshots and schedules of other directories are like those of an unused
// id, and the same request works in its own volume.
func TestForeignSnapshots(t *testing.T) {
	needs.Time(t)
	x := newConfinedTest(t)
	epoch, mine := uint64(0), x.tenant.other
	callers, volumes := []*rawCaller{x.foreign[0].c, x.foreign[1].c, x.tenant}, map[uint64]uint64{}
	before := x.tenant.transact(fmt.Sprintf("make_snapshot{root:%d name:'before'}", mine)).Snapshot.Epoch
	for _, c := range callers {
		c.newFixture().verbs("symlink{dir:$other name:'change' target:'x'}")
		volumes[c.other] = c.root
		epoch = c.transact(fmt.Sprintf("make_snapshot{root:%d name:'kept'}", c.other)).Snapshot.Epoch
	}
	require.NoError(t, x.n.client.ScheduleSnapshots(t.Context(), eggs.InodeID(x.foreign[0].c.other),
		client.SnapshotPeriod{Name: "weekly", Keep: 1}))
	try := func(m wire.Method, text string, id uint64) string {
		f := x.tenant.newFixture().set("id", id).set("volume", cmp.Or(volumes[id], id))
		text = f.set("before", before).set("epoch", epoch).expand(text)
		reply := x.tenant.send(m, x.tenant.parse(m, text))
		clearFields(reply, "version closed inode")
		return prototext.MarshalOptions{}.Format(reply)
	}
	for i, c := range callers { // without a volume, in a shard that has a foreign change
		query := x.tenant.parse(wire.MethodShardQuery, fmt.Sprintf("list_changes{from:%d to:%d}", before, epoch))
		query.(*wire.ShardQuery).Shard = uint32(c.shard)
		dirs := x.tenant.send(wire.MethodShardQuery, query).(*wire.ShardAnswer).GetListChanges().GetDirs()
		if slices.Contains(dirs, c.other) != (c == x.tenant) {
			t.Errorf("in the shard of caller %d the key sees the changed directories %x", i, dirs)
		}
		query.(*wire.ShardQuery).Query = &wire.ShardQuery_ListDirs{ListDirs: &wire.ListDirs{}}
		dirs = x.tenant.send(wire.MethodShardQuery, query).(*wire.ShardAnswer).GetListDirs().GetIds()
		if slices.Contains(dirs, c.other) != (c == x.tenant) {
			t.Errorf("in the shard of caller %d the key sees the directories %x", i, dirs)
		}
	}
	for _, m := range []wire.Method{wire.MethodShardQuery, wire.MethodCdcQuery, wire.MethodCdc} {
		for _, text := range snapshotRequests[m] {
			unused := try(m, text, x.unusedLike("other", mine))
			for _, f := range x.foreign {
				if got := try(m, text, f.c.other); got != unused {
					t.Errorf("%s with a foreign directory:\n%s\nwith an unused id:\n%s", text, got, unused)
				}
			}
			if own := try(m, text, mine); own == unused || strings.Contains(own, "error") {
				t.Errorf("%s in the key's own volume: %s", text, own)
			}
		}
	}
	all := x.tenant.must(wire.MethodCdcQuery, "list_named_snapshots{}").(*wire.CdcAnswer).Catalog
	if len(all.Snapshots) != 2 || all.Snapshots[1].Name != "new" || len(all.Schedules) != 0 {
		t.Errorf("the key lists %v", all)
	}
}
