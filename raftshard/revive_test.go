package raftshard

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestReviveAgain: clusters that are restored from the same backup, or from backups of each other, must never use an
// id twice. Otherwise disks would take new blocks for late writes of old ones. Each cluster runs for a busy second
// here. Guard: ids continue from the present time; to skip a fixed number of ids would help only once.
func TestReviveAgain(t *testing.T) {
	const second, blocks, numbers = eggs.Time(1e9), 500_000, 200_000 * 256
	now := 1_780_000_000 * second // in 2026
	first := state{time: now, file: 3 << 20, block: 7}
	backups := []state{first}
	last := first
	for i, from := range []int{0, 0, 1, 1, 2, 0, 3} {
		now += 2 * second
		var st state
		st.decode(Revive([]byte{tableState}, backups[from].encode(), now))
		if st.file < last.file || st.block < last.block {
			t.Errorf("restore %d: file %d, block %d; the cluster before came to %d, %d",
				i, st.file, st.block, last.file, last.block)
		}
		st.time, st.file, st.block = now+second, st.file+numbers, st.block+blocks
		backups, last = append(backups, st), st
	}

	// A clock that is far behind does no harm to a first restore.
	var st state
	st.decode(Revive([]byte{tableState}, first.encode(), second))
	if st.block < uint64(first.time)>>10 || st.file < uint64(first.time)>>4 {
		t.Errorf("with a wrong clock: %+v", st)
	}

	st.decode(Revive([]byte{tableState}, first.encode(), 1<<63-1))
	if id := eggs.MakeInodeID(eggs.KindFile, st.file+1<<40); id.Number() != st.file+1<<40 || st.block+1<<40 >= 1<<56 {
		t.Errorf("ids overflow: %+v", st)
	}
}

// seeder is a machine that gives its group the pairs of a backup.
type seeder stored

func (s seeder) Apply(tx statestore.Tx, _ statestore.Entry) any {
	for k, v := range s {
		tx.Set([]byte(k), v)
	}
	return nil
}

func (seeder) Restored(statestore.Reader) {}

// TestReviveEndsSessions: a client from before the restore may have ids that were leased after the backup. It must
// learn that its session has ended, or it can't make files any more. Guard: Revive ends sessions, and no new one has
// the id of one that was opened after the backup, whose requests may still come.
func TestReviveEndsSessions(t *testing.T) {
	b := newBench(t)
	backup := seeder{}
	view := b.g.mem.View()
	view.Scan(nil, nil, false, func(k, v []byte) bool {
		backup[string(k)] = bytes.Clone(v)
		return true
	})
	view.Close()
	open := &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}}
	ask := func(r *wire.ShardRequest) (*wire.ShardReply, error) {
		a, err := b.s.Do(context.Background(), r)
		require.NoError(t, err)
		return a, a.Error.AsError()
	}
	opened := func() uint64 {
		a, err := ask(&wire.ShardRequest{Shard: uint32(b.shard), Verbs: []*wire.Verb{open}})
		require.NoError(t, err)
		return a.Results[0].GetSessionOpened().Session
	}
	file := b.create(t, "x", []byte("x")) // leases ids
	late := opened()

	for k, v := range backup {
		backup[k] = Revive([]byte(k), v, eggs.TimeOf(time.Now()))
	}
	b.g.mem = statestore.NewMemory(b.shard.Group(), backup)
	defer b.g.mem.Close()
	b.g.mem.Apply(nil)
	b.g.machine = NewMachine(b.shard, b.s.key)
	b.g.mem.Reopen(b.g.machine)
	b.s = New(Config{Shard: b.shard, Group: b.g, Machine: b.g.machine})
	if _, err := ask(b.request(file...)); !errors.Is(err, eggs.BadSession) {
		t.Errorf("with an id that was leased after the backup: %v", err)
	}
	if opened() == late {
		t.Error("a new session has the id of one that was opened after the backup")
	}
	view = b.g.mem.View()
	defer view.Close()
	if f := Check(view, b.shard); len(f) > 0 {
		t.Error(f)
	}
}
