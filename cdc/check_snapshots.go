package cdc

import (
	"bytes"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// snapshotInvariant says that every listed snapshot can be read. Here: that it has a valid root, name and epoch.
const snapshotInvariant = 62

// catalog checks the records of snapshots and schedules.
func (c *checker) catalog() {
	var counters wire.SnapshotCatalog
	setCounters(&counters, c.state.Snapshots)
	if s := c.state.Snapshots; s.GetOpened() != 0 && (s.Epoch == 0 || s.Transaction > c.state.NextTransaction) {
		c.fault(snapshotInvariant, "epoch %d is open, and was never opened", s.Epoch)
	}
	each(c.r, prefixSnapshot, func(k, v []byte) {
		s := &wire.NamedSnapshot{}
		if s.UnmarshalVT(v) != nil || !bytes.Equal(k, keySnapshot(s.Root, s.Name)) {
			c.fault(snapshotInvariant, "key %x does not have the record of its snapshot", k)
			return
		}
		why := ""
		switch {
		case eggs.CheckSnapshotName(s.Name) != nil || s.Key != 0 && retention.PeriodOf(s) != "":
			why = "has a name that it cannot have"
		case !c.handedOut(s.Root):
			why = "has a root that was never created"
		case s.Epoch == 0 || s.Epoch > counters.Closed:
			why = "has an epoch that was never committed"
		default:
			return
		}
		c.fault(snapshotInvariant, "the snapshot %q of %v %s", s.Name, eggs.InodeID(s.Root), why)
	})
	each(c.r, prefixSchedule, func(k, v []byte) {
		s := &wire.SnapshotSchedule{}
		if s.UnmarshalVT(v) != nil || !bytes.Equal(k, keySchedule(s.Root)) {
			c.fault(snapshotInvariant, "key %x does not have the record of its schedule", k)
		} else if len(s.Periods) == 0 || validateSchedule(s) != nil || !c.handedOut(s.Root) {
			c.fault(snapshotInvariant, "the schedule of %v is invalid", eggs.InodeID(s.Root))
		}
	})
}

// handedOut reports whether a directory has existed.
func (c *checker) handedOut(dir uint64) bool {
	id := eggs.InodeID(dir)
	return id == eggs.Root || id.Valid() && id.IsDir() && id.Number() < c.state.NextDirectory
}
