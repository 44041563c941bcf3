package statestore

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
)

// Seed gives a group that has no state the pairs that next returns, until it returns io.EOF. The state is said to
// be that of the entry at index, a configuration. It is durable after the next Flush.
func (g *Group) Seed(
	index, term uint64, conf raft.Configuration, next func() (k, v []byte, err error),
) error {
	if g.AppliedIndex() != 0 {
		return eggs.E("statestore.Seed", eggs.Exist, "group "+g.id.String()+" has a state")
	}
	if err := g.loadPairs(next); err != nil {
		return err
	}
	meta := &groupMeta{index: index, term: term, confIndex: index, conf: raft.EncodeConfiguration(conf)}
	b := g.store.db.NewBatch()
	defer b.Close()
	if err := errors.Join(g.putMeta(b, meta), g.store.db.Apply(b, pebble.NoSync)); err != nil {
		return g.store.fault("statestore.Seed", err)
	}
	g.meta.Store(meta)
	return nil
}

// SeedTables is Seed for a large state. fill adds the pairs in increasing order of their keys. They are written to
// tables directly, and are durable when it returns.
func (g *Group) SeedTables(
	index, term uint64, conf raft.Configuration, fill func(add func(k, v []byte) error) error,
) error {
	const op = "statestore.SeedTables"
	g.apply.Lock()
	defer g.apply.Unlock()
	if g.AppliedIndex() != 0 {
		return eggs.E(op, eggs.Exist, "group "+g.id.String()+" has a state")
	}
	meta := &groupMeta{index: index, term: term, confIndex: index, conf: raft.EncodeConfiguration(conf)}
	t, err := g.stage(meta, fill)
	if err == nil {
		defer t.removeTables()
		err = g.ingest(t)
	}
	if err != nil {
		return g.store.fault(op, err)
	}
	return nil
}

// Append applies a command that is in no log, as the next entry. It is for a state that Raft will never use again, or
// one that was seeded and has no log yet. Calls must not overlap.
func (g *Group) Append(data []byte) any {
	answer, _ := g.TryAppend(data, nil)
	return answer
}

// TryAppend is Append with the errors of TryAlone.
func (g *Group) TryAppend(data []byte, bugs *bug.Log) (any, error) {
	m := g.meta.Load()
	return g.TryAlone(&raft.Log{Index: m.index + 1, Term: m.term, Type: raft.LogCommand, Data: data}, bugs)
}

// ErrHung says that an entry does not return. Its group can't be used any more.
var ErrHung = errors.New("an entry does not return")

// hungAfter is longer than any entry takes, apart from its waits for the store.
const hungAfter = 30 * time.Second

// TryAlone applies one entry to a state that has no other replica. After a caught panic the entry has no effect, and
// the machine reads the state again. With bugs, it may also fail with ErrHung.
func (g *Group) TryAlone(l *raft.Log, bugs *bug.Log) (answer any, err error) {
	if bugs == nil {
		return g.Apply(l), nil
	}
	done, label := make(chan error, 1), fmt.Sprintf("apply entry %d of group %s alone", l.Index, g.id)
	var answers []any
	go func() {
		bug.Label(label)
		var caught *bug.Error
		if answers, _, caught = g.TryBatch([]*raft.Log{l}, bugs); caught != nil {
			done <- caught
		}
		close(done)
	}()
	for checks := 1; ; checks++ { // they are counted, since the process may have been suspended
		select {
		case err := <-done:
			if err != nil {
				g.restored() // not in the goroutine, which may return from a hang after the store is closed
				return nil, err
			}
			return answers[0], nil
		case <-time.After(time.Second):
		}
		if checks%int(hungAfter/time.Second) == 0 && bugs.Hung(label) != nil {
			return nil, ErrHung
		}
	}
}
