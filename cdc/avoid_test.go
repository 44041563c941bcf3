package cdc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/wire"
)

// New directories pass through all shards in turn, so a stopped shard made mkdir hang everywhere.
func TestMkdirAvoidsLeaderlessShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newNamespace())
		first := eggs.InodeID(w.mkdir(root, "first")).Shard() // an inode is preallocated there now
		avoided := func(s eggs.ShardID) bool { return s != eggs.Root.Shard() && s-first < 3 }
		w.group.at().cdc.leaderless = avoided
		in := 0
		for i := range 4 * maxTogether {
			if avoided(eggs.InodeID(w.mkdir(root, fmt.Sprint(i))).Shard()) {
				in++
			}
		}
		if in > 0 {
			t.Errorf("%d directories are in those shards", in)
		}
		w.quiesce()
		w.checkInvariants()
	})
	all := make([]byte, eggs.Shards)
	for s := range all {
		all[s] = byte(s)
	}
	if avoids(all, 7) {
		t.Error("an entry that avoids all shards would never be applied")
	}
}

// The collector's requests for files of a stopped shard would fill the coordinator with transactions that can't end.
func TestTransactionsNeedLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newRealShards(t))
		var dir uint64
		for i := 0; dir == 0 || eggs.InodeID(dir).Shard() == eggs.Root.Shard(); i++ {
			dir = w.mkdir(root, fmt.Sprint(i))
		}
		file := w.file(dir, "f")
		answered := w.number(mkdir(dir, "answered"))
		id := w.until(answered).Id
		w.quiesce()
		var elected atomic.Bool
		c := w.group.at().cdc
		c.leaderless = func(s eggs.ShardID) bool { return s == eggs.InodeID(dir).Shard() && !elected.Load() }
		if reply, err := w.try(answered); reply.GetId() != id {
			t.Errorf("the retry of an answered request: %v, %v", reply, err)
		}
		c.query = func(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error) {
			return &wire.ShardAnswer{Answer: &wire.ShardAnswer_Lookup{Lookup: &wire.Entry{Target: dir}}}, nil
		}
		for _, r := range []*wire.CdcRequest{
			rmdir(root, "d", 0), mkdir(dir, "d"), rmdir(root, "d", dir), rename(root, "a", dir, "b", false), unlink(root, "moved", file, 1),
		} {
			if _, err := w.try(w.number(r)); !errors.Is(err, eggs.Unavailable) || c.machine.unfinished() > 0 {
				t.Errorf("%v: %v, and %d transactions", r, err, c.machine.unfinished())
			}
		}
		time.AfterFunc(electionWait/2, func() { elected.Store(true) })
		if reply, err := w.try(w.number(mkdir(dir, "d"))); err != nil || reply.Error != nil {
			t.Errorf("during an election: %v, %v", reply, err)
		}
	})
}

// panickingShards stands for a bug in the engine.
type panickingShards struct{}

func (panickingShards) Do(context.Context, *wire.ShardRequest) (*wire.ShardReply, error) {
	panic("planted")
}

// A panic in the engine stops its replica, and the next leader finishes the transaction.
func TestEnginePanicStopsReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newRealShards(t))
		var cause atomic.Pointer[bug.Error]
		c := w.group.replicas[1].cdc
		c.shards, c.bugs = panickingShards{}, bug.NewLog(io.Discard)
		c.stop = func(e *bug.Error) {
			cause.Store(e)
			w.group.lead(2)
		}
		w.group.lead(1)
		id := w.mkdir(root, "d")
		if w.lookup(root, "d") != id || cause.Load().Func != "cdc.panickingShards.Do" {
			t.Errorf("made %x, after %v", id, cause.Load())
		}
		w.quiesce()
		w.checkInvariants()
	})
}
