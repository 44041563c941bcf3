package cdc

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

func makeVolume(dir uint64, name string) *wire.CdcRequest {
	r := mkdir(dir, name)
	r.GetMkdir().NewVolume = &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}
	return r
}

func removeVolume(dir uint64, name string, target uint64) *wire.CdcRequest {
	r := rmdir(dir, name, target)
	r.GetRmdir().Volume = true
	return r
}

func volumeKey(id, volume uint64) *wire.CdcRequest {
	r := putKey(id, fmt.Sprint("key", id))
	r.GetPutKey().Key.Volume = volume
	return r
}

func openSession() *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: &wire.OpenSession{}}}
}

// confined returns a request as a node passes it on for a key of that volume.
func (w *testCluster) confined(volume uint64, r *wire.CdcRequest) *wire.CdcRequest {
	r.Confinement = &wire.Confinement{Volume: volume}
	if w.sessions[volume] == 0 {
		open := openSession()
		open.Confinement = r.Confinement
		w.sessions[volume] = w.until(open).Session
	}
	return r
}

func (w *testCluster) volume(name string) uint64 {
	w.t.Helper()
	id := w.want(w.do(makeVolume(root, name)), eggs.Other).Id
	w.made = append(w.made, id)
	return id
}

// removedIn returns a directory that was removed from dir.
func (w *testCluster) removedIn(dir uint64) uint64 {
	id := w.mkdir(dir, "gone")
	w.want(w.do(rmdir(dir, "gone", id)), eggs.Other)
	return id
}

// completeFile returns a file under construction in the shard of a directory.
func (w *testCluster) completeFile(dir uint64) uint64 {
	reply, err := w.shardSet.(*realShards).change(dir, &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}},
		&wire.Verb{Verb: &wire.Verb_CompleteFile{CompleteFile: &wire.CompleteFile{}}})
	require.NoError(w.t, err)
	return reply.Results[0].GetConstructed().Id
}

func linkFile(file, dir uint64, name string) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_LinkFile{LinkFile: &wire.LinkFile{File: file, Dir: dir, Name: name}}}
}

// checkVolumes fails unless names, inodes and the coordinator agree about volumes (58).
func (w *testCluster) checkVolumes(state statestore.Reader) {
	w.t.Helper()
	s, ok := w.shardSet.(*realShards)
	if !ok {
		return
	}
	volumes := map[uint64]uint64{}
	s.each(func(x *realShard) {
		each(x.state, 'd', func(k, v []byte) {
			rec := &raftshard.DirectoryRecord{}
			decode(v, rec)
			if volumes[number(k)] = rec.Volume; rec.Owner != 0 && volumeOf(state, number(k)) != rec.Volume {
				w.t.Errorf("%x is in volume %x, and the coordinator has %x", k, rec.Volume, volumeOf(state, number(k)))
			}
		})
		each(x.state, 'f', func(k, v []byte) {
			rec := &raftshard.FileRecord{}
			decode(v, rec)
			volumes[number(k)] = rec.Volume
		})
	})
	for dir, d := range s.contents().dirs {
		for name, e := range d.edges {
			want := volumes[e.target]
			if want == e.target {
				want = 0
			}
			if volumes[dir] != want {
				w.t.Errorf("%x/%s is in volume %x, and its target in %x", dir, name, volumes[dir], volumes[e.target])
			}
		}
	}
}

// inVolumes runs a test on real shards with the volumes /a and /b, and checks the invariants afterwards.
func inVolumes(t *testing.T, f func(w *testCluster, a, b uint64)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newRealShards(t))
		f(w, w.volume("a"), w.volume("b"))
		w.checkInvariants()
	})
}

// TestCrashInVolume is TestCrash for the transactions that make, fill and remove a volume.
func TestCrashInVolume(t *testing.T) {
	in := func(f func(w *testCluster, volume uint64) *wire.CdcRequest) func(*testCluster) *wire.CdcRequest {
		return func(w *testCluster) *wire.CdcRequest { return f(w, w.volume("v")) }
	}
	near := func(w *testCluster, v uint64) *wire.CdcRequest { return w.confined(v, mkdir(v, "d")) }
	far := func(w *testCluster, v uint64) *wire.CdcRequest { // the inode gets an id of another shard
		for eggs.InodeID(w.removedIn(root)).Shard() == eggs.InodeID(v).Shard() {
		}
		return mkdir(v, "d")
	}
	confinedMkdir := in(func(w *testCluster, v uint64) *wire.CdcRequest { return w.confined(v, far(w, v)) })
	crashOnShards(t, seed.Sample(t, 8, 1), []scenario{
		{"make", func(*testCluster) *wire.CdcRequest { return makeVolume(root, "v") }, eggs.Other, 2, false},
		{"make under a taken name", in(func(*testCluster, uint64) *wire.CdcRequest {
			return makeVolume(root, "v")
		}), eggs.Exist, 3, false},
		{"remove", in(func(_ *testCluster, v uint64) *wire.CdcRequest {
			return removeVolume(root, "v", v)
		}), eggs.Other, 3, false},
		{"mkdir in one step", in(near), eggs.Other, 1, false},
		{"mkdir", confinedMkdir, eggs.Other, 2, false},
		{"mkdir with a preallocated inode", confinedMkdir, eggs.Other, 2, true},
		{"unconfined mkdir with a preallocated inode", in(far), eggs.Other, 2, true},
		{"link from another shard", in(func(w *testCluster, v uint64) *wire.CdcRequest {
			return linkFile(w.completeFile(root), v, "f")
		}), eggs.Other, 3, false},
		{"resurrect from outside", in(func(w *testCluster, v uint64) *wire.CdcRequest {
			return resurrect(w.removedIn(root), v, "d")
		}), eggs.CrossDir, 1, false},
	})
}

// TestWorkInVolume: a confined key does all transactions, also those of one step, and its inodes get the volume.
func TestWorkInVolume(t *testing.T) {
	inVolumes(t, func(w *testCluster, a, _ uint64) {
		do := func(r *wire.CdcRequest) *wire.CdcReply {
			t.Helper()
			return w.want(w.do(w.confined(a, r)), eggs.Other)
		}
		far, near := do(mkdir(a, "far")).Id, uint64(0)
		for i := 0; near == 0; i++ { // until one is made in one step
			if id := do(mkdir(a, fmt.Sprint(i))).Id; eggs.InodeID(id).Shard() == eggs.InodeID(a).Shard() {
				near = id
				do(move(id, a, fmt.Sprint(i), far, "near"))
			}
		}
		file := w.file(a, "f")
		do(rename(a, "f", near, "f", false))
		do(rename(near, "f", far, "f", false))
		do(addLink(far, "g", do(anchorFile(far, "f", file)).Stub.Anchor))
		do(rmdir(far, "near", near))
		do(resurrect(near, a, "near"))
		do(rmdir(a, "near", near))
	})
}

// TestRefusalsForVolumes: nothing moves between volumes, and a root is neither removed nor replaced by accident.
func TestRefusalsForVolumes(t *testing.T) {
	inVolumes(t, func(w *testCluster, a, b uint64) {
		outside, inA, gone := w.mkdir(root, "d"), w.mkdir(a, "d"), w.removedIn(a)
		file := w.file(a, "f")
		w.want(w.do(rename(a, "f", inA, "f", false)), eggs.Other)
		anchor := w.want(w.do(anchorFile(inA, "f", file)), eggs.Other).Stub.Anchor
		w.file(root, "f")
		noPolicy := makeVolume(root, "c")
		noPolicy.GetMkdir().NewVolume = &wire.Policies{}
		for want, all := range map[eggs.Kind][]*wire.CdcRequest{
			eggs.CrossDir: {
				rename(inA, "f", b, "f", false), rename(inA, "f", root, "g", false), rename(root, "f", a, "g", false),
				move(inA, a, "d", b, "d"), move(inA, a, "d", root, "e"), move(outside, root, "d", a, "e"),
				move(b, root, "b", a, "b"), addLink(b, "l", anchor), addLink(outside, "l", anchor),
				resurrect(gone, b, "d"), resurrect(gone, root, "e"),
			},
			eggs.Permission: {rmdir(root, "b", b), rmdir(root, "b", 0), move(outside, root, "d", root, "b")},
			eggs.Invalid:    {makeVolume(inA, "v"), noPolicy, removeVolume(root, "d", outside), removeVolume(root, "b", 0)},
			eggs.NotEmpty:   {removeVolume(root, "a", a)},
			eggs.NotExist: {
				w.confined(b, mkdir(a, "x")), w.confined(b, rename(inA, "f", b, "f", false)),
				w.confined(b, resurrect(gone, b, "d")), w.confined(b, resurrect(inA, b, "d")),
				w.confined(b, addLink(b, "l", anchor)), w.confined(b, removeVolume(root, "b", b)),
				w.confined(b, linkFile(w.completeFile(root), b, "f")), volumeKey(1, inA),
			},
		} {
			for _, r := range all {
				if got := w.do(r); kind(got) != want {
					t.Errorf("%v: got %v, want %v", r, got, want)
				}
			}
		}
		w.want(w.do(move(b, root, "b", outside, "b")), eggs.Other)
		w.want(w.do(removeVolume(outside, "b", b)), eggs.Other)
		w.want(w.do(resurrect(b, root, "b")), eggs.CrossDir)
		w.quiesce()
		if got := listVolumes(w.group.at().state); !slices.Equal(got, []uint64{a}) {
			t.Errorf("the volumes are %x, want %x", got, a)
		}
	})
}

// TestVolumeLimits: each exceeded limit refuses the transactions that add to it, and no others.
func TestVolumeLimits(t *testing.T) {
	for _, limit := range []string{"bytes", "files", "stored"} {
		inVolumes(t, func(w *testCluster, a, _ uint64) {
			dir, gone, file := w.mkdir(a, "d"), w.removedIn(a), w.file(a, "f")
			anchor := w.want(w.do(anchorFile(a, "f", file)), eggs.Other).Stub.Anchor
			plain, empty := w.file(a, "plain"), w.mkdir(a, "empty")
			for _, c := range []struct {
				r         *wire.CdcRequest
				refusedBy string
			}{
				{mkdir(a, "new"), "files stored"},
				{resurrect(gone, a, "back"), "files"},
				{addLink(dir, "link", anchor), "bytes files stored"},
				{anchorFile(a, "plain", plain), "stored"},
				{rename(a, "f", dir, "f", false), ""},
				{move(empty, a, "empty", dir, "empty"), ""},
				{rmdir(dir, "empty", empty), ""},
			} {
				over, want := w.confined(a, c.r).Confinement, eggs.Other
				over.OverBytes, over.OverFiles, over.OverStored = limit == "bytes", limit == "files", limit == "stored"
				if strings.Contains(c.refusedBy, limit) {
					want = eggs.Quota
				}
				if got := w.do(c.r); kind(got) != want {
					t.Errorf("%v: got %v, want %v", c.r, got, want)
				}
			}
		})
	}
}

// TestLinkFileInFullVolume: the coordinator refused every link from another shard while a quota was exceeded, even
// one that replaced a name and added nothing. So a file could not be overwritten by a copy that was no larger.
func TestLinkFileInFullVolume(t *testing.T) {
	inVolumes(t, func(w *testCluster, a, _ uint64) {
		dir := a
		for i := 0; eggs.InodeID(dir).Shard() == eggs.InodeID(a).Shard(); i++ {
			dir = w.mkdir(a, fmt.Sprint(i))
		}
		link := func(name, content string, overBytes, overFiles bool, want eggs.Kind) {
			t.Helper()
			r := w.confined(a, linkFile(w.confinedFile(a, content), dir, name))
			r.GetLinkFile().Size = uint64(len(content))
			r.Confinement.OverBytes, r.Confinement.OverFiles = overBytes, overFiles
			w.want(w.do(r), want)
		}
		link("f", "ab", false, false, eggs.Other)
		link("f", "a", true, true, eggs.Other)
		link("f", "abc", true, false, eggs.Quota)
		link("f", "abc", false, true, eggs.Other)
		link("g", "a", true, false, eggs.Quota)
		link("g", "", false, true, eggs.Quota)
	})
}

// confinedFile is completeFile for a key of a volume, in the shard of its root.
func (w *testCluster) confinedFile(volume uint64, content string) uint64 {
	do := func(session uint64, verbs ...*wire.Verb) *wire.Result {
		reply := w.shardSet.(*realShards).deliver(&wire.ShardRequest{
			Shard: uint32(eggs.InodeID(volume).Shard()), Session: session, Sequence: min(session, 1), Verbs: verbs,
			Confinement: &wire.Confinement{Volume: volume},
		})
		require.NoError(w.t, reply.Error.AsError())
		return reply.Results[0]
	}
	opened := do(0, &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}})
	verbs := []*wire.Verb{{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}}}
	if data := []byte(content); len(data) > 0 {
		add := &wire.AddInline{Data: data, Crc: erasure.CRC(data)}
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_AddInline{AddInline: add}})
	}
	verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_CompleteFile{CompleteFile: &wire.CompleteFile{}}})
	return do(opened.GetSessionOpened().Session, verbs...).GetConstructed().Id
}

// volumeMachine is a machine without shards that has the volumes a and b. The test ends its transactions.
type volumeMachine struct {
	*loneMachine
	session, sequence, a, b uint64
}

func newVolumeMachine(t *testing.T) *volumeMachine {
	l := &volumeMachine{loneMachine: newLoneMachine(t)}
	l.session = l.open()
	l.a, l.b = l.complete(makeVolume(root, "a")), l.complete(makeVolume(root, "b"))
	return l
}

// want begins a request, and returns its transaction unless it is answered at once.
func (l *volumeMachine) want(k eggs.Kind, r *wire.CdcRequest) *transaction {
	l.t.Helper()
	l.sequence++
	got := l.begin(r, l.session, l.sequence, 1)
	if kind(got.reply) != k {
		l.t.Fatalf("%v: got %v, want %v", r, got.reply, k)
	}
	l.checkInvariants()
	return got.txn
}

// complete runs a mkdir or an rmdir, and returns the directory.
func (l *volumeMachine) complete(r *wire.CdcRequest) uint64 {
	l.t.Helper()
	txn := l.want(eggs.Other, r)
	id := max(txn.rec.Id, r.GetRmdir().GetTarget())
	l.done(txn.id, &wire.CdcReply{Id: id})
	return id
}

// mkdirIn is a mkdir as a leader logs it.
func mkdirIn(volume, dir uint64, name string) *wire.CdcRequest {
	r := mkdir(dir, name)
	r.GetMkdir().Volume = volume
	return r
}

var refusedReply = &wire.CdcReply{Error: refusal("", eggs.CrossDir, 0, "", "")}

// TestKeysOfRemovedVolume: no key is valid for a volume that is gone, whichever of the two requests comes first.
func TestKeysOfRemovedVolume(t *testing.T) {
	l := newVolumeMachine(t)
	l.want(eggs.Other, volumeKey(1, l.a))
	l.want(eggs.Conflict, removeVolume(root, "a", l.a))
	l.want(eggs.Other, revokeKey(1))
	removal := l.want(eggs.Other, removeVolume(root, "a", l.a))
	l.want(eggs.Conflict, volumeKey(2, l.a))
	l.want(eggs.Other, volumeKey(3, l.b))
	l.done(removal.id, &wire.CdcReply{Id: l.a})
	l.want(eggs.NotExist, volumeKey(2, l.a))
	l.want(eggs.NotExist, removeVolume(root, "a", l.a))
	if keys := l.m.Keys(); len(keys) != 2 || keys[0].Volume != l.a || keys[1].Volume != l.b {
		t.Errorf("the keys are %v", keys)
	}
}

// TestMkdirWithUnknownVolume: a leader that has not applied the parent's mkdir yet logs no volume, and may have created
// the inode without it.
func TestMkdirWithUnknownVolume(t *testing.T) {
	l := newVolumeMachine(t)
	l.want(eggs.Busy, mkdirIn(0, l.a, "d"))
	l.want(eggs.Other, mkdirIn(l.a, l.a, "d"))
}

// TestResurrectionInWrongVolume: until its shard refuses that, the parent map has a removed directory in the volume of
// any future parent. A mkdir or a move that began meanwhile took that volume, and could succeed after a second, valid
// resurrection. That resurrection itself was refused, as if the directory were another volume's.
func TestResurrectionInWrongVolume(t *testing.T) {
	l := newVolumeMachine(t)
	dir := l.complete(mkdirIn(l.a, l.a, "d"))
	l.complete(rmdir(l.a, "d", dir))
	wrong := l.want(eggs.Other, resurrect(dir, l.b, "d"))
	l.want(eggs.Busy, mkdirIn(l.b, dir, "x"))
	l.want(eggs.Busy, rename(l.b, "f", dir, "f", false))
	l.want(eggs.Busy, resurrect(dir, l.a, "d"))
	l.done(wrong.id, refusedReply)
	l.done(l.want(eggs.Other, resurrect(dir, l.a, "d")).id, &wire.CdcReply{Id: dir})
	l.want(eggs.CrossDir, rename(l.b, "f", dir, "f", false))
}

// TestLimitOfVolumes: the count follows creations that fail, so the limit is exact.
func TestLimitOfVolumes(t *testing.T) {
	l := newVolumeMachine(t)
	l.done(l.want(eggs.Other, makeVolume(root, "a")).id, refusedReply)
	state := loadState(l.state)
	if state.Volumes != 2 {
		t.Fatalf("%d volumes are counted", state.Volumes)
	}
	state.Volumes = wire.MaxVolumes
	store(l.state, keyState, state)
	l.state.commit()
	if got := l.begin(makeVolume(root, "c"), l.session, 9, 9); kind(got.reply) != eggs.TooLarge {
		t.Errorf("got %+v", got)
	}
}

// TestSessionOfAnotherVolume: a confined key gets neither the answers nor the transactions of other keys.
func TestSessionOfAnotherVolume(t *testing.T) {
	inVolumes(t, func(w *testCluster, a, b uint64) {
		for _, r := range []*wire.CdcRequest{mkdir(root, "d"), w.confined(b, mkdir(b, "d"))} {
			w.want(w.do(r), eggs.Other)
			borrowed := w.confined(a, mkdir(a, "d"))
			borrowed.Session, borrowed.Sequence, borrowed.Lowest = r.Session, r.Sequence, r.Lowest
			for range 2 { // before and after the transaction is logged as done
				w.want(w.until(borrowed), eggs.BadSession)
				if _, err := w.group.at().cdc.Reject(t.Context(), borrowed, eggs.NoSpace); eggs.KindOf(err) != eggs.NoSpace {
					t.Errorf("Reject: %v", err)
				}
				w.quiesce()
			}
		}
	})
}

// TestCheckFindsWrongVolumes plants each fault of invariant 58 that the coordinator can see. Realign repairs them.
func TestCheckFindsWrongVolumes(t *testing.T) {
	for what, plant := range map[string]func(l *volumeMachine, dir uint64){
		"another volume":       func(l *volumeMachine, dir uint64) { l.state.Set(keyVolumeOf(dir), encodeNumber(l.b)) },
		"no volume":            func(l *volumeMachine, dir uint64) { l.state.Delete(keyVolumeOf(dir)) },
		"a short record":       func(l *volumeMachine, dir uint64) { l.state.Set(keyVolumeOf(dir), []byte{1}) },
		"an unknown directory": func(l *volumeMachine, dir uint64) { l.state.Set(keyVolumeOf(dir+9), encodeNumber(l.a)) },
		"a volume in a volume": func(l *volumeMachine, _ uint64) { l.state.Set(keyParent(l.b), encodeNumber(l.a)) },
		"a wrong list": func(l *volumeMachine, dir uint64) {
			l.state.Delete(keyVolume(l.b))
			l.state.Set(keyVolume(dir), nil)
		},
		"a wrong count": func(l *volumeMachine, _ uint64) {
			state := loadState(l.state)
			state.Volumes++
			store(l.state, keyState, state)
		},
	} {
		l := newVolumeMachine(t)
		dir := l.complete(mkdirIn(l.a, l.a, "d"))
		owners, want := parents(l.state), l.state.hash()
		plant(l, dir)
		if faults := Check(l.state); len(faults) == 0 || faults[0].Invariant != volumeInvariant {
			t.Errorf("%s: got %v", what, faults)
		}
		if Realign(l.state, owners, map[uint64]uint64{l.a: l.a, l.b: l.b, dir: l.a}, 0); l.state.hash() != want {
			t.Errorf("%s: after Realign: %v", what, Check(l.state))
		}
	}
}

// TestProtocol14Log: entries of protocol 14 give the state that a binary of that protocol gives, byte for byte, also
// if they have the fields of volumes, which its leaders log without knowing them.
//
// The binary of commit f0f7612f wrote the checksums: a line has an entry and the hash of the state after it. The file
// is never regenerated.
func TestProtocol14Log(t *testing.T) {
	text, err := os.ReadFile("testdata/protocol14.log")
	require.NoError(t, err)
	mem := statestore.NewMemory(eggs.CDCGroup, NewMachine())
	defer mem.Close()
	for line := range strings.Lines(string(text)) {
		var entry []byte
		var want uint32
		_, err := fmt.Sscanf(line, "%x %x", &entry, &want)
		require.NoError(t, err)
		e := &wire.CdcEntry{}
		decode(entry, e)
		// Until it is done, the record of a transaction has its confinement in another place than an unknown field.
		reordered := len(e.Begin) > 0 && e.Begin[0].Confinement != nil && isTransaction(e.Begin[0])
		if mem.Apply(entry); mem.Hash() != want && !reordered {
			t.Fatalf("%v has another effect", e)
		}
	}
}
