package cdc

import (
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// trees is what most of the scenarios below begin with: /a with a file and a directory in it, and /d.
func trees(w *testCluster) (a, d uint64) {
	a, d = w.mkdir(root, "a"), w.mkdir(root, "d")
	w.file(a, "f")
	w.mkdir(a, "in")
	return a, d
}

// directoryScenarios are the transactions that move directories, and those that bring them back.
var directoryScenarios = []scenario{
	{"move", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		return move(a, root, "a", d, "b")
	}, eggs.Other, 5, false},
	{"move over an empty directory", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		w.mkdir(d, "b")
		return move(a, root, "a", d, "b")
	}, eggs.Other, 8, false},
	{"move over an empty directory of the same parent", func(w *testCluster) *wire.CdcRequest {
		a, _ := trees(w)
		return move(a, root, "a", root, "d")
	}, eggs.Other, 5, false},
	{"move over a full directory", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		w.file(w.mkdir(d, "b"), "f")
		return move(a, root, "a", d, "b")
	}, eggs.NotEmpty, 6, false},
	{"move over the parent", func(w *testCluster) *wire.CdcRequest {
		a, _ := trees(w)
		return move(w.lookup(a, "in"), a, "in", root, "a")
	}, eggs.NotEmpty, 6, false},
	{"move over a file", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		w.file(d, "b")
		return move(a, root, "a", d, "b")
	}, eggs.NotDir, 3, false},
	{"move that would replace", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		w.mkdir(d, "b")
		r := move(a, root, "a", d, "b")
		r.GetRenameDirectory().NoReplace = true
		return r
	}, eggs.Exist, 3, false},
	{"move into itself", func(w *testCluster) *wire.CdcRequest {
		a, _ := trees(w)
		return move(a, root, "a", a, "b")
	}, eggs.Loop, 0, false},
	{"move below itself", func(w *testCluster) *wire.CdcRequest {
		a, _ := trees(w)
		return move(a, root, "a", w.lookup(a, "in"), "b")
	}, eggs.Loop, 0, false},
	{"move of another", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		return move(w.lookup(a, "in"), root, "a", d, "b")
	}, eggs.Conflict, 0, false},
	{"move of a name that another directory has", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		w.mkdir(root, "e")
		return move(a, root, "e", d, "b")
	}, eggs.Conflict, 1, false},
	{"move to a directory that was removed", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.quiesce()
		return move(a, root, "a", d, "b")
	}, eggs.NotExist, 0, false},
	{"move of a directory that was removed", func(w *testCluster) *wire.CdcRequest {
		a, d := trees(w)
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.quiesce()
		return move(d, root, "d", a, "b")
	}, eggs.Conflict, 0, false}, // the client repeats its lookup: the name may be another's

	{"resurrect", func(w *testCluster) *wire.CdcRequest {
		_, d := trees(w)
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.quiesce()
		return resurrect(d, root, "d")
	}, eggs.Other, 4, false},
	{"resurrect where the name is taken", func(w *testCluster) *wire.CdcRequest {
		_, d := trees(w)
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.quiesce()
		return resurrect(d, root, "a")
	}, eggs.Exist, 3, false},
	{"resurrect what is there", func(w *testCluster) *wire.CdcRequest {
		_, d := trees(w)
		return resurrect(d, root, "e")
	}, eggs.Conflict, 1, false},
	{"resurrect what is collected", func(w *testCluster) *wire.CdcRequest {
		_, d := trees(w)
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.quiesce()
		require.NoError(w.t, w.collect(d))
		return resurrect(d, root, "d")
	}, eggs.NotExist, 1, false},
	{"resurrect what never was", func(w *testCluster) *wire.CdcRequest {
		return resurrect(uint64(eggs.MakeInodeID(eggs.KindDirectory, 99999)), root, "d")
	}, eggs.NotExist, 0, false},
	{"resurrect in itself", func(w *testCluster) *wire.CdcRequest {
		_, d := trees(w)
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.quiesce()
		return resurrect(d, d, "d")
	}, eggs.NotExist, 0, false},
}
