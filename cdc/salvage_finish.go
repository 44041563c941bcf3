package cdc

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
)

// finishTimeout bounds one transaction in Finish. Without a network it takes milliseconds.
const finishTimeout = time.Minute

// Finish runs the unfinished transactions of an offline copy, one at a time, and describes them. A transaction in which
// bugs catches a panic is dropped: the shards keep the steps that they have applied. named is as for DropClaimed.
//
// Finish applies no entry to m, since the entry that ends a transaction may be what has stopped the group. The caller
// deletes the records with DropFinished, and calls Realign.
func Finish(m *Machine, shards Shards, named func(dir uint64) bool, bugs *bug.Log) (ran, dropped []string, err error) {
	c := &CDC{machine: m, shards: shards, log: slog.New(slog.DiscardHandler), jitter: randomJitter, offline: true}
	var requests, inodes []*transaction
	for _, t := range m.after(0) {
		if isPreallocated(t.rec) {
			inodes = append(inodes, t)
		} else {
			requests = append(requests, t)
		}
	}
	used := map[uint64]bool{} // the preallocated inodes of the mkdirs that have ended
	for _, t := range append(requests, inodes...) {
		if used[t.id] || m.stateOf(t) == inodeClaimed && named(t.rec.Id) {
			continue
		}
		var ended bool
		caught := bugs.Catch(func() { ended = c.performAlone(t) })
		switch {
		case caught != nil:
			dropped = append(dropped, fmt.Sprintf("the remaining steps of %s: %v", t.describe(), caught))
		case !ended:
			return nil, nil, eggs.E("cdc.Finish", eggs.Timeout, t.describe()+" does not end")
		case !isPreallocated(t.rec):
			used[t.rec.Spare] = true
			ran = append(ran, t.describe())
		}
	}
	return ran, dropped, nil
}

// performAlone runs a transaction's steps in an engine of its own, so that a panic damages no other transaction.
func (c *CDC) performAlone(t *transaction) (ended bool) {
	ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
	defer cancel()
	e := newEngine(ctx, c)
	e.expectSteps(t)
	_, ended = e.perform(t)
	return ended
}

// describe names a transaction for an operator: its number, its operation, and the first name that it works on.
func (t *transaction) describe() string {
	if isPreallocated(t.rec) {
		return fmt.Sprintf("transaction %d (preallocated inode %s)", t.id, eggs.InodeID(t.rec.Id))
	}
	request, at := t.rec.Request.ProtoReflect(), t.resources()[0]
	operation := request.WhichOneof(request.Descriptor().Oneofs().ByName("op")).Name()
	return fmt.Sprintf("transaction %d (%s of %q in directory %s)", t.id, operation, at.name, eggs.InodeID(at.dir))
}
