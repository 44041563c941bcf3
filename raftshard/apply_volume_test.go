package raftshard

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

var (
	keepsNothing = &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}
	openVerb     = &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}}
	completeVerb = &wire.Verb{Verb: &wire.Verb_CompleteFile{CompleteFile: &wire.CompleteFile{}}}
)

func createDirVerb(v *wire.CreateDirectory) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_CreateDirectory{CreateDirectory: v}}
}

func symlinkVerb(dir uint64, name string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{Dir: dir, Name: name, Target: []byte("x")}}}
}

func joinVerb(dir uint64, name string, target uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{Dir: dir, Name: name, Target: target}}}
}

func beginLinkVerb(file, volume uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_BeginLink{BeginLink: &wire.BeginLink{File: file, Volume: volume}}}
}

func lockDirVerb(dir, volume uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_LockDirectory{LockDirectory: &wire.LockDirectory{Dir: dir, Volume: volume}}}
}

func removeOwnerVerb(dir uint64, volume bool) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_RemoveOwner{RemoveOwner: &wire.RemoveOwner{Dir: dir, Time: 1, Volume: volume}}}
}

func reportStoredVerb(volume, bytes uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_ReportStored{ReportStored: &wire.ReportStored{Volume: volume, Bytes: bytes}}}
}

// makeVolume creates the root of a volume without a name, and returns a client that is confined to it and works there.
func (x *linkShard) makeVolume() *linkShard {
	id := x.nextDir()
	x.step(succeeds, createDirVerb(&wire.CreateDirectory{Id: id, Owner: x.dir, Volume: id, Policies: keepsNothing}))
	c := &linkShard{t: x.t, dir: id, bench: &bench{g: x.g, s: x.s, shard: x.shard}}
	c.confinement = &wire.Confinement{Volume: id}
	c.session = c.want(succeeds, openVerb).Results[0].GetSessionOpened().Session
	return c
}

// subdir creates the inode of a directory in a volume.
func (x *linkShard) subdir(volume uint64) uint64 {
	id := x.nextDir()
	x.step(succeeds, createDirVerb(&wire.CreateDirectory{Id: id, Owner: volume, Volume: volume}))
	return id
}

// withVolumes returns a shard's unconfined client, and the confined ones of two volumes.
func withVolumes(t *testing.T) (x, a, b *linkShard) {
	x = newLinkShard(t, eggs.Root.Shard())
	return x, x.makeVolume(), x.makeVolume()
}

func (x *linkShard) wantVolume(volume uint64, ids ...uint64) {
	x.t.Helper()
	view := x.g.mem.View()
	defer view.Close()
	for _, id := range ids {
		if got, ok := volumeOf(view, eggs.InodeID(id)); !ok || got != volume {
			x.t.Errorf("%x is in volume %x (known: %t), want %x", id, got, ok, volume)
		}
	}
}

func (x *linkShard) wantStored(volume, want uint64) {
	x.t.Helper()
	q := &wire.ShardQuery{Query: &wire.ShardQuery_ListStored{ListStored: &wire.ListStored{}}}
	all, got := x.query(q).GetListStored(), uint64(0)
	if i := slices.Index(all.Volumes, volume); i >= 0 {
		got = all.Bytes[i]
	}
	if got != want {
		x.t.Errorf("the volume stores %d bytes, want %d", got, want)
	}
}

// destroy removes an expired file with inline spans, as the collector does.
func (x *linkShard) destroy(file uint64) {
	x.t.Helper()
	condemn := &wire.Verb{Verb: &wire.Verb_CondemnSpan{CondemnSpan: &wire.CondemnSpan{File: file}}}
	for !x.want(succeeds, condemn).Results[0].GetSpanCondemned().None {
	}
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_RemoveFile{RemoveFile: &wire.RemoveFile{File: file}}})
}

// TestInodesJoinVolume: every way to give an inode a name gives it the directory's volume, whichever key is used.
func TestInodesJoinVolume(t *testing.T) {
	for _, confined := range []bool{false, true} {
		x, a, _ := withVolumes(t)
		c, volume := a, a.dir
		if !confined {
			c, x.dir = x, volume
		}
		file, first, second := c.twoLinks()
		symlink := c.want(succeeds, symlinkVerb(volume, "s")).Results[0].GetSymlinkMade().Id
		x.wantVolume(volume, file, first.Anchor, first.Id, second.Id, c.overwrite(first, "two"), symlink)

		removed := c.unlink("b")
		c.want(succeeds, dropVerb(second), forgetVerb(second), undeleteVerb(volume, removed, "restored"))
		c.wantFile(second.Id, "[two]", 0)

		archive := publishVerb(volume, "old")
		archive.GetLinkFile().Archive = true
		archived := c.want(succeeds, constructVerb, archive).Results[0].GetConstructed().Id
		part := c.publish(volume, "part", textVerb(0, "part"))
		x.wantVolume(volume, second.Id, archived, c.publish(volume, "joined", joinVerb(volume, "part", part)))

		foreign := c.want(succeeds, constructVerb, completeVerb).Results[0].GetConstructed().Id
		x.step(succeeds, beginLinkVerb(foreign, volume))
		x.wantVolume(volume, foreign)
		if got := c.stat(first.Id).Volume; got != volume {
			t.Errorf("a link shows volume %x", got)
		}
	}
}

// TestNothingCrossesVolumes: not even an unconfined key can give an inode of one volume a name in another, or in none.
func TestNothingCrossesVolumes(t *testing.T) {
	x, a, b := withVolumes(t)
	file, link, _ := a.twoLinks()
	_, outside, _ := x.twoLinks()
	plain, dir := a.publish(a.dir, "plain"), x.subdir(a.dir)
	x.step(succeeds, removeOwnerVerb(dir, false))
	made := a.want(succeeds, constructVerb, completeVerb).Results[0].GetConstructed()
	for to, volume := range map[uint64]uint64{x.dir: 0, b.dir: b.dir} {
		x.want(eggs.CrossDir, linkVerb(made.Id, made.Cookie, to, "f", false))
		x.want(eggs.CrossDir, addLinkVerb(to, "l", link.Anchor))
		x.step(eggs.CrossDir, beginLinkVerb(made.Id, volume))
		x.step(eggs.CrossDir, makeStubVerb(&wire.MakeStub{Anchor: link.Anchor, Volume: volume}))
		x.step(eggs.CrossDir, makeStubVerb(&wire.MakeStub{File: plain, Volume: volume}))
		x.step(eggs.CrossDir, lockDirVerb(dir, volume))
	}
	x.want(eggs.CrossDir, addLinkVerb(a.dir, "l", outside.Anchor))
	x.step(succeeds, lockDirVerb(dir, a.dir))
	a.wantFile(file, "[one]", 2)
}

// TestVolumeRoot: only a request that names it as one removes a volume's root, and that is final. It keeps a snapshot
// policy, and its own keys cannot raise its limits.
func TestVolumeRoot(t *testing.T) {
	x, a, _ := withVolumes(t)
	id := x.nextDir()
	x.step(eggs.Invalid, createDirVerb(&wire.CreateDirectory{Id: id, Owner: x.dir, Volume: id}))
	limit, sub := &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: 7}}, x.subdir(a.dir)
	x.want(eggs.Invalid, &wire.Verb{Verb: &wire.Verb_SetPolicy{SetPolicy: &wire.SetPolicy{Dir: a.dir, Clear: tagSnapshot}}})
	x.want(succeeds, policyVerb(sub, limit))
	a.want(eggs.Permission, policyVerb(a.dir, limit))
	a.want(succeeds, policyVerb(sub, keepsNothing))
	x.want(succeeds, policyVerb(a.dir, limit), reportStoredVerb(a.dir, 9), reportStoredVerb(sub, 9))
	if got := a.stat(a.dir); got.Stored != 9 || got.Policies.Stored.GetMaxBytes() != 7 || got.Volume != a.dir {
		t.Errorf("the root is %v", got)
	}
	x.step(eggs.Permission, removeOwnerVerb(a.dir, false))
	x.step(succeeds, removeOwnerVerb(a.dir, true))
	x.step(eggs.CrossDir, lockDirVerb(a.dir, 0))
	x.step(eggs.CrossDir, lockDirVerb(a.dir, a.dir))
}

// TestStoredBytes: a file counts from its construction until the collector has destroyed it.
func TestStoredBytes(t *testing.T) {
	x, a, b := withVolumes(t)
	x.wantStored(a.dir, inodeBytes)
	made := a.want(succeeds, constructVerb, textVerb(0, "12345")).Results[0].GetConstructed()
	x.wantStored(a.dir, 2*inodeBytes+5)
	a.want(succeeds, linkVerb(made.Id, made.Cookie, a.dir, "f", false), xattrVerb(made.Id, "user.a", []byte("b")))
	x.wantStored(a.dir, 2*inodeBytes+5+7)
	e := a.unlink("f")
	x.wantStored(a.dir, 2*inodeBytes+5+7+2*snapshotEdgeBytes)
	x.collect(a.dir, e)
	x.wantStored(a.dir, 2*inodeBytes+5+7+snapshotEdgeBytes)
	x.destroy(made.Id)
	x.wantStored(a.dir, inodeBytes+snapshotEdgeBytes)
	x.wantStored(b.dir, inodeBytes)
}

// TestHolderInAnotherVolume: a copy that an unconfined key has made into a volume is readable there, can be copied
// again, and releases its holder, which the confined key cannot see.
func TestHolderInAnotherVolume(t *testing.T) {
	x, a, b := withVolumes(t)
	holder := b.publish(b.dir, "source", textVerb(0, "text"))
	a.want(eggs.NotExist, constructVerb, shareVerb(0, holder, 0, 4))
	copied := x.publish(a.dir, "copy", shareVerb(0, holder, 0, 4))
	x.collect(b.dir, b.unlink("source"))
	x.wantStored(a.dir, 2*inodeBytes)
	x.wantStored(b.dir, 2*inodeBytes+4+snapshotEdgeBytes)
	a.wantFile(copied, "[text]", 0)
	if _, err := a.text(holder, 0, 0); eggs.KindOf(err) != eggs.NotExist {
		t.Errorf("reading the holder: %v", err)
	}
	// The join moves the only reference to a file under construction, and scrapping that drops it.
	a.want(succeeds, constructVerb, joinVerb(a.dir, "copy", copied), scrapVerb)
	x.destroy(holder)
	x.wantStored(b.dir, inodeBytes+snapshotEdgeBytes)
}

// TestVolumeLimits: each exceeded limit refuses what adds to it, and nothing else.
func TestVolumeLimits(t *testing.T) {
	type scene struct {
		dir, file uint64
		link      *wire.Stub
		removed   *wire.Entry
	}
	verbs := func(v ...*wire.Verb) []*wire.Verb { return v }
	for _, c := range []struct {
		what, refusedBy string
		verbs           func(scene) []*wire.Verb
	}{
		{"a new file", "bytes files stored", func(s scene) []*wire.Verb {
			return verbs(constructVerb, textVerb(0, "x"), publishVerb(s.dir, "new"))
		}},
		{"an empty file", "files stored", func(s scene) []*wire.Verb { return verbs(constructVerb, publishVerb(s.dir, "new")) }},
		{"a smaller version", "stored", func(s scene) []*wire.Verb { return verbs(constructVerb, publishVerb(s.dir, "f")) }},
		{"a larger version of a link", "bytes stored", func(s scene) []*wire.Verb {
			return verbs(constructVerb, textVerb(0, "larger"), publishVerb(s.link.Anchor, eggs.AnchorName))
		}},
		{"leased blocks", "stored", func(scene) []*wire.Verb { return verbs(leaseBlocksVerb(1)) }},
		{"a symlink", "bytes files stored", func(s scene) []*wire.Verb { return verbs(symlinkVerb(s.dir, "new")) }},
		{"a link", "bytes files stored", func(s scene) []*wire.Verb { return verbs(addLinkVerb(s.dir, "new", s.link.Anchor)) }},
		{"a larger link", "bytes", func(s scene) []*wire.Verb { return verbs(resizeVerb(s.dir, "a", s.link.Anchor, 9)) }},
		{"undelete", "bytes files", func(s scene) []*wire.Verb { return verbs(undeleteVerb(s.dir, s.removed, "new")) }},
		{"an attribute", "stored", func(s scene) []*wire.Verb { return verbs(xattrVerb(s.file, "user.b", nil)) }},
		{"the removal of an attribute", "", func(s scene) []*wire.Verb {
			v := xattrVerb(s.file, "user.a", nil)
			v.GetSetXattr().Remove = true
			return verbs(v)
		}},
		{"moves and removals", "", func(s scene) []*wire.Verb {
			return verbs(renameVerb(&wire.Rename{Dir: s.dir, From: "f", To: "g"}), unlinkVerb(s.dir, "g"),
				unlinkVerb(s.dir, "a"), dropVerb(s.link), forgetVerb(s.link))
		}},
	} {
		for _, limit := range []string{"bytes", "files", "stored"} {
			t.Run(c.what+"/"+limit, func(t *testing.T) {
				a := newLinkShard(t, eggs.Root.Shard()).makeVolume()
				a.s.blocks = threeDisks{}
				s := scene{dir: a.dir, file: a.publish(a.dir, "f", textVerb(0, "f"), xattrVerb(0, "user.a", nil))}
				_, s.link, _ = a.twoLinks()
				a.publish(a.dir, "gone", textVerb(0, "g"))
				s.removed = a.unlink("gone")
				a.confinement = &wire.Confinement{
					Volume: a.dir, OverBytes: limit == "bytes", OverFiles: limit == "files", OverStored: limit == "stored",
				}
				want := succeeds
				if strings.Contains(c.refusedBy, limit) {
					want = eggs.Quota
				}
				a.want(want, c.verbs(s)...)
			})
		}
	}
}

// TestACLRemovalInFullVolume: clients remove an ACL by setting an empty one, or one that the mode can express. The
// limit stored refused both, so access that an ACL granted could not be revoked by setfacl -b.
func TestACLRemovalInFullVolume(t *testing.T) {
	base := acl.ACL{{Tag: acl.Owner, Rights: 6}, {Tag: acl.OwningGroup}, {Tag: acl.Other}}
	masked := acl.ACL{base[0], base[1], {Tag: acl.Mask}, base[2]}
	a := newLinkShard(t, eggs.Root.Shard()).makeVolume()
	file := a.publish(a.dir, "f", xattrVerb(0, acl.Access, masked.Encode()))
	a.confinement = &wire.Confinement{Volume: a.dir, OverStored: true}
	a.want(succeeds, xattrVerb(file, acl.Access, base.Encode()))
	a.want(succeeds, xattrVerb(file, acl.Access, nil), xattrVerb(a.dir, acl.Default, nil))
	a.want(eggs.Quota, xattrVerb(file, acl.Access, masked.Encode()))
	a.want(eggs.Quota, xattrVerb(a.dir, acl.Default, base.Encode()))
}

// TestRetryInFullVolume: a request that was applied gets its answer again, although the volume has filled up since.
func TestRetryInFullVolume(t *testing.T) {
	_, a, _ := withVolumes(t)
	r := a.request(constructVerb, textVerb(0, "x"), publishVerb(a.dir, "f"))
	first := a.send(succeeds, r)
	r.Confinement = &wire.Confinement{Volume: a.dir, OverBytes: true, OverFiles: true, OverStored: true}
	again := a.g.apply(encode(&wire.ShardEntry{Version: wire.MaxVersion, Request: r})).(*wire.ShardReply)
	if again.Error != nil || again.Time != first.Time || a.send(succeeds, r).Time != first.Time {
		t.Errorf("got %v, and at first %v", again, first)
	}
}

// TestGuessedID: the leader may see an id before its inode exists. Apply must hide the inode all the same.
func TestGuessedID(t *testing.T) {
	x, a, b := withVolumes(t)
	var entry []byte
	x.g.held = &entry
	guess := x.nextDir()
	if _, err := a.s.Do(t.Context(), a.request(symlinkVerb(guess, "s"))); eggs.KindOf(err) != eggs.Indeterminate {
		t.Fatal(err)
	}
	if x.subdir(b.dir) != guess {
		t.Fatal("the guess was wrong")
	}
	if reply := x.g.apply(entry).(*wire.ShardReply); eggs.Kind(reply.Error.GetKind()) != eggs.NotExist {
		t.Errorf("got %v", reply)
	}
}

// TestSessionOfAnotherVolume: remembered answers contain cookies, so a confined key gets only those of its volume.
func TestSessionOfAnotherVolume(t *testing.T) {
	x, a, b := withVolumes(t)
	for _, owner := range []*linkShard{x, b} {
		r := owner.request(constructVerb)
		first := owner.send(succeeds, r)
		for _, sequence := range []uint64{r.Sequence, r.Sequence + 1} {
			borrowed := a.request(constructVerb)
			borrowed.Session, borrowed.Sequence, borrowed.Lowest = r.Session, sequence, sequence
			a.send(eggs.BadSession, borrowed)
			if _, err := a.s.Reject(t.Context(), borrowed, eggs.NoSpace); eggs.KindOf(err) != eggs.NoSpace {
				t.Errorf("Reject: %v", err)
			}
		}
		if again := owner.send(succeeds, r); !bytes.Equal(encode(again), encode(first)) {
			t.Errorf("the owner gets %v, and at first %v", again, first)
		}
	}
}

// TestReviveEndsConfinedSessions: the record of a confined key's session is longer than others, and once survived a
// restore. Its client could then use ids that the restored shard hands out again.
func TestReviveEndsConfinedSessions(t *testing.T) {
	x, a, _ := withVolumes(t)
	state, now := x.records(), x.s.clock()
	for k, v := range state {
		state[k] = Revive([]byte(k), v, now)
	}
	if sessions.Live(state, a.session, now) || sessions.Live(state, x.session, now) {
		t.Error("a session has survived")
	}
}

// TestProtocol14Logs is TestProtocol7Logs for protocol 14.
//
// The binary of commit f0f7612f wrote the checksums. The entries are those of TestRandomVolumes with protocol 14, so
// they have confinements and other fields that this binary does not know. The file is never regenerated.
func TestProtocol14Logs(t *testing.T) {
	eachLog(t, "testdata/protocol14.log.gz", func(t *testing.T, log string) { replayLog(t, log) })
}

// TestCheckFindsWrongVolumes plants each fault of invariants 58 and 59.
func TestCheckFindsWrongVolumes(t *testing.T) {
	x, a, b := withVolumes(t)
	version, link, _ := a.twoLinks()
	file, old, outside := a.publish(a.dir, "f"), a.publish(a.dir, "old"), x.publish(x.dir, "f")
	a.unlink("old")
	sub := x.subdir(a.dir)
	x.step(succeeds, createEdgeVerb(&wire.CreateEdge{Dir: a.dir, Name: "sub", Target: sub}))
	x.step(succeeds, createEdgeVerb(&wire.CreateEdge{Dir: x.dir, Name: "a", Target: a.dir}))
	pending := x.step(succeeds, makeStubVerb(&wire.MakeStub{Anchor: link.Anchor, Volume: a.dir})).Results[0].GetStub()
	open := a.want(succeeds, constructVerb).Results[0].GetConstructed().Id
	moveFile := func(id, to uint64) func(stored) {
		return func(s stored) { change(s, key1(tableFile, id), func(f *FileRecord) { f.Volume = to }) }
	}
	inDir := func(id uint64, f func(*DirectoryRecord)) func(stored) {
		return func(s stored) { change(s, key1(tableDirectory, id), f) }
	}
	total := func(volume uint64, v []byte) func(stored) {
		return func(s stored) { s[string(key1(tableStored, volume))] = v }
	}
	for _, c := range []struct {
		what  string
		want  uint32
		plant func(stored)
	}{
		{"a file of another volume", 58, moveFile(file, b.dir)},
		{"a file of none", 58, moveFile(file, 0)},
		{"a deleted file", 58, moveFile(old, b.dir)},
		{"a file outside", 58, moveFile(outside, a.dir)},
		{"a version of a file with links", 58, moveFile(version, b.dir)},
		{"a stub without a name", 58, moveFile(pending.Id, b.dir)},
		{"a subdirectory", 58, inDir(sub, func(d *DirectoryRecord) { d.Volume = 0 })},
		{"a volume in a volume", 58, inDir(sub, func(d *DirectoryRecord) { d.Volume, d.Policies = sub, encode(keepsNothing) })},
		{"a root without a snapshot policy", 58, inDir(b.dir, func(d *DirectoryRecord) { d.Policies = nil })},
		{"a total below the root", 58, inDir(sub, func(d *DirectoryRecord) { d.Stored = 1 })},
		{"a file as a volume", 58, func(s stored) {
			change(s, key1(tableTransient, open), func(r *TransientRecord) { r.File.Volume = file })
		}},
		{"a wrong total", 59, total(a.dir, key1(0, uint64(1))[1:])},
		{"a total without inodes", 59, total(sub, key1(0, uint64(1))[1:])},
		{"a total of 0", 59, total(sub, make([]byte, 8))},
		{"a missing total", 59, func(s stored) { delete(s, string(key1(tableStored, b.dir))) }},
	} {
		state := x.records()
		c.plant(state)
		faults := Check(state, x.shard)
		if !slices.ContainsFunc(faults, func(f *wire.Fault) bool { return f.Invariant == c.want && f.Dir == 0 }) {
			t.Errorf("%s: got %v, want invariant %d", c.what, faults, c.want)
		}
	}
}

// TestCheckOfManyVolumes: sums that do not fit in memory are added up again after the sort.
func TestCheckOfManyVolumes(t *testing.T) {
	state := stored{}
	c := &checker{ctx: t.Context(), r: state, temp: spill.New(t.Context(), spill.Config{Path: t.TempDir()})}
	x := newStoredChecker(c)
	defer x.spilled.Close()
	for i := range uint64(2 * (maxStoredSums + 1)) {
		volume := uint64(eggs.MakeInodeID(eggs.KindDirectory, 100+i%(maxStoredSums+1)))
		x.add(1, &FileRecord{Volume: volume})
		state[string(key1(tableStored, volume))] = key1(0, uint64(2*inodeBytes))[1:]
		if len(x.sums) >= maxStoredSums {
			t.Fatalf("%d sums are in memory", len(x.sums))
		}
	}
	if x.finish(); len(c.faults) > 0 {
		t.Error(c.faults[0])
	}
}

// TestSurveyOfVolumes: a survey has the volumes that fsck compares with other shards, and nothing for other inodes.
func TestSurveyOfVolumes(t *testing.T) {
	x, a, _ := withVolumes(t)
	far := eggs.MakeInodeID(eggs.KindFile, 1<<20)
	for far.Shard() == x.shard {
		far++
	}
	want := map[uint64]uint64{}
	for _, dir := range []uint64{x.dir, a.dir} {
		x.step(succeeds, createEdgeVerb(&wire.CreateEdge{Dir: dir, Name: "far", Target: uint64(far)}))
		loose := x.want(succeeds, constructVerb, completeVerb).Results[0].GetConstructed().Id
		x.step(succeeds, beginLinkVerb(loose, x.stat(dir).Volume))
		want[dir], want[loose] = x.stat(dir).Volume, x.stat(dir).Volume
	}
	got := map[uint64]uint64{}
	var view statestore.Reader = x.records()
	require.NoError(t, Survey(view, &wire.SurveyGroup{Group: uint32(x.shard), Parts: SurveyTree}, func(s *wire.Survey) error {
		volumes := slices.Concat(s.LinkVolumes, make([]uint64, len(s.LinkDirs)-len(s.LinkVolumes)), s.LooseVolumes)
		for i, id := range slices.Concat(s.LinkDirs, s.Loose) {
			got[id] = append(volumes, 0)[i]
		}
		return nil
	}))
	if !maps.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}
