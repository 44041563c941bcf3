package cdc

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// verbs is what the model makes of a step: its verbs, all or none.
func (m *namespace) verbs(r *wire.ShardRequest) (results []*wire.Result, no *wire.Error) {
	before := m.dirs
	if len(r.Verbs) > 1 {
		m.dirs = map[uint64]*modelDir{}
		for id, d := range before {
			if uint32(eggs.InodeID(id).Shard()) == r.Shard {
				d = d.clone()
			}
			m.dirs[id] = d
		}
	}
	var locked *wire.EdgeSeen
	for _, v := range r.Verbs {
		m.time++
		if e := v.GetCreateEdge(); e != nil && e.Target == 0 {
			v = &wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: &wire.CreateEdge{
				Dir: e.Dir, Name: e.Name, ReplaceFile: e.ReplaceFile, Target: locked.Target, Usage: locked.Usage,
			}}}
			if eggs.InodeID(locked.Target).IsDir() {
				m.dirs = before
				return nil, refusal("model.Do", eggs.CrossDir, locked.Target, "", "")
			}
		}
		if o := v.GetRemoveOwner(); o != nil && o.Time == 0 {
			v = removeOwner(locked, &wire.Rmdir{Plain: o.Plain})
		}
		result, no := m.verb(&wire.ShardRequest{Shard: r.Shard, Verbs: []*wire.Verb{v}}, r.Fence.Transaction)
		if no != nil {
			if m.dirs, results = before, nil; result != nil {
				results = append(results, result)
			}
			return results, no
		}
		locked, results = result.GetEdgeSeen(), append(results, result)
	}
	return results, nil
}

func (d *modelDir) clone() *modelDir {
	c := *d
	c.edges, c.snapshots = maps.Clone(d.edges), slices.Clone(d.snapshots)
	for name, e := range c.edges {
		own := *e
		c.edges[name] = &own
	}
	return &c
}

// neighbours makes /d and /e. The first directories are in one shard, which is not the root's.
func neighbours(w *testCluster) (d, e uint64) {
	d, e = w.mkdir(root, "d"), w.mkdir(root, "e")
	if s := eggs.InodeID(d).Shard(); s != eggs.InodeID(e).Shard() || s == eggs.Root.Shard() {
		w.t.Fatalf("%x and %x are not in a shard of their own", d, e)
	}
	return d, e
}

// movesFile makes the file /d/a, and asks for /e/b.
func movesFile(w *testCluster) *wire.CdcRequest {
	d, e := neighbours(w)
	w.file(d, "a")
	return rename(d, "a", e, "b", false)
}

// removesSub makes /d/sub, and asks for its removal.
func removesSub(w *testCluster) *wire.CdcRequest {
	d := w.mkdir(root, "d")
	return rmdir(d, "sub", w.mkdir(d, "sub"))
}

func makesSub(w *testCluster) *wire.CdcRequest { return mkdir(w.mkdir(root, "d"), "sub") }

func makesTakenSub(w *testCluster) *wire.CdcRequest {
	r := makesSub(w)
	w.file(r.GetMkdir().Dir, "sub")
	return r
}

// oneStepScenarios are the transactions within one shard.
var oneStepScenarios = []scenario{
	{"one-step mkdir", makesSub, eggs.Other, 1, false},
	{"one-step mkdir with a preallocated inode", makesSub, eggs.Other, 1, true},
	{"one-step mkdir of a taken name", makesTakenSub, eggs.Exist, 1, false},
	{"one-step mkdir of a taken name with a preallocated inode", makesTakenSub, eggs.Exist, 1, true},
	{"one-step rmdir", removesSub, eggs.Other, 1, false},
	{"one-step rmdir of a full directory", func(w *testCluster) *wire.CdcRequest {
		r := removesSub(w)
		w.file(r.GetRmdir().Target, "f")
		return r
	}, eggs.NotEmpty, 1, false},
	{"one-step rmdir of another", func(w *testCluster) *wire.CdcRequest {
		r := removesSub(w)
		r.GetRmdir().Target = w.mkdir(root, "e")
		return r
	}, eggs.Conflict, 1, false},
	{"one-step rename over a file", func(w *testCluster) *wire.CdcRequest {
		r := movesFile(w)
		w.file(r.GetRenameFile().ToDir, "b")
		return r
	}, eggs.Other, 1, false},
	{"one-step rename that would replace", func(w *testCluster) *wire.CdcRequest {
		r := movesFile(w)
		w.file(r.GetRenameFile().ToDir, "b")
		r.GetRenameFile().NoReplace = true
		return r
	}, eggs.Exist, 1, false},
	{"one-step rename over a directory", func(w *testCluster) *wire.CdcRequest {
		r := movesFile(w)
		w.mkdir(r.GetRenameFile().ToDir, "b")
		return r
	}, eggs.IsDir, 1, false},
	{"one-step rename of a directory as a file", func(w *testCluster) *wire.CdcRequest {
		d, e := neighbours(w)
		w.mkdir(d, "a")
		return rename(d, "a", e, "b", true)
	}, eggs.CrossDir, 1, false},
}

// TestOneStepLeavesTheSame: in the real shards, one step leaves the same names, snapshots and usage as the steps of the
// version before, and gives the same answer.
func TestOneStepLeavesTheSame(t *testing.T) {
	for _, sc := range oneStepScenarios {
		t.Run(sc.name, func(t *testing.T) {
			var dumps []string
			for _, version := range []uint32{wire.SmallFilesVersion - 1, wire.SmallFilesVersion} {
				synctest.Test(t, func(t *testing.T) {
					dump, _ := sc.run(t, newWorldAt(t, newRealShards(t), version), faults[0], 1)
					dumps = append(dumps, dump)
				})
			}
			if dumps[0] != dumps[1] {
				t.Errorf("left\n%s\nwant\n%s", dumps[1], dumps[0])
			}
		})
	}
}

// TestVersionRisesInTransaction: a transaction that began with several steps is replayed with them, although the
// cluster has one-step transactions by then. One step under the number of the first would get that step's answer.
func TestVersionRisesInTransaction(t *testing.T) {
	for name, setup := range map[string]func(*testCluster) *wire.CdcRequest{
		"mkdir": makesSub, "rmdir": removesSub, "rename": movesFile,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorldAt(t, newRealShards(t), wire.SmallFilesVersion-1)
				r := setup(w)
				w.quiesce()
				h := blockSteps(w, func(r *wire.ShardRequest) bool { return r.GetFence().GetStep()>>8 == stageSecond })
				reply := w.later(r)
				w.migrate()
				w.group.lead(1)
				h.release()
				time.Sleep(time.Second)
				if !answered(reply) {
					t.Error("the replay does not end")
				}
				w.want(<-reply, eggs.Other)
				w.checkInvariants()
			})
		})
	}
}

// TestRmdirTime: the answer to an rmdir has the parent's new mtime, which clients cache.
func TestRmdirTime(t *testing.T) {
	for name, setup := range map[string]func(*testCluster) *wire.CdcRequest{"one": removesSub, "three": removesD} {
		withRegistrations(t, name, func(t *testing.T, w *testCluster, s *realShards) {
			r := setup(w)
			reply, dir := w.want(w.do(r), eggs.Other), r.GetRmdir().Dir
			a := s.query(&wire.ShardQuery{
				Shard: uint32(eggs.InodeID(dir).Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{dir}}},
			})
			require.NoError(t, a.Error.AsError())
			if got := a.GetStat().Attrs[0]; got.Mtime != reply.Time || got.Ctime != reply.Time {
				t.Errorf("answered %v, and the parent has %v", reply, got)
			}
		})
	}
}
