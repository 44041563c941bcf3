package raftshard

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

func guardVerb(volume uint64, version int64, stage wire.GuardVolume_Stage, token uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_GuardVolume{
		GuardVolume: &wire.GuardVolume{Volume: volume, Version: version, Stage: stage, Token: token},
	}}
}

func (x *linkShard) withToken(token uint64, kind eggs.Kind, verbs ...*wire.Verb) {
	x.t.Helper()
	r := x.request(verbs...)
	r.MirrorToken = token
	x.send(kind, r)
}

// inodes returns the state without what every entry changes.
func (x *linkShard) inodes() map[string]string {
	all := map[string]string{}
	for k, v := range x.records() {
		if k[0] != tableState && k[0] != tableSessions {
			all[k] = string(v)
		}
	}
	return all
}

// replicaScene is a volume with the file f, the links a and b, and the deleted file gone.
type replicaScene struct {
	*linkShard
	file    uint64
	link    *wire.Stub
	deleted *wire.Entry
}

func newReplicaScene(t *testing.T) *replicaScene {
	x := newLinkShard(t, eggs.Root.Shard())
	x.dir = x.makeVolume().dir
	s := &replicaScene{linkShard: x, file: x.publish(x.dir, "f", textVerb(0, "f"))}
	_, s.link, _ = x.twoLinks()
	x.publish(x.dir, "gone")
	s.deleted = x.unlink("gone")
	return s
}

func (s *replicaScene) register(v *wire.Register) *wire.Verb {
	v.Id, v.Create = &wire.RegistrationId{Dir: s.dir, Client: 1, Number: 1}, true
	return &wire.Verb{Verb: &wire.Verb_Register{Register: v}}
}

// changes returns the requests that a guard refuses. Their names begin with the verb's field.
func (s *replicaScene) changes() map[string][]*wire.Verb {
	clearFiles := policyVerb(s.dir, nil)
	clearFiles.GetSetPolicy().Clear = tagFiles
	archive := publishVerb(s.dir, "f")
	archive.GetLinkFile().Archive = true
	return map[string][]*wire.Verb{
		"link_file":                {constructVerb, publishVerb(s.dir, "new")},
		"link_file of a version":   {constructVerb, publishVerb(s.link.Anchor, eggs.AnchorName)},
		"link_file as archived":    {constructVerb, archive},
		"join_file":                {constructVerb, joinVerb(s.dir, "f", s.file)},
		"reserve":                  {{Verb: &wire.Verb_Reserve{Reserve: &wire.Reserve{Dir: s.dir, Name: "new"}}}},
		"set_attr":                 {chmodVerb(s.file, 0o600)},
		"set_attr of a directory":  {chmodVerb(s.dir, 0o700)},
		"set_xattr":                {xattrVerb(s.file, "user.a", nil)},
		"set_policy":               {policyVerb(s.dir, &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}})},
		"set_policy that clears":   {clearFiles},
		"symlink":                  {symlinkVerb(s.dir, "new")},
		"unlink":                   {unlinkVerb(s.dir, "f")},
		"rename":                   {renameVerb(&wire.Rename{Dir: s.dir, From: "f", To: "g"})},
		"undelete":                 {undeleteVerb(s.dir, s.deleted, "gone")},
		"anchor_file":              {anchorVerb(s.dir, "f", s.file)},
		"add_link":                 {addLinkVerb(s.dir, "new", s.link.Anchor)},
		"resize_link":              {resizeVerb(s.dir, "a", s.link.Anchor, 9)},
		"register":                 {s.register(&wire.Register{})},
		"register a written name":  {s.register(&wire.Register{Writing: []string{"new"}})},
		"register a reserved name": {s.register(&wire.Register{Reserve: []*wire.ReservedName{{Name: "new"}}})},
		"add_delete_marker": {{Verb: &wire.Verb_AddDeleteMarker{
			AddDeleteMarker: &wire.AddDeleteMarker{Dir: s.dir, Name: "gone"},
		}}},
	}
}

// unguardedVerbs are the other verbs, by the reason why they need no token.
var unguardedVerbs = map[string]string{
	"they change no name and no linked file": `open_session lease_ids construct add_inline initiate_span certify_span
		scrap adopt_span lease_blocks add_leased_span end_block_lease share_spans complete_file`,
	"readers need them": "release order_names unregister set_locks evict note_reads",
	"they are maintenance": `drop_link forget_link remove_snapshot_edge condemn_span remove_span settle_erases remove_file
		mark_archived report_retained retained_reported count_version mark_erased
		remove_directory swap_span release_directory leave_directory report_usage usage_reported recount_usage
		widen_span rewrite_span mark_damaged assess_spans record_search relocate_span report_stored guard_volume move_charge
		place_link count_link recheck_link scan_links`,
	"the coordinator checks its transactions": `create_directory create_edge lock_edge unlock_edge remove_owner
		restore_owner remove_edge take_removed make_transient uncreate_directory set_owner lock_directory unlock_directory
		delete_version set_object_lock begin_link end_link make_stub retarget settle_stub`,
}

// TestEveryVerbIsClassified: a new verb must be listed as guarded or as unguarded.
func TestEveryVerbIsClassified(t *testing.T) {
	s := newReplicaScene(t)
	guarded, unguarded := s.changes(), strings.Fields(strings.Join(slices.Collect(maps.Values(unguardedVerbs)), " "))
	fields := (&wire.Verb{}).ProtoReflect().Descriptor().Oneofs().ByName("verb").Fields()
	for i := range fields.Len() {
		field, v := fields.Get(i), &wire.Verb{}
		name := string(field.Name())
		if (guarded[name] != nil) == slices.Contains(unguarded, name) {
			t.Errorf("%s must be either guarded or unguarded", name)
		}
		// The collector's verbs name a replica's inodes in these fields.
		m := v.ProtoReflect().Mutable(field).Message()
		for _, in := range []string{"dir", "anchor", "volume"} {
			if f := m.Descriptor().Fields().ByTextName(in); f != nil && f.Kind() == protoreflect.Fixed64Kind {
				m.Set(f, protoreflect.ValueOfUint64(s.dir))
			}
		}
		checked := verbs.Guarded(v, verbs.Context{Request: &wire.ShardRequest{}})
		if slices.Contains(strings.Fields(unguardedVerbs["they are maintenance"]), name) && len(checked) > 0 {
			t.Errorf("a guard would stop %s", name)
		}
	}
}

// TestGuardedVerbs: only the present token changes a replica, and no token changes a promoted volume.
func TestGuardedVerbs(t *testing.T) {
	needs.Time(t)
	const stale, token = 7, 8
	for name := range newReplicaScene(t).changes() {
		t.Run(name, func(t *testing.T) {
			for _, promoted := range []bool{false, true} {
				s := newReplicaScene(t)
				verbs, allowed := s.changes()[name], uint64(token)
				s.want(succeeds, guardVerb(s.dir, 1, wire.GuardVolume_READ_ONLY, stale),
					guardVerb(s.dir, 2, wire.GuardVolume_READ_ONLY, token))
				refused := map[uint64]eggs.Kind{0: eggs.ReadOnly, stale: eggs.Permission}
				if promoted {
					s.want(succeeds, guardVerb(s.dir, 3, wire.GuardVolume_OPEN, 0))
					refused, allowed = map[uint64]eggs.Kind{token: eggs.Permission}, 0
				}
				s.g.mem.Reopen(s.g.machine)
				before := s.inodes()
				for with, kind := range refused {
					s.withToken(with, kind, verbs...)
				}
				if !maps.Equal(before, s.inodes()) {
					t.Error("a refused request had an effect")
				}
				s.withToken(allowed, succeeds, verbs...)
			}
		})
	}
}

// TestReplicaKeepsWorking: what does not change a replica's tree needs no token.
func TestReplicaKeepsWorking(t *testing.T) {
	s := newReplicaScene(t)
	outside := s.mkdir()
	s.unlink("a")
	s.want(succeeds, guardVerb(s.dir, 1, wire.GuardVolume_READ_ONLY, 8))
	s.want(succeeds, dropVerb(s.link), forgetVerb(s.link), reportStoredVerb(s.dir, 1))
	s.collect(s.dir, s.deleted)
	s.destroy(s.deleted.Target)
	s.publish(outside, "copy", shareVerb(0, s.file, 0, 1))
	s.withToken(8, eggs.Permission, symlinkVerb(outside, "s"))

	quota := policyVerb(s.dir, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 9}, Snapshot: &wire.SnapshotPolicy{}})
	s.want(succeeds, quota)
	s.withToken(7, eggs.Permission, quota)
}

// TestLocksInReplica: mounts ask for the delegation with every lock. The guard refused that, so flock(2) got EROFS.
func TestLocksInReplica(t *testing.T) {
	s := newReplicaScene(t)
	s.want(succeeds, guardVerb(s.dir, 1, wire.GuardVolume_READ_ONLY, 8))
	register := s.register(&wire.Register{Delegation: wire.Register_WANT})
	reply := s.want(succeeds, register, &wire.Verb{Verb: &wire.Verb_SetLocks{
		SetLocks: &wire.SetLocks{Id: register.GetRegister().Id, Locks: flock("f", true)},
	}})
	if reply.Results[0].GetRegistered().Delegated || reply.Results[1].GetLocksSet().GetConflict() != nil {
		t.Errorf("got %v, want the lock without the delegation", reply)
	}
	s.want(succeeds, s.register(&wire.Register{
		Delegation: wire.Register_RETURN, Reserve: []*wire.ReservedName{{Name: "decided before"}},
	}))
}

// TestVersionsInRemovedDirectory: the coordinator does not know the volume of a removed directory, and let anyone
// destroy or lock the versions in one of a replica.
func TestVersionsInRemovedDirectory(t *testing.T) {
	s := newReplicaScene(t)
	volume := s.dir
	s.dir = s.subdir(volume)
	s.publish(s.dir, "f")
	e := s.unlink("f")
	s.step(succeeds, removeOwnerVerb(s.dir, false))
	s.want(succeeds, guardVerb(volume, 1, wire.GuardVolume_READ_ONLY, 8))
	s.step(eggs.ReadOnly, deleteVersionVerb(s.dir, e, nil))
	s.step(eggs.ReadOnly, legalHoldVerb(s.dir, e))
	s.want(succeeds, guardVerb(volume, 2, wire.GuardVolume_OPEN, 0))
	s.step(succeeds, legalHoldVerb(s.dir, e))
}

// TestLateGuards: a repeated or overtaken stage has no effect, and a fenced mirror learns that its guard has none.
func TestLateGuards(t *testing.T) {
	s := newReplicaScene(t)
	for _, c := range []struct {
		version       int64
		stage         wire.GuardVolume_Stage
		answer, chmod eggs.Kind
	}{
		{2, wire.GuardVolume_CLOSING, succeeds, succeeds},
		{2, wire.GuardVolume_READ_ONLY, succeeds, eggs.ReadOnly},
		{2, wire.GuardVolume_READ_ONLY, succeeds, eggs.ReadOnly},
		{2, wire.GuardVolume_CLOSING, succeeds, eggs.ReadOnly},
		{1, wire.GuardVolume_OPEN, eggs.Permission, eggs.ReadOnly},
		{3, wire.GuardVolume_OPEN + 1, eggs.Invalid, eggs.ReadOnly},
		{3, wire.GuardVolume_OPEN, succeeds, succeeds},
		{2, wire.GuardVolume_READ_ONLY, eggs.Permission, succeeds},
		{4, wire.GuardVolume_READ_ONLY, succeeds, eggs.ReadOnly},
	} {
		s.want(c.answer, guardVerb(s.dir, c.version, c.stage, 8))
		s.want(c.chmod, chmodVerb(s.file, 0o600))
		if got := s.stat(s.dir).Replica; got != (c.chmod != succeeds) {
			t.Errorf("after %+v the root is a replica: %t", c, got)
		}
	}
}

// TestGuardsBeforeTheirProtocol: an entry of protocol 16 knows neither guards nor tokens.
func TestGuardsBeforeTheirProtocol(t *testing.T) {
	x := newLinkShardAt(t, eggs.Root.Shard(), func() uint32 { return wire.SnapshotsVersion })
	guard, change := x.request(guardVerb(x.dir, 1, wire.GuardVolume_READ_ONLY, 8)), x.request(chmodVerb(x.dir, 0))
	change.MirrorToken = 7
	for i, r := range []*wire.ShardRequest{guard, change} {
		reply := x.g.apply(encode(&wire.ShardEntry{Version: wire.SnapshotsVersion, Request: r})).(*wire.ShardReply)
		if want := []eggs.Kind{eggs.Invalid, succeeds}[i]; eggs.Kind(reply.Error.GetKind()) != want {
			t.Errorf("%v: got %v, want %v", r, reply, want)
		}
	}
}
