package fsck

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// What a group says about an inode. It is the second word of a record of tree.facts; the first is the inode.
const (
	factDir          = iota // its shard has the directory: owner, 0 if it was removed; sum, see dir_sums in wire.Survey
	factParent              // the coordinator has the directory: owner
	factUnforgotten         // its shard has removed it, and has not told the coordinator yet
	factLoose               // no name of the file's own shard owns it
	factStub                // its shard has it as a stub that is not frozen: anchor; wire.SurveyLink_Kind
	factEnded               // a shard lists it as an ended link: anchor; directory
	factHardLink            // a current name is a link with this stub: anchor; directory
	factVolume              // its shard has it in a volume: volume
	factParentVolume        // the coordinator has the directory in a volume: volume
	factLinkVolume          // one of the names of factLink is in a volume: volume
	factLink                // plus wire.LinkCurrent or its like, a name points to it: directory; sum, see link_sums
)

// tree is what the groups say about each other as of one moment.
type tree struct {
	temp        *spill.Dir
	facts       *spill.Sorter
	dirs, files uint64
	anchors     uint64
	faults      []*wire.Fault // the coordinator's own
	epochs      epochs
}

func newTree(temp *spill.Dir) *tree {
	return &tree{temp: temp, facts: temp.Sorter(), epochs: epochs{pins: map[uint64]int{}, shards: eggs.Shards}}
}

func (t *tree) close() { t.facts.Close() }

func (t *tree) take(w *wire.Survey) {
	t.dirs, t.files, t.anchors = t.dirs+uint64(len(w.Dirs)), t.files+w.Files, t.anchors+w.Anchors
	for i, d := range w.Dirs {
		t.facts.Add(spill.Record{d, factDir, w.Owners[i], w.DirSums[i]})
	}
	for i, d := range w.LinkDirs {
		t.facts.Add(spill.Record{w.LinkTargets[i], factLink + uint64(w.LinkKinds[i]), d, w.LinkSums[i]})
	}
	for _, d := range w.Unforgotten {
		t.facts.Add(spill.Record{d, factUnforgotten})
	}
	for _, f := range w.Loose {
		t.facts.Add(spill.Record{f, factLoose})
	}
	for _, l := range w.HardLinks {
		t.facts.Add(hardLinkFact(l))
	}
	t.takeVolumes(w)
	t.epochs.takeShard(w)
}

// takeParents takes a survey of the coordinator.
func (t *tree) takeParents(w *wire.Survey) {
	t.faults = append(t.faults, w.Faults...)
	for i, d := range w.Dirs {
		t.facts.Add(spill.Record{d, factParent, w.Owners[i]})
	}
	t.addVolumes(factParentVolume, w.VolumeDirs, w.Volumes)
	t.epochs.takeCoordinator(w)
}

// add moves what o has to t.
func (t *tree) add(o *tree) {
	t.dirs, t.files, t.faults = t.dirs+o.dirs, t.files+o.files, append(t.faults, o.faults...)
	t.anchors += o.anchors
	t.epochs.add(&o.epochs)
	for r := o.facts.Sorted(); r.Valid; r.Next() {
		t.facts.Add(r.Record)
	}
	o.close()
}

// inode is what the groups say about one inode.
type inode struct {
	id           uint64
	there, known bool // its shard has the directory; the coordinator has it
	owner, sum   uint64
	parent       uint64
	unforgotten  bool
	loose        bool
	named        bool // one of the names so far is the one that it should have
	stub         stubFacts
	volume       volumeFacts
	bad          *spill.Sorter
}

func (n *inode) report(what *rule, dir, second uint64) {
	n.bad.Add(mismatch{what: what, id: n.id, dir: dir, second: second}.record())
}

// check returns all mismatches, to be closed, and closes the tree.
func (t *tree) check() *spill.Sorter {
	bad, ways := t.temp.Sorter(), t.temp.Sorter()
	for r := t.facts.Sorted(); r.Valid; {
		n := inode{id: r.Record[0], bad: bad}
		for ; r.At(n.id); r.Next() {
			switch x := r.Record; x[1] {
			case factDir:
				n.there, n.owner, n.sum = true, x[2], x[3]
			case factParent:
				n.known, n.parent = true, x[2]
			case factUnforgotten:
				n.unforgotten = true
			case factLoose:
				n.loose = true
			case factStub, factEnded, factHardLink:
				n.hardLink(x)
			case factVolume, factParentVolume, factLinkVolume:
				n.takeVolume(x[1], x[2])
			default:
				n.link(x[1]-factLink, x[2], x[3])
			}
		}
		n.finish()
		n.finishVolume()
		switch {
		case !n.there:
		case n.id == uint64(eggs.Root):
			ways.Add(spill.Record{n.id, wayReaches})
		case n.owner != 0:
			ways.Add(spill.Record{n.id, wayOpen, n.owner})
		}
	}
	t.epochs.check(bad)
	t.close()
	findUnreachable(t.temp, ways, bad)
	return bad
}

// link compares a name with what the inode's own shard says. Those of a file are in other shards, or locked.
func (n *inode) link(kind, dir, sum uint64) {
	n.volume.names++
	if kind == wire.LinkLocked {
		n.report(lockedForever, dir, 0)
	}
	switch {
	case !eggs.InodeID(n.id).IsDir():
		if kind != wire.LinkLocked && (!n.loose || n.named) { // a locked name is reported, and is a name all the same
			n.report(fileWithTwoNames, dir, 0)
		}
		n.named = true
	case kind == wire.LinkPast: // it owns nothing; a removed directory is found by it
		n.named = n.named || n.there && n.owner == 0 && n.sum == sum
	case !n.there:
		n.report(dangling, dir, 0)
	case n.owner == 0:
		n.report(removedWithName, dir, 0)
	case n.owner != dir:
		n.report(wrongOwner, dir, n.owner)
	case n.named:
		n.report(dirWithTwoNames, dir, 0)
	default:
		n.named = true
		if n.sum != 0 && n.sum != sum { // a sum of 0 says that a report to the parent is due
			n.report(wrongCount, dir, 0)
		}
	}
}

// finish checks that the inode has its name, and that the coordinator has a directory's owner.
func (n *inode) finish() {
	if n.stub.leaked() {
		n.report(stubWithoutLink, 0, n.stub.anchor)
	} else if n.loose && !n.named {
		n.report(fileWithoutName, 0, 0)
	}
	if n.known && n.owner == 0 && !n.unforgotten {
		n.report(unknownDir, 0, 0)
	}
	switch {
	case !n.there || n.id == uint64(eggs.Root):
	case n.owner == 0:
		if !n.named {
			n.report(unreachableRemoved, 0, 0)
		}
	default:
		if !n.named {
			n.report(dirWithoutName, n.owner, 0)
		}
		if n.parent != n.owner {
			n.report(wrongParent, n.owner, n.parent)
		}
	}
}

// The second word of a record about the way from a directory to the root.
const (
	wayReaches = iota // the owners lead to the root
	wayOpen           // they lead to the ancestor in the third word
)

// findUnreachable adds to bad the directories whose owners do not lead to the root, and closes ways. It is pointer
// jumping: each round replaces an ancestor by that ancestor's, so a tree of depth d takes log2(d) rounds. A way ends at
// an ancestor that is not in ways. If a round decides nothing, the open ways are all in loops or lead into one.
func findUnreachable(temp *spill.Dir, ways, bad *spill.Sorter) {
	lost := func(dir uint64) { bad.Add(mismatch{what: unreachable, id: dir}.record()) }
	for decided := true; decided; {
		next, open := temp.Sorter(), temp.Sorter()
		for r := ways.Sorted(); r.Valid; r.Next() {
			if r.Record[1] == wayOpen {
				open.Add(spill.Record{r.Record[2], r.Record[0]})
			} else {
				next.Add(r.Record)
			}
		}
		decided = false
		for r, above := open.Sorted(), ways.Sorted(); r.Valid; r.Next() {
			ancestor, dir := r.Record[0], r.Record[1]
			for above.Valid && above.Record[0] < ancestor {
				above.Next()
			}
			if above.At(ancestor) {
				next.Add(spill.Record{dir, above.Record[1], above.Record[2]})
			} else {
				lost(dir)
			}
			decided = decided || !above.At(ancestor) || above.Record[1] == wayReaches
		}
		for r := open.Sorted(); r.Valid && !decided; r.Next() {
			lost(r.Record[1])
		}
		open.Close()
		ways.Close()
		ways = next
	}
	ways.Close()
}

// readTree completes t, which has the shards below from as of the snapshot.
func (k *check) readTree(ctx context.Context, snapshot *cut.Cut, t *tree, from int) error {
	err := snapshot.Retry(ctx, eggs.CDCGroup, func() error {
		part := newTree(k.temp)
		defer part.close()
		err := snapshot.Survey(ctx, &wire.SurveyGroup{Group: uint32(eggs.CDCGroup)}, func(s *wire.Survey) error {
			part.takeParents(s)
			return k.temp.Err()
		})
		if err == nil {
			t.add(part)
		}
		return err
	})
	if err != nil {
		return err
	}
	return k.eachShard(ctx, snapshot, from, partTree, func(_ eggs.ShardID, p *shardSurvey) error {
		t.add(p.tree)
		return nil
	})
}

// checkTree compares the groups with each other as of one snapshot, and reports the mismatches that a second one has
// too.
func (k *check) checkTree(ctx context.Context) error {
	err := k.withSnapshot(ctx, func() error {
		from := eggs.Shards
		if k.tree == nil {
			k.tree, from = newTree(k.temp), 0
		}
		return k.readTree(ctx, k.snapshot, k.tree, from)
	})
	if err != nil {
		return err
	}
	k.report.Directories, k.report.Files, k.report.Anchors = k.tree.dirs, k.tree.files, k.tree.anchors
	k.ownFaults("coordinator", k.tree.faults)
	if len(k.tree.epochs.listed) > 0 {
		if err := k.checkSnapshotRoots(ctx); err != nil {
			return err
		}
	}
	bad := k.tree.check()
	defer bad.Close()
	if err := k.temp.Err(); err != nil || bad.Len() == 0 {
		return err
	}
	var again *tree
	err = k.persist(ctx, cut.Transient, func() error {
		snapshot, err := cut.Take(ctx, k.c)
		if err != nil {
			return err
		}
		defer snapshot.Close()
		again = newTree(k.temp)
		if err = k.readTree(ctx, snapshot, again, 0); err != nil {
			again.close()
		}
		return err
	})
	if err != nil {
		return err
	}
	still := again.check()
	defer still.Close()
	r := still.Sorted()
	for m := range mismatches(bad) {
		x := m.record()
		for r.Valid && slices.Compare(r.Record[:], x[:]) < 0 {
			r.Next()
		}
		if r.Valid && r.Record == x && k.temp.Err() == nil {
			k.reportMismatch(ctx, m)
		}
	}
	return k.temp.Err()
}

func (k *check) reportMismatch(ctx context.Context, m mismatch) {
	if m.what == fileWithTwoNames { // surveys do not tell a second name from one that points to nothing
		if a, err := k.c.Stat(ctx, eggs.InodeID(m.id)); eggs.KindOf(err) == eggs.NotExist || a.Transient {
			m.what = dangling
		}
	}
	f := k.report.fault(m.what.invariant, m.what.what, m.what.advice)
	f.add(m.subject(), m.what.format, m.what.about(m)...)
	if m.what == wrongCount && k.recount(ctx, eggs.InodeID(m.id)) {
		f.Repaired++
	}
}
