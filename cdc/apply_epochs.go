package cdc

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// epochChange runs the part of an entry that opens or closes an epoch, before its requests. It returns the outcome,
// whose Id is the epoch, or nil if the entry has no such part.
func (a *applier) epochChange(entry *wire.CdcEntry) *wire.CdcReply {
	switch {
	case entry.OpenEpoch:
		return a.openEpoch()
	case entry.CommitEpoch != 0:
		return a.commitEpoch(entry.CommitEpoch)
	case entry.AbandonEpoch != 0:
		a.closeEpoch(entry.AbandonEpoch)
		return &wire.CdcReply{Id: entry.AbandonEpoch}
	case entry.ExpireSnapshots:
		a.expireSnapshots()
		return &wire.CdcReply{}
	}
	return nil
}

// openEpoch takes the next number, which abandons an epoch that is still open. Like commitEpoch, it uses up a
// transaction's number: see dropSnapshot.
func (a *applier) openEpoch() *wire.CdcReply {
	if a.m.unfinished() > 0 {
		return refused("cdc.OpenEpoch", eggs.Busy, 0, "", "transactions between directories did not finish in time")
	}
	_, s := a.changeCatalog()
	a.state.NextTransaction++
	s.Epoch, s.Opened, s.Transaction = s.Epoch+1, int64(a.now), a.state.NextTransaction
	return &wire.CdcReply{Id: s.Epoch}
}

// commitEpoch closes an epoch that all shards have confirmed. Unless a transaction has begun since it was opened, the
// schedules and the requests of this entry create snapshots in it.
func (a *applier) commitEpoch(epoch uint64) *wire.CdcReply {
	opened := a.closeEpoch(epoch)
	if opened == 0 || a.state.Snapshots.Transaction != a.state.NextTransaction {
		return refused("cdc.CommitEpoch", eggs.Busy, 0, "", "a transaction or a later epoch has begun meanwhile")
	}
	a.state.NextTransaction++
	a.committed = opened
	return &wire.CdcReply{Id: epoch}
}

// closeEpoch closes an epoch and returns when it was opened, or 0 if it is not open.
func (a *applier) closeEpoch(epoch uint64) (opened int64) {
	if s := a.state.Snapshots; s.GetEpoch() != epoch || s.GetOpened() == 0 {
		return 0
	}
	_, s := a.changeCatalog()
	opened, s.Opened = s.Opened, 0
	return opened
}
