package adminlog

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// withoutEvents lists the requests that have no row in changes.
var withoutEvents = map[string]string{
	// Reads, containers of verbs and operations, and what nodes ask of each other.
	"": `Shard ShardQuery Cdc CdcQuery WatchRoutes NodeStatus HostGroup ChangeMembers Ping Quiet HoldViews SurveyGroup
		CopyGroup HashGroups WatchRecalls KeepLeases RenewKey ListClients Heartbeat ReplaceBlocks RecordCheck ReportLoad`,
	// The use of files, and the steps of maintenance and of transactions.
	"Verb_": `OpenSession LeaseIds Construct AddInline InitiateSpan CertifySpan LinkFile Reserve Release Scrap SetAttr
		Symlink Unlink Rename SetXattr Undelete AdoptSpan JoinFile OrderNames Register Unregister SetLocks LeaseBlocks
		AddLeasedSpan EndBlockLease AddDeleteMarker ShareSpans CompleteFile AnchorFile AddLink DropLink ForgetLink
		SettleErases MarkArchived ReportRetained RetainedReported CountVersion MarkErased
		ResizeLink NoteReads MoveCharge RemoveSnapshotEdge CondemnSpan RemoveSpan RemoveFile RemoveDirectory SwapSpan
		ReleaseDirectory LeaveDirectory ReportUsage UsageReported RecountUsage WidenSpan RewriteSpan MarkDamaged
		AssessSpans CreateDirectory CreateEdge LockEdge UnlockEdge RemoveOwner RestoreOwner RemoveEdge MakeTransient
		UncreateDirectory SetOwner LockDirectory UnlockDirectory DeleteVersion SetObjectLock BeginLink EndLink MakeStub
		Retarget SettleStub RecordSearch RelocateSpan ReportStored GuardVolume PlaceLink CountLink RecheckLink ScanLinks
		TakeRemoved`,
	"CdcRequest_": `OpenSession RenameFile HardUnlink RenameDirectory ResurrectDirectory DeleteVersion SetObjectLock
		LinkFile AnchorFile AddLink PutReplicas PutBackup ForgetRemoved`,
}

// TestChangesAreComplete: whoever adds a method, verb or operation must decide whether it is administrative.
func TestChangesAreComplete(t *testing.T) {
	var decided, all []string
	for row := range changes {
		decided = append(decided, row.Elem().Name())
	}
	for prefix, names := range withoutEvents {
		for name := range strings.FieldsSeq(names) {
			decided = append(decided, prefix+name)
		}
	}
	for m := wire.Method(1); !strings.HasPrefix(m.String(), "method "); m++ {
		all = append(all, m.String())
	}
	for field, m := range map[string]proto.Message{"Verb": &wire.Verb{}, "Op": &wire.CdcRequest{}} {
		cases := m.ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
		for i := range cases.Len() {
			m.ProtoReflect().Mutable(cases.Get(i))
			all = append(all, reflect.ValueOf(m).Elem().FieldByName(field).Elem().Type().Elem().Name())
		}
	}
	for _, name := range all {
		if !slices.Contains(decided, name) {
			t.Errorf("%s is neither in changes nor in withoutEvents", name)
		}
	}
	if len(decided) != len(all) {
		t.Errorf("%d requests have %d decisions", len(all), len(decided))
	}
}

func TestTexts(t *testing.T) {
	for request, want := range map[string]string{
		`verbs{set_policy{dir:1 policies{snapshot{keep_versions:2}} clear:16}}`: "set policy snapshot=0s+2 files=inherit on /d",
		`verbs{set_policy{dir:1 policies{quota{max_bytes:1024}}}}`:              "set policy quota=1KiB files=none on /d",
		`verbs{set_policy{dir:1 clear:1}} mirror_token:1`:                       "",
		`verbs{evict{client:255}}`:                                              "evicted client 00000000000000ff",
		`mkdir{dir:1 name:"v"}`:                                                 "",
		`rmdir{dir:1 name:"v"}`:                                                 "",
		`rmdir{dir:1 name:"v" volume:true}`:                                     "removed volume /d/v",
		`put_key{key{name:"ci"} revoke:true}`:                                   "revoked key ci",
		`remove_snapshot{root:1 name:"s"}`:                                      "removed snapshot s of /d",
		`hold_snapshot{root:1 name:"s" release:true}`:                           "released snapshot s of /d",
		`schedule_snapshots{root:1}`:                                            "removed the snapshot schedule of /d",
		`schedule_snapshots{root:1 periods{name:"daily" keep:7}}`:               "set snapshot schedule daily=7 on /d",
		`put_mirror{change:REMOVE mirror{volume:1}} mirror_token:1`:             "ended the mirror at /d",
		`put_mirror{change:UPDATE mirror{volume:1}}`:                            "",
		`put_node{node{lost:true} mask:4}`:                                      "declared node 00000000 lost",
		`put_disk{disk{} mask:2}`:                                               "stopped draining disk 00000000",
		`put_cluster{policies:1}`:                                               "",
		`put_cluster{retire_after_ns:-1 rebalance:OFF}`:                         "set retire-after=never rebalance=off for the cluster",
	} {
		var req proto.Message = &wire.CdcRequest{}
		if strings.HasPrefix(request, "verbs") {
			req = &wire.ShardRequest{}
		}
		require.NoError(t, prototext.Unmarshal([]byte(request), req))
		got := ""
		eachChange(req.(wire.Message), func(c change, _ *wire.Actor) { got += c.describe("/d") })
		if got != want {
			t.Errorf("%s: %q, want %q", request, got, want)
		}
	}
}
