package raftshard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func (x *linkShard) epochStep(want eggs.Kind, step *wire.EpochStep) *wire.ShardReply {
	x.t.Helper()
	return x.send(want, &wire.ShardRequest{Shard: uint32(x.shard), Epoch: step})
}

func (x *linkShard) start(want eggs.Kind, epoch uint64) {
	x.t.Helper()
	x.epochStep(want, &wire.EpochStep{Kind: wire.EpochStep_START, Epoch: epoch, HoldNs: int64(time.Hour)})
}

func (x *linkShard) confirm(want eggs.Kind, epoch uint64) {
	x.t.Helper()
	x.epochStep(want, &wire.EpochStep{Kind: wire.EpochStep_CONFIRM, Epoch: epoch})
}

func (x *linkShard) pin(epoch uint64) {
	x.t.Helper()
	x.start(succeeds, epoch)
	x.confirm(succeeds, epoch)
}

// unpin sends one UNPIN, and reports whether there is more to prune.
func (x *linkShard) unpin(closed uint64, pinned ...uint64) (more bool) {
	x.t.Helper()
	return x.epochStep(succeeds, &wire.EpochStep{Kind: wire.EpochStep_UNPIN, Epoch: closed, Pinned: pinned}).MoreToPrune
}

func (x *linkShard) wantEpochs(current uint64, pinned ...uint64) {
	x.t.Helper()
	if is, are := Epochs(x.records()); is != current || !slices.Equal(are, pinned) {
		x.t.Fatalf("the shard is in epoch %d and pins %v, want %d and %v", is, are, current, pinned)
	}
}

func (x *linkShard) statAt(id, epoch uint64) *wire.Attr {
	x.t.Helper()
	v := &wire.Stat{Ids: []uint64{id}, Epoch: epoch}
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Stat{Stat: v}}).GetStat().Attrs[0]
}

func (x *linkShard) lookupAt(name string, epoch uint64) *wire.ShardAnswer {
	x.t.Helper()
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Lookup{
		Lookup: &wire.Lookup{Dir: x.dir, Name: name, Epoch: epoch},
	}})
}

// wantAtEpoch checks the content that a name had at an epoch; "": it did not exist.
func (x *linkShard) wantAtEpoch(name string, epoch uint64, want string) {
	x.t.Helper()
	got := ""
	if e := x.lookupAt(name, epoch).GetLookup(); e != nil {
		var err error
		got, err = x.text(x.statAt(e.Target, epoch).Id, 0, 0)
		require.NoError(x.t, err)
	}
	if got != want {
		x.t.Fatalf("at epoch %d %s has %q, want %q", epoch, name, got, want)
	}
}

// failover replaces the leader by one that knows only the state.
func (x *linkShard) failover() {
	x.g.machine = NewMachine(x.shard, x.g.machine.key)
	x.g.mem.Reopen(x.g.machine)
	x.s = New(Config{Shard: x.shard, Group: x.g, Machine: x.g.machine, Version: func() uint32 { return wire.MaxVersion }})
}

func countKeys(r statestore.Reader, table byte) (n int) {
	r.Scan([]byte{table}, []byte{table + 1}, false, func(_, _ []byte) bool {
		n++
		return true
	})
	return n
}

// TestEpochHoldsChanges: between START and CONFIRM changes wait, and queries do not.
func TestEpochHoldsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLinkShard(t, 1)
		x.start(succeeds, 1)
		began, done := time.Now(), make(chan bool, 1)
		go func() { done <- x.publish(x.dir, "a", textVerb(0, "a")) != 0 }()
		if synctest.Wait(); len(done) > 0 || x.lookup("a") != nil {
			t.Fatal("a change was not held back")
		}
		x.confirm(succeeds, 1)
		if <-done; time.Since(began) > 0 {
			t.Error("CONFIRM did not end the hold")
		}
		x.wantAtEpoch("a", 1, "")
	})
}

// TestConfirmAfterChange: a hold ends by itself, since the coordinator may be gone, and a new leader does not know it.
// CONFIRM has to notice the changes that passed.
func TestConfirmAfterChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLinkShard(t, 1)
		x.start(succeeds, 1)
		began := time.Now()
		if x.publish(x.dir, "a"); time.Since(began) != maxEpochHold {
			t.Errorf("the hold lasted %v", time.Since(began))
		}
		x.confirm(eggs.Conflict, 1)

		x.start(succeeds, 2)
		x.failover()
		x.confirm(succeeds, 2)

		x.start(succeeds, 3)
		x.failover()
		x.publish(x.dir, "b")
		x.confirm(eggs.Conflict, 3)
		x.failover()
		x.start(succeeds, 3) // a repetition does not move the start
		x.confirm(eggs.Conflict, 3)
	})
}

// TestLateEpochSteps: the steps of a deposed coordinator may arrive at any time. They neither pin an abandoned epoch,
// nor release a later one.
func TestLateEpochSteps(t *testing.T) {
	x := newLinkShard(t, 1)
	x.confirm(eggs.Conflict, 1)
	x.unpin(1)
	x.start(eggs.Stale, 1)
	x.wantEpochs(1)
	x.pin(3)
	x.start(eggs.Stale, 2)
	x.unpin(2)
	x.wantEpochs(3, 3)
	x.unpin(3)
	x.unpin(3, 3)
	x.start(eggs.Stale, 3)
	x.confirm(eggs.Conflict, 3)
	x.wantEpochs(3)
	if kind := eggs.Kind(x.lookupAt("a", 3).Error.GetKind()); kind != eggs.Stale {
		t.Errorf("a query of an unpinned epoch: %v", kind)
	}
	before := x.g.mem.Hash()
	if x.unpin(3); x.g.mem.Hash() != before {
		t.Error("an UNPIN without an effect was logged")
	}
	r := x.request(symlinkVerb(x.dir, "a"))
	r.Epoch = &wire.EpochStep{Kind: wire.EpochStep_START, Epoch: 9}
	x.send(eggs.Invalid, r)
}

// TestEpochStepInOldEntry: a leader of protocol 15 logged the fields that it did not know, and ignored them. A newer
// replica once refused such an entry, so that the two diverged.
func TestEpochStepInOldEntry(t *testing.T) {
	b := newBenchAt(t, wire.SnapshotsVersion-1)
	r := b.request(symlinkVerb(uint64(eggs.Root), "a"))
	r.Epoch = &wire.EpochStep{Kind: wire.EpochStep_START, Epoch: 1}
	reply := b.g.apply(encode(&wire.ShardEntry{Version: wire.SnapshotsVersion - 1, Request: r})).(*wire.ShardReply)
	view := b.g.mem.View()
	defer view.Close()
	if reply.Error != nil || len(reply.Results) != 1 || countKeys(view, tableEpochs) > 0 {
		t.Errorf("got %v", reply)
	}
}

// TestProtocol15Logs is TestProtocol7Logs for protocol 15. The binary of commit f7b8b6b9 wrote the file from runs of
// TestRandom. It is never regenerated.
func TestProtocol15Logs(t *testing.T) {
	eachLog(t, "testdata/protocol15.log.gz", func(t *testing.T, log string) { replayLog(t, log) })
}

// TestSavedRecords: only the first change after a pinned epoch saves a record. It stays while any of its epochs is
// pinned, and goes with its inode.
func TestSavedRecords(t *testing.T) {
	x := newLinkShard(t, 1)
	file := x.publish(x.dir, "a")
	check := func(saved int, modes map[uint64]uint32) {
		t.Helper()
		if n := countKeys(x.records(), tableSaved); n != saved {
			t.Fatalf("%d records are saved, want %d", n, saved)
		}
		for epoch, want := range modes {
			if got := x.statAt(file, epoch).Mode; got != want {
				t.Fatalf("at epoch %d the mode is %o, want %o", epoch, got, want)
			}
		}
	}
	x.want(succeeds, chmodVerb(file, 1))
	x.pin(1)
	x.pin(2)
	x.want(succeeds, chmodVerb(file, 7))
	x.want(succeeds, chmodVerb(file, 2))
	x.pin(3)
	x.want(succeeds, chmodVerb(file, 3))
	x.pin(4)
	check(2, map[uint64]uint32{1: 1, 2: 1, 3: 2, 4: 3})
	x.unpin(4, 1, 3, 4)
	check(2, map[uint64]uint32{1: 1, 3: 2, 4: 3})
	x.unpin(4, 3, 4)
	check(1, map[uint64]uint32{3: 2, 4: 3})

	young, e := x.publish(x.dir, "young"), x.unlink("a")
	if x.statAt(young, 4).Id != 0 {
		t.Error("an epoch shows a later file")
	}
	x.remove(succeeds, x.dir, x.edges(x.dir, e.Name)[0], 4)
	check(1, nil) // that of the directory
	x.unpin(4)
	if check(0, nil); countKeys(x.records(), tableSavedFor) > 0 {
		t.Error("keys of the index are left")
	}
}

// TestPruneInPortions: no entry prunes more than prunePerEntry records, and the last leaves nothing.
func TestPruneInPortions(t *testing.T) {
	x := newLinkShard(t, 1)
	var files []uint64
	for len(files) <= prunePerEntry {
		var verbs []*wire.Verb
		for i := range 50 {
			verbs = append(verbs, symlinkVerb(x.dir, fmt.Sprint(len(files)+i)))
		}
		for _, r := range x.do(t, verbs...).Results {
			files = append(files, r.GetSymlinkMade().Id)
		}
	}
	x.pin(1)
	for part := range slices.Chunk(files, 50) {
		var verbs []*wire.Verb
		for _, id := range part {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: &wire.SetAttr{Id: id, Set: setUID, Uid: 7}}})
		}
		x.do(t, verbs...)
	}
	if more := x.unpin(1); !more || countKeys(x.records(), tableSaved) != len(files)-prunePerEntry {
		t.Fatalf("more is %v, and %d records are left", more, countKeys(x.records(), tableSaved))
	}
	x.failover()
	if more, all := x.unpin(1), x.records(); more || countKeys(all, tableSaved)+countKeys(all, tableSavedFor) > 0 {
		t.Errorf("more is %v, and %d records are left", more, countKeys(all, tableSaved))
	}
}

// TestCheckFindsWrongEpochs plants errors in the epochs, in saved records and in their index.
func TestCheckFindsWrongEpochs(t *testing.T) {
	x := newLinkShard(t, 1)
	file := x.publish(x.dir, "a")
	x.pin(2)
	x.pin(4)
	x.want(succeeds, chmodVerb(file, 1))
	saved, index := key2(tableSaved, file, uint64(4)), key2(tableSavedFor, uint64(4), file)
	epochs := func(f func(*EpochsRecord)) func(stored) { return func(s stored) { change(s, []byte{tableEpochs}, f) } }
	record := func(k []byte, f func(*FileRecord)) func(stored) { return func(s stored) { change(s, k, f) } }
	lose := func(k []byte) func(stored) { return func(s stored) { delete(s, string(k)) } }
	indexAt := func(epoch uint64) func(stored) {
		return func(s stored) { s[string(key2(tableSavedFor, epoch, file))] = s[string(index)] }
	}
	for _, c := range []struct {
		want  string
		plant func(stored)
	}{
		{"pinned epochs are out of order", epochs(func(e *EpochsRecord) { slices.Reverse(e.Pinned) })},
		{"later than the current one, 3", epochs(func(e *EpochsRecord) { e.Current = 3 })},
		{"start times", epochs(func(e *EpochsRecord) { e.Starts = e.Starts[:1] })},
		{"start times", epochs(func(e *EpochsRecord) { e.Starts[1] = notEnded })},
		{"to be pruned", epochs(func(e *EpochsRecord) { e.Unpinned = []uint64{2} })},
		{"changed in epoch 5", record(key1(tableFile, file), func(f *FileRecord) { f.Epoch = 5 })},
		{"changed in epoch 5", func(s stored) {
			change(s, key1(tableDirectory, x.dir), func(d *DirectoryRecord) { d.Epoch = 5 })
		}},
		{"does not refer to it", record(key1(tableFile, file), func(f *FileRecord) { f.Saved = false })},
		{"is gone", lose(key1(tableFile, file))},
		{"overlaps", record(key1(tableFile, file), func(f *FileRecord) { f.Epoch = 3 })},
		{"is indexed at epoch 2", func(s stored) {
			indexAt(2)(s)
			lose(index)(s)
			record(saved, func(f *FileRecord) { f.Epoch = 2 })(s)
		}},
		{"is missing", lose(saved)},
		{"has 0 keys", lose(index)},
		{"has 2 keys", indexAt(2)},
		{"which was released", indexAt(3)},
	} {
		s := x.records()
		c.plant(s)
		if faults := Check(s, x.shard); !slices.ContainsFunc(faults, func(f *wire.Fault) bool {
			return f.Invariant == epochInvariant && strings.Contains(f.Text, c.want)
		}) {
			t.Errorf("got %v, want %q", faults, c.want)
		}
	}
}
