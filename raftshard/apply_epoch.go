package raftshard

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// This file has what apply does with an EpochStep. leader_epoch_step.go has the leader's part.

// readEpochs returns a shard's epochs. A shard that has never had one has no record.
func readEpochs(r statestore.Reader) *EpochsRecord {
	if e, ok := load[EpochsRecord](r, []byte{tableEpochs}); ok {
		return e
	}
	return &EpochsRecord{}
}

// Epochs returns the current epoch of a shard's state, and the pinned ones in increasing order.
func Epochs(r statestore.Reader) (current uint64, pinned []uint64) {
	e := readEpochs(r)
	return e.Current, e.Pinned
}

// start returns when a pinned epoch began.
func (e *EpochsRecord) start(epoch uint64) (t int64, pinned bool) {
	i, pinned := slices.BinarySearch(e.Pinned, epoch)
	if !pinned {
		return 0, false
	}
	return e.Starts[i], true
}

// pinnedIn returns the lowest and the highest pinned epoch from first to last.
func (e *EpochsRecord) pinnedIn(first, last uint64) (lowest, highest uint64, any bool) {
	i, _ := slices.BinarySearch(e.Pinned, first)
	j, found := slices.BinarySearch(e.Pinned, last)
	return e.pinnedAt(i, j+int(bit(found)))
}

// pinnedDuring is pinnedIn for the epochs that began in the time [from, to).
func (e *EpochsRecord) pinnedDuring(from, to int64) (lowest, highest uint64, any bool) {
	i, _ := slices.BinarySearch(e.Starts, from)
	j, _ := slices.BinarySearch(e.Starts, to)
	return e.pinnedAt(i, j)
}

func (e *EpochsRecord) pinnedAt(i, j int) (lowest, highest uint64, any bool) {
	if i >= j {
		return 0, 0, false
	}
	return e.Pinned[i], e.Pinned[j-1], true
}

// changeEpochs returns the shard's epochs for a change, which finish stores.
func (a *apply) changeEpochs() *EpochsRecord {
	if e := a.epochs; e == a.m.epochs {
		a.epochs = &EpochsRecord{
			Current: e.Current, Pinned: slices.Clone(e.Pinned), Starts: slices.Clone(e.Starts),
			Removals: e.Removals, Unpinned: slices.Clone(e.Unpinned),
		}
	}
	return a.epochs
}

func (a *apply) writeEpochs() {
	if a.epochs != a.m.epochs {
		a.tx.Set([]byte{tableEpochs}, encode(a.epochs))
		a.m.epochs = a.epochs
	}
}

// checkEpochRequest is not part of checkRequest, because replicas of earlier protocols ignore the step of an entry.
func checkEpochRequest(r *wire.ShardRequest) error {
	if r.Session != 0 || r.Fence != nil || len(r.Verbs)+len(r.Steps) > 0 {
		return eggs.E("raftshard.EpochStep", eggs.Invalid, "a step of an epoch stands alone")
	}
	return nil
}

// epochStep runs the steps that change the state.
func (a *apply) epochStep(reply *wire.ShardReply) error {
	if err := checkEpochRequest(a.req); err != nil {
		return err
	}
	switch v := a.req.Epoch; v.Kind {
	case wire.EpochStep_START:
		return a.startEpoch(v.Epoch)
	case wire.EpochStep_UNPIN:
		a.unpinEpochs(v)
		reply.MoreToPrune = a.pruneSaved()
		return nil
	}
	return eggs.E("raftshard.EpochStep", eggs.Invalid, "the step is unknown, or needs no entry")
}

// startEpoch pins an epoch at the entry's time. All later edges are younger.
func (a *apply) startEpoch(epoch uint64) error {
	if _, repeated := a.epochs.start(epoch); repeated && epoch == a.epochs.Current {
		return nil
	}
	if epoch <= a.epochs.Current {
		return eggs.E("raftshard.StartEpoch", eggs.Stale, fmt.Sprintf(
			"epoch %d cannot start: shard %d has reached epoch %d", epoch, a.m.shard, a.epochs.Current))
	}
	e := a.changeEpochs()
	e.Current, e.Pinned, e.Starts = epoch, append(e.Pinned, epoch), append(e.Starts, int64(a.first))
	return nil
}

// keeps reports whether an epoch stays pinned after an UNPIN.
func keeps(v *wire.EpochStep, epoch uint64) bool {
	_, listed := slices.BinarySearch(v.Pinned, epoch)
	return listed || epoch > v.Epoch
}

// needsUnpin reports whether an UNPIN would change anything.
func (e *EpochsRecord) needsUnpin(v *wire.EpochStep) bool {
	return v.Epoch > e.Current || len(e.Unpinned) > 0 ||
		slices.ContainsFunc(e.Pinned, func(epoch uint64) bool { return !keeps(v, epoch) })
}

func (a *apply) unpinEpochs(v *wire.EpochStep) {
	e := a.changeEpochs()
	e.Current = max(e.Current, v.Epoch) // so that a late START of an abandoned epoch pins nothing
	e.Removals = max(e.Removals, v.Removals)
	kept := 0
	for i, epoch := range e.Pinned {
		if !keeps(v, epoch) {
			e.Unpinned = append(e.Unpinned, epoch)
			continue
		}
		e.Pinned[kept], e.Starts[kept] = epoch, e.Starts[i]
		kept++
	}
	e.Pinned, e.Starts = e.Pinned[:kept], e.Starts[:kept]
	slices.Sort(e.Unpinned)
}
