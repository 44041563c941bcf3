package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/lease"
)

// firstWithSnapshots is the first of the seeds whose runs have named snapshots. They have fewer of the other actors,
// which work more slowly, and fewer random faults, so that about ten epochs succeed.
const firstWithSnapshots Seed = 2_000_000

func (s Seed) hasSnapshots() bool { return s >= firstWithSnapshots }

// snapshotModel is what a run knows of its named snapshots.
type snapshotModel struct {
	journal   *journal // nil in a run without any
	bystander *actor   // for changeSoon
	counts    [snapshotEvents]atomic.Int64
	permanent atomic.Bool // one exists that stays until the actors have finished

	// World.mu guards these.
	missed [eggs.Groups][]missedStep
	calls  []*snapshotCall
}

// What a run with snapshots counts, to show that it has exercised them.
const (
	snapshotsMade  = iota
	wholeReads     // of a snapshot's tree
	staleReads     // that found it removed
	lateAnswers    // correct ones for a removed snapshot
	joins          // of files
	versionDeleted // by DeleteVersion
	versionKept    // DeleteVersion was refused for a snapshot
	purgeRefused   // a removal without clearance was refused for a snapshot
	snapshotEvents
)

func (w *World) noteEvent(event int) { w.snapshots.counts[event].Add(1) }

// snapshotCall is one call of MakeSnapshot.
type snapshotCall struct {
	name    string
	began   time.Duration
	refused atomic.Bool // it has failed, and not with Indeterminate

	// The instants of the call with which all answers so far agree; nil before the first. journal.mu guards it.
	instants []time.Duration
}

// setUpTrees makes some nested directories in several shards, which dirsClient actors will move.
func (c *actor) setUpTrees() {
	for _, volume := range append([]eggs.InodeID{0}, c.w.volumes.roots...) {
		dirs := c.w.volumes.dirs[volume]
		for i := range 5 - len(c.w.volumes.roots) {
			if c.to(2) == 0 {
				c.skipShard()
			}
			a, err := c.Mkdir(c.w.ctx, pick(c.stream, dirs), string(rune('p'+i)), client.CreateOptions{})
			c.checkError("mkdir", err)
			dirs = append(dirs, a.ID)
		}
		c.w.volumes.dirs[volume] = dirs
	}
}

// skipShard uses up the ids of directories that the coordinator takes from one shard, by mkdirs that fail.
func (c *actor) skipShard() {
	const together = 32
	for range together {
		_, _ = c.Mkdir(c.w.ctx, eggs.Root, "one", client.CreateOptions{})
	}
}

// firstDir returns one of the directories of setUpTrees, or sometimes any other.
func (c *actor) firstDir() eggs.InodeID {
	if c.to(5) == 0 {
		return c.anyDir()
	}
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	return pick(c.stream, c.w.volumes.dirs[c.home][:6-len(c.w.volumes.roots)])
}

// startSnapshotClients starts the actors that create, remove and read snapshots until ctx ends.
func (w *World) startSnapshotClients(ctx context.Context, all *sync.WaitGroup) {
	for i := range 3 {
		c := w.client(uint64(100 + i))
		all.Go(func() {
			defer c.Close()
			c.settleIn(i, i == 0 && w.seed.one(2, 'V', c.id))
			c.snapshotsClient(ctx)
		})
	}
	reader := w.client(110)
	all.Go(func() {
		defer reader.Close()
		views := map[*snapshotCall]client.API{} // each remembers when it has last seen its snapshot listed
		for backoff.Sleep(ctx, w.seed.between(0, time.Second, 'R', reader.next())) {
			calls := w.createdSnapshots()
			if len(calls) == 0 {
				continue
			}
			call := pick(reader.stream, calls)
			if views[call] == nil {
				views[call] = reader.InSnapshot(w.named(call))
			}
			reader.readSnapshot(call, views[call])
		}
	})
}

// snapshotsClient creates snapshots of random directories and removes them, until ctx ends. The calls of several such
// clients often share an epoch.
func (c *actor) snapshotsClient(ctx context.Context) {
	var mine []*snapshotCall
	for backoff.Sleep(ctx, c.w.seed.between(0, 1500*time.Millisecond, 'S', c.next())) {
		if len(mine) > 0 && c.to(3) == 0 {
			i := c.to(len(mine))
			c.removeWhileReading(mine[i])
			mine = slices.Delete(mine, i, i+1)
			continue
		}
		if c.to(10) == 0 {
			c.snapshotEmptyDir()
			continue
		}
		var o client.SnapshotOptions
		if c.to(8) == 0 {
			o.ExpireAfter = c.w.seed.between(1, 10*time.Second, 'X', c.next())
		}
		dir := c.firstDir()
		if c.to(5) == 0 { // only a tree in several shards can show that they started at different instants
			dir = cmp.Or(c.home, eggs.Root)
		}
		switch call := c.makeSnapshot(dir, o); {
		case call == nil:
		case o.ExpireAfter == 0 && c.to(8) == 0:
			c.w.snapshots.permanent.Store(true)
		default:
			mine = append(mine, call)
		}
	}
}

// snapshotEmptyDir leaves a snapshot whose removed root nothing else retains.
func (c *actor) snapshotEmptyDir() {
	at := c.newPlace()
	a, err := c.Mkdir(c.w.ctx, at.dir, at.name, client.CreateOptions{})
	if err == nil {
		c.makeSnapshot(a.ID, client.SnapshotOptions{})
		err = c.Rmdir(c.w.ctx, at.dir, at.name)
	}
	c.checkError("make or remove a directory", err)
}

// makeSnapshot returns nil unless the snapshot was certainly created.
func (c *actor) makeSnapshot(dir eggs.InodeID, o client.SnapshotOptions) *snapshotCall {
	w := c.w
	call := &snapshotCall{name: fmt.Sprintf("s%x", c.token()), began: w.now()}
	w.mu.Lock()
	w.snapshots.calls = append(w.snapshots.calls, call)
	w.mu.Unlock()
	s, err := c.MakeSnapshot(w.ctx, dir, call.name, o)
	if c.checkError("make snapshot", err); err != nil {
		call.refused.Store(eggs.KindOf(err) != eggs.Indeterminate)
		return nil
	}
	w.noteEvent(snapshotsMade)
	if is := w.named(call); s.Root != dir || is.Root != dir || is.Epoch != s.Epoch {
		w.fault(61, "client %d has created the snapshot %+v of %v, and the catalog has %+v", c.id, s, dir, is)
		return nil
	}
	return call
}

// removeWhileReading removes a snapshot, purges a part of its tree, and goes on reading it.
func (c *actor) removeWhileReading(call *snapshotCall) {
	s := c.w.named(call)
	view := c.InSnapshot(s)
	if c.to(2) == 0 {
		c.readSnapshot(call, view)
	}
	err := c.RemoveSnapshot(c.w.ctx, s)
	c.checkError("remove snapshot", err)
	if _, _, listed := c.w.snapshots.journal.snapshot(call.name); err == nil && listed {
		c.w.fault(61, "client %d has removed the snapshot %s, and it is listed", c.id, call.name)
	}
	if c.w.confinedTo(c.id) == 0 {
		c.purge(s.Root, c.someName(), false)
	}
	c.readSnapshot(call, view)
}

// isInSnapshot checks that another client's snapshot has a file that write-behind has only acknowledged. It reports
// false when an outcome is unknown.
func (c *actor) isInSnapshot(dir eggs.InodeID, other *actor) bool {
	var at place
	for i := range 3 { // the first ones get it the lease
		if c.Sync(c.w.ctx) != nil {
			return false
		}
		if i == 2 { // for less than the others wait for it
			time.AfterFunc(c.w.seed.between(0, lease.Trust/2, 'W', c.next()), c.w.stop(c.id))
		}
		if at = c.placeIn(dir); c.writeFile(dir, at.name, c.token()) != nil {
			return false
		}
	}
	call := other.makeSnapshot(dir, client.SnapshotOptions{})
	if call == nil {
		return false
	}
	_, err := other.InSnapshot(c.w.named(call)).Lookup(c.w.ctx, dir, at.name)
	if eggs.KindOf(err) == eggs.NotExist && !c.reportsExpiry(nil) {
		c.w.fault(61, "client %d has written %v %q, and the later snapshot %s lacks it", c.id, dir, at.name, call.name)
	}
	return err == nil
}

// named returns the snapshot that a call has created.
func (w *World) named(call *snapshotCall) client.NamedSnapshot {
	s, _, _ := w.snapshots.journal.snapshot(call.name)
	return client.NamedSnapshot{Root: eggs.InodeID(s.GetRoot()), Name: call.name, Epoch: s.GetEpoch()}
}

// createdSnapshots returns the calls that have had an effect, whatever their callers were told.
func (w *World) createdSnapshots() []*snapshotCall {
	w.mu.Lock()
	calls := slices.Clone(w.snapshots.calls)
	w.mu.Unlock()
	return slices.DeleteFunc(calls, func(call *snapshotCall) bool {
		s, _, _ := w.snapshots.journal.snapshot(call.name)
		if s != nil && call.refused.Load() {
			w.fault(39, "the snapshot %s exists, and its creation was refused", call.name)
		}
		return s == nil
	})
}

// listed reports whether a call has created a snapshot that is not removed.
func (w *World) listed(call *snapshotCall) bool {
	_, _, listed := w.snapshots.journal.snapshot(call.name)
	return listed
}
