package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// The answers of finished transactions are deleted each time the oldest unfinished transaction passes a multiple of
// purgeEvery, because a scan for them costs more than a step itself. A transaction has eight steps in a shard at
// most, so purgePerEntry is enough for those that are not refused with Locked. A registration can refuse a step for
// seconds, and each of its tries has an answer: up to 64 for each of the four steps that may be refused.
const (
	purgeEvery     = 128
	purgePerEntry  = 8 * purgeEvery
	purgeWithTries = (8 + 4*64) * purgeEvery
)

// runSteps runs the steps of one request, each as if it had an entry of its own: a refused step undoes only its own
// changes.
func (a *apply) runSteps() *wire.ShardReply {
	all := a.entry.Request
	if err := checkRequest(a.m.shard, all); err != nil {
		return &wire.ShardReply{Error: wire.ErrorOf(err)}
	}
	reply := &wire.ShardReply{Steps: make([]*wire.ShardReply, len(all.Steps))}
	for i, r := range all.Steps {
		a.req, a.seen = r, nil
		reply.Steps[i] = a.run()
		reply.Time = reply.Steps[i].Time
		a.tx.Keep()
	}
	return reply
}

// answered returns the steps that have remembered answers.
func (a *apply) answered() stepMemory {
	if a.m.steps == nil {
		a.m.steps = readSteps(a.tx)
	}
	return a.m.steps
}

// knownStep is known for a step of the CDC.
func (a *apply) knownStep(f *wire.Fence) (*wire.ShardReply, func(*wire.ShardReply)) {
	if f.Transaction == 0 {
		return a.refusal(eggs.Invalid, "transaction 0"), nil
	}
	// A transaction that sends steps is unfinished, so the oldest one is not above it.
	if oldest := min(f.Oldest, f.Transaction); oldest > a.state.oldest {
		passed := oldest/purgeEvery > a.state.oldest/purgeEvery
		a.state.oldest = oldest
		if passed {
			a.purgeSteps()
		}
	}
	if f.Transaction < a.state.oldest {
		return a.refusal(eggs.Stale, "a step of a finished transaction"), nil
	}
	k, step := fenceKey(f.Transaction, f.Step), stepKey{f.Transaction, f.Step}
	if a.answered().has(step) {
		if answer, ok := a.tx.Get(k); ok {
			return a.remembered(answer), nil
		}
	}
	return nil, func(reply *wire.ShardReply) {
		a.tx.Set(k, encode(reply))
		a.m.steps.add(step)
	}
}

// purgeSteps deletes the answers that are due, up to a limit.
func (a *apply) purgeSteps() {
	most := purgePerEntry
	if (registrar{a}).known() {
		most = purgeWithTries
	}
	a.purged = a.answered().below(a.state.oldest, most)
	for _, s := range a.purged {
		a.tx.Delete(fenceKey(s.transaction, s.step))
	}
}

// edgeSeen is the answer to a CDC verb, also beside a refusal: what the name points to.
func edgeSeen(e *EdgeRecord, replaced uint64) *wire.Result {
	s := &wire.EdgeSeen{Replaced: replaced}
	if e != nil {
		s.Target, s.Time, s.Anchor = e.Target, e.Time, e.Anchor
	}
	return &wire.Result{Result: &wire.Result_EdgeSeen{EdgeSeen: s}}
}

// createEdge makes a current edge of a directory or of a moved file.
func (a *apply) createEdge(v *wire.CreateEdge) (*wire.Result, error) {
	if from, e := lockedBefore(a); e != nil && v.Target == 0 {
		if eggs.InodeID(e.Target).IsDir() {
			return nil, from.fail(eggs.CrossDir, "a directory is moved by RenameDirectory")
		}
		v.Target, v.Anchor, v.Usage = e.Target, e.Anchor, a.targetUsage(&from, e)
		v.Presences, v.Moves = a.handedOver(&from, e), a.nextMoves(e)
	}
	target := eggs.InodeID(v.Target)
	if !target.Valid() || v.ReplaceFile && target.IsDir() {
		return nil, fail(eggs.Invalid, target, v.Name, "the target of an edge")
	}
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	made := &EdgeRecord{Target: v.Target}
	if a.knowsLinks() {
		made.Anchor = v.Anchor
	}
	if a.placesLinks() {
		made.Moves = v.Moves
	}
	if len(a.epochs.Pinned) > 0 {
		made.Presences = storedPresences(v.Presences)
	}
	if err := a.checkNewLock(&p, made.Anchor, v.ObjectLock); err != nil {
		return nil, err
	}
	if !target.IsDir() {
		made.Size = v.Usage.GetBytes()
	}
	if target.Kind() == eggs.KindFile {
		made.ObjectLock = a.lockRecord(&p, v.ObjectLock)
	}
	if v.Lock {
		made.Locked = a.req.Fence.Transaction
	}
	if v.From == "" {
		return a.createName(&p, made, v)
	}
	from, left, err := a.stepEdge(v.Dir, v.From, v.Target)
	if err == nil && left.Locked == 0 {
		err = from.fail(eggs.Conflict, "the edge is not locked")
	}
	if err != nil {
		return nil, err
	}
	res, err := a.createName(&p, made, v)
	if err == nil {
		a.unlinkName(&from, left, false, a.tick())
	}
	return res, err
}

// createName makes the edge if target may get the name.
func (a *apply) createName(p *dirEntry, made *EdgeRecord, v *wire.CreateEdge) (*wire.Result, error) {
	old, target := a.edge(p), eggs.InodeID(v.Target)
	if v.Replaced != 0 {
		return a.replaceDirectory(p, old, made, v)
	}
	err := a.mayReplace(p, old, target, !v.ReplaceFile)
	if err == nil && !v.FromBelow {
		err = p.checkQuota(weight(target, usageOf(v.Usage)), edgeWeight(old))
	}
	if err != nil {
		a.seen = edgeSeen(old, 0)
		return nil, err
	}
	replaced := a.linkName(p, made, old)
	a.touchRenamed(made, 0) // the client knows which files this leaves out
	if made.Anchor == 0 {
		a.recordMove(target, uint64(p.dir))
	}
	a.updateSubtree(p.dir, p.rec, v.Target, v.Usage)
	return edgeSeen(made, replaced), nil
}

// replaceDirectory gives another directory the name of one that this transaction has removed.
func (a *apply) replaceDirectory(p *dirEntry, old, made *EdgeRecord, v *wire.CreateEdge) (*wire.Result, error) {
	if old == nil || old.Locked != a.req.Fence.Transaction || old.Target != v.Replaced {
		a.seen = edgeSeen(old, 0)
		return nil, p.fail(eggs.Conflict, "the name is not that directory's, or not locked")
	}
	a.archive(p, old, false)
	a.startEdge(p, made, old)
	a.updateSubtree(p.dir, p.rec, v.Target, v.Usage)
	return edgeSeen(made, v.Replaced), nil
}

// stepEdge returns the current edge that a step names.
func (a *apply) stepEdge(dir uint64, name string, target uint64) (dirEntry, *EdgeRecord, error) {
	p, err := a.nameIn(dir, name)
	if err != nil {
		return p, nil, err
	}
	e := a.edge(&p)
	if e == nil {
		return p, nil, p.fail(eggs.NotExist, "")
	}
	if err := a.checkUnlocked(&p, e); err != nil {
		a.seen = edgeSeen(e, 0)
		return p, nil, err
	}
	if target != 0 && target != e.Target {
		a.seen = edgeSeen(e, 0)
		return p, nil, p.fail(eggs.Conflict, "the name is another inode's now")
	}
	return p, e, nil
}

// lockEdge keeps others than the transaction from changing an edge.
func (a *apply) lockEdge(v *wire.LockEdge) (*wire.Result, error) {
	p, e, err := a.stepEdge(v.Dir, v.Name, v.Target)
	if err != nil {
		return nil, err
	}
	if err := a.checkMovable(&p, e); err != nil {
		a.seen = edgeSeen(e, 0)
		return nil, err
	}
	if v.Enters != nil {
		if err := p.checkQuota(weight(eggs.InodeID(e.Target), usageOf(v.Enters)), edgeWeight(e)); err != nil {
			a.seen = edgeSeen(e, 0)
			return nil, err
		}
	}
	e.Locked = a.req.Fence.Transaction
	a.putEdge(&p, e, e)
	res := edgeSeen(e, 0)
	res.GetEdgeSeen().Usage, res.GetEdgeSeen().Presences = a.targetUsage(&p, e), a.handedOver(&p, e)
	res.GetEdgeSeen().Moves = a.nextMoves(e)
	return res, nil
}

// lockedBefore returns the edge that the latest LockEdge before this verb has locked, or nil.
func lockedBefore(a *apply) (dirEntry, *EdgeRecord) {
	for _, v := range slices.Backward(a.req.Verbs[:a.verb]) {
		if l := v.GetLockEdge(); l != nil && a.entry.Version >= wire.SmallFilesVersion {
			if p, e, err := a.stepEdge(l.Dir, l.Name, l.Target); err == nil && e.Locked != 0 {
				return p, e
			}
			break
		}
	}
	return dirEntry{}, nil
}

// targetUsage returns the usage of an edge's target, for the directory to which it moves.
func (a *apply) targetUsage(p *dirEntry, e *EdgeRecord) *wire.Usage {
	if !eggs.InodeID(e.Target).IsDir() {
		return &wire.Usage{Bytes: e.Size}
	}
	s := subtree(a.tx, p.dir, e.Target)
	if s == nil {
		return nil
	}
	return s.usage().wire(s.Stamp)
}

// unlockEdge unlocks an edge, or ends it when its target has moved.
func (a *apply) unlockEdge(v *wire.UnlockEdge) (*wire.Result, error) {
	p, e, err := a.stepEdge(v.Dir, v.Name, v.Target)
	if err != nil {
		return nil, err
	}
	if e.Locked == 0 {
		return nil, p.fail(eggs.Conflict, "the edge is not locked")
	}
	if v.Moved {
		a.unlinkName(&p, e, false, a.now)
		return edgeSeen(e, 0), nil
	}
	e.Locked = 0
	a.putEdge(&p, e, e)
	return edgeSeen(e, 0), nil
}

// removeEdge removes an owned snapshot edge whose file lives in another shard.
func (a *apply) removeEdge(v *wire.RemoveEdge) (*wire.Result, error) {
	p, err := a.snapshotNameIn(v.Dir, v.Name, v.Removed)
	if err != nil {
		return nil, err
	}
	s, err := a.snapshotEdge(&p, v.Time, v.Target, true)
	if err == nil {
		err = a.checkRemoval(&p, s, v.Time, v.Clearance)
	}
	if err != nil {
		return nil, err
	}
	a.noteExpired(&p, eggs.Time(v.Time), s, v)
	a.forget(&p, eggs.Time(v.Time), s, v.LeaveMarker)
	return nil, nil
}

// makeTransient gives a file that no edge owns any more to the collector.
func (a *apply) makeTransient(v *wire.MakeTransient) (*wire.Result, error) {
	id := eggs.InodeID(v.File)
	if !id.Valid() || id.IsDir() || id.Shard() != a.m.shard {
		return nil, fail(eggs.Invalid, id, "", "not a file of this shard")
	}
	a.makeOrphan(id, eggs.InodeID(v.Dir), v.Name)
	return nil, nil
}
