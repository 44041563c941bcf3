package cdc

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func putMirror(change wire.PutMirror_Change, m *wire.Mirror) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_PutMirror{PutMirror: &wire.PutMirror{Change: change, Mirror: m}}}
}

func follow(volume, token uint64) *wire.CdcRequest {
	return putMirror(wire.PutMirror_CREATE, &wire.Mirror{Volume: volume, Token: token})
}

func takeOver(volume, token uint64) *wire.CdcRequest {
	return putMirror(wire.PutMirror_TAKE_OVER, &wire.Mirror{Volume: volume, Token: token})
}

func setRound(volume, token uint64, round string) *wire.CdcRequest {
	return putMirror(wire.PutMirror_UPDATE, &wire.Mirror{Volume: volume, Token: token, Round: round})
}

func unfollow(volume, token uint64) *wire.CdcRequest {
	return putMirror(wire.PutMirror_REMOVE, &wire.Mirror{Volume: volume, Token: token})
}

func withToken(token uint64, r *wire.CdcRequest) *wire.CdcRequest {
	r.MirrorToken = token
	return r
}

// guardedRequests returns the requests that need the token of the volume v, by their fields. d is a directory in it,
// and gone a removed one.
func guardedRequests(v, d, gone uint64) map[string]*wire.CdcRequest {
	file, anchor := uint64(eggs.MakeInodeID(eggs.KindFile, 9)), uint64(eggs.MakeAnchorID(9))
	edge := &wire.EdgeRef{Time: 1, Target: file, Owned: true}
	return map[string]*wire.CdcRequest{
		"mkdir": mkdirIn(v, v, "new"), "rmdir": rmdir(v, "d", d), "rename_file": rename(v, "f", d, "f", false),
		"rename_directory": move(d, v, "d", v, "e"), "resurrect_directory": resurrect(gone, v, "gone"),
		"link_file": linkFile(file, v, "f"), "anchor_file": anchorFile(v, "f", file), "add_link": addLink(v, "l", anchor),
		"delete_version": {Op: &wire.CdcRequest_DeleteVersion{
			DeleteVersion: &wire.DeleteVersion{Dir: v, Name: "f", Edge: edge},
		}},
		"set_object_lock": {Op: &wire.CdcRequest_SetObjectLock{
			SetObjectLock: &wire.SetObjectLock{Dir: v, Name: "f", Edge: edge, Lock: &wire.ObjectLock{LegalHold: true}},
		}},
	}
}

// unguardedRequests change no replica's tree.
const unguardedRequests = `open_session hard_unlink put_node put_disk put_replicas remove_node put_cluster put_key
	put_backup forget_removed
	make_snapshot remove_snapshot hold_snapshot schedule_snapshots put_mirror`

// TestReplicaTransactions: only the present token begins a transaction in a replica, and no token in a promoted volume.
// A new request must be listed as guarded or as unguarded.
func TestReplicaTransactions(t *testing.T) {
	fields := (&wire.CdcRequest{}).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range fields.Len() {
		name := string(fields.Get(i).Name())
		if slices.Contains(strings.Fields(unguardedRequests), name) {
			continue
		}
		for _, promoted := range []bool{false, true} {
			c := newCatalogMachine(t)
			v := c.must(makeVolume(root, "v")).Id
			d, gone := c.must(mkdirIn(v, v, "d")).Id, c.must(mkdirIn(v, v, "gone")).Id
			c.must(rmdir(v, "gone", gone))
			r := guardedRequests(v, d, gone)[name]
			if r == nil {
				t.Fatalf("%s must be either guarded or unguarded", name)
			}
			c.must(follow(v, 7))
			c.must(takeOver(v, 8))
			c.want(withToken(0, r), eggs.ReadOnly, wire.IsReplica)
			c.want(withToken(7, r), eggs.Permission, wire.MirrorFenced)
			if withToken(8, r); promoted {
				c.must(unfollow(v, 8))
				c.want(r, eggs.Permission, wire.MirrorFenced)
				withToken(0, r)
			}
			c.must(r)
		}
	}
}

// TestMirrorRecord: versions rise with each change of token or state, and a fenced writer changes neither the record
// nor the snapshots. The collector and the operator's snapshots need no token.
func TestMirrorRecord(t *testing.T) {
	c := newCatalogMachine(t)
	v := c.must(makeVolume(root, "v")).Id
	c.want(follow(c.must(mkdirIn(v, v, "d")).Id, 7), eggs.Invalid, "not the root")
	c.want(takeOver(v, 7), eggs.NotExist, "no source")
	first := c.must(follow(v, 7)).Mirror
	c.want(follow(v, 8), eggs.Exist, "already")
	c.clock -= int64(time.Minute)
	second := c.must(takeOver(v, 8)).Mirror
	third := c.must(setRound(v, 8, "r")).Mirror
	if second.Version <= first.Version || third.Version != second.Version || third.Since != first.Since {
		t.Errorf("got %v, %v and %v", first, second, third)
	}
	c.must(makeSnapshot(v, "own"))
	c.must(unlink(v, "f", uint64(eggs.MakeInodeID(eggs.KindFile, 9)), 1))
	for _, r := range []*wire.CdcRequest{
		setRound(v, 7, ""), unfollow(v, 7), withToken(7, makeSnapshot(v, "r")), withToken(7, removeSnapshot(v, "own")),
		withToken(7, holdSnapshot(v, "own", true)), withToken(8, mkdir(root, "outside")),
	} {
		c.want(r, eggs.Permission, wire.MirrorFenced)
	}
	c.must(removeSnapshot(v, "own"))
}

// TestMirrorAndVolumeRemoval: no mirror outlives its volume.
func TestMirrorAndVolumeRemoval(t *testing.T) {
	c := newCatalogMachine(t)
	v := c.must(makeVolume(root, "v")).Id
	c.must(follow(v, 7))
	c.must(makeSnapshot(v, "s"))
	c.want(removeVolume(root, "v", v), eggs.Conflict, "promote") // and not the advice to remove the snapshot
	c.must(removeSnapshot(v, "s"))
	c.must(unfollow(v, 7))
	removal := c.apply(&wire.CdcEntry{Begin: []*wire.CdcRequest{c.numbered(removeVolume(root, "v", v))}}).txn
	c.want(follow(v, 8), eggs.Conflict, "being removed")
	c.done(removal.id, &wire.CdcReply{Id: v})
	c.want(follow(v, 8), eggs.Invalid, "not the root")
}

// TestScheduleOnReplica: a schedule keeps no tree of an unfinished round, and runs although the next round begins at
// once. A client key cannot end a round by taking its name.
func TestScheduleOnReplica(t *testing.T) {
	c := newCatalogMachine(t)
	v := c.must(makeVolume(root, "v")).Id
	c.must(follow(v, 7))
	c.must(setRound(v, 7, "r1"))
	c.must(scheduleSnapshots(v, every("hourly", 2)))
	c.at("2026-12-27 23:30")
	c.runSchedules()
	c.must(makeSnapshot(v, "own"))
	c.must(withKey(5, makeSnapshot(v, "r1")))
	c.wantListed("own r1")
	c.must(withToken(7, removeSnapshot(v, "r1")))
	round := c.must(withToken(7, makeSnapshot(v, "r1"))).Snapshot
	c.must(setRound(v, 7, "r2"))
	all := c.m.Catalog().Snapshots
	if len(all) != 3 || !strings.Contains(all[0].Name, "hourly") || all[0].Epoch != round.Epoch {
		t.Errorf("got %v, want an hourly snapshot in the epoch of %v", all, round)
	}
}

// TestTakeOverAwaitsTransactions: a transaction of the previous writer could change the volume after the takeover had
// returned, and so after a promotion had compared the tree with its last round.
func TestTakeOverAwaitsTransactions(t *testing.T) {
	withShards(t, func(w *testCluster, _ *realShards) {
		v := w.volume("v")
		file := w.file(v, "f")
		d := w.mkdir(v, "d")
		w.want(w.do(follow(v, 7)), eggs.Other)
		w.quiesce()
		var taken <-chan *wire.CdcReply
		var once sync.Once
		w.inject(fault{"", func(w *testCluster, _ int) {
			w.before = func(int, *wire.ShardRequest) error {
				once.Do(func() {
					if taken = w.later(takeOver(v, 8)); answered(taken) {
						t.Error("the takeover has returned during a transaction")
					}
				})
				return nil
			}
		}}, 0)
		w.want(w.do(withToken(7, rename(v, "f", d, "f", false))), eggs.Other)
		if w.want(<-taken, eggs.Other); w.lookup(d, "f") != file {
			t.Error("the file has not moved")
		}
	})
}

// TestCheckFindsWrongMirrors plants each fault of invariant 63.
func TestCheckFindsWrongMirrors(t *testing.T) {
	for name, plant := range map[string]func(m *wire.Mirror) (key uint64){
		"another key":      func(m *wire.Mirror) uint64 { return m.Volume + 1 },
		"no volume":        func(m *wire.Mirror) uint64 { m.Volume = root; return root },
		"no token":         func(m *wire.Mirror) uint64 { m.Token = 0; return m.Volume },
		"a future version": func(m *wire.Mirror) uint64 { m.Version++; return m.Volume },
	} {
		c := newCatalogMachine(t)
		m := c.must(follow(c.must(makeVolume(root, "v")).Id, 7)).Mirror
		store(c.state, keyMirror(plant(m)), m)
		if faults := Check(c.state); len(faults) != 1 || faults[0].Invariant != mirrorInvariant {
			t.Errorf("%s: got %v", name, faults)
		}
	}
}

// TestRealignMirrors: after salvage no round overwrites a promoted volume, no volume is read-only without a mirror, and
// the next version is later than that of every guard.
func TestRealignMirrors(t *testing.T) {
	const hour = int64(time.Hour)
	for name, k := range map[string]struct {
		follows bool
		later   int64
		stage   wire.GuardVolume_Stage
		want    string
	}{
		"a missed takeover":         {true, hour, wire.GuardVolume_READ_ONLY, "STARTING"},
		"a missed promotion":        {true, hour, wire.GuardVolume_OPEN, "PROMOTING"},
		"an earlier promotion":      {true, -hour, wire.GuardVolume_OPEN, "STARTING"},
		"a missed mirror":           {false, hour, wire.GuardVolume_READ_ONLY, "PROMOTING"},
		"a shard that is not open":  {false, -hour, wire.GuardVolume_CLOSING, "PROMOTING"},
		"a mirror that is complete": {false, hour, wire.GuardVolume_OPEN, ""},
	} {
		c := newCatalogMachine(t)
		v := c.must(makeVolume(root, "v")).Id
		if k.follows {
			c.must(follow(v, 7))
		}
		g := &wire.GuardVolume{Volume: v, Version: c.clock + k.later, Stage: k.stage}
		RealignMirrors(c.state, []*wire.GuardVolume{g})
		c.state.commit()
		c.checkInvariants()
		got, next := "", follow(v, 8)
		if m := mirrorOf(c.state, v); m != nil {
			got, next = m.State.String(), takeOver(v, 8)
		}
		c.session = c.open()
		if m := c.must(next).Mirror; got != k.want || m.Version <= g.Version {
			t.Errorf("%s: the state was %q, want %q; then %v", name, got, k.want, m)
		}
	}
}
