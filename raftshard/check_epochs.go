package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

// epochInvariant says that a shard can show what inodes were at its pinned epochs, and keeps nothing for others.
const epochInvariant = 62

// increasing reports whether each element is greater than the one before, and all are from 1 to limit.
func increasing[T int64 | uint64](all []T, limit T) bool {
	var last T
	for _, x := range all {
		if x <= last {
			return false
		}
		last = x
	}
	return last <= limit
}

// epochsRecord checks the record of the epochs, and reads it for the other checks.
func (c *checker) epochsRecord() {
	e, key := &EpochsRecord{}, []byte{tableEpochs}
	c.epochs = e
	if v, ok := c.r.Get(key); !ok || !c.read(key, v, e) {
		return
	}
	if !increasing(e.Pinned, e.Current) {
		c.fault(epochInvariant, "the pinned epochs are out of order, or later than the current one, %d", e.Current)
	}
	if len(e.Starts) != len(e.Pinned) || !increasing(e.Starts, int64(c.state.time)) {
		c.fault(epochInvariant, "the start times of the pinned epochs are incomplete, out of order, or in the future")
	}
	if !increasing(e.Unpinned, e.Current) ||
		slices.ContainsFunc(e.Unpinned, func(epoch uint64) bool { return has(e.Pinned, epoch) }) {
		c.fault(epochInvariant, "the epochs to be pruned are out of order, pinned, or later than the current one")
	}
}

func has(sorted []uint64, epoch uint64) bool {
	_, found := slices.BinarySearch(sorted, epoch)
	return found
}

// inodeEpoch checks the field Epoch of an inode's record.
func (c *checker) inodeEpoch(id eggs.InodeID, epoch uint64) {
	if epoch > c.epochs.Current {
		c.fault(epochInvariant, "%v changed in epoch %d, and the shard is in epoch %d", id, epoch, c.epochs.Current)
	}
}

// stamped is the record of a directory or of a file.
type stamped interface {
	message
	GetEpoch() uint64
	GetSaved() bool
}

// emptyRecord returns a record of the inode's type, and the table of such records.
func emptyRecord(id eggs.InodeID) (stamped, byte) {
	if id.IsDir() {
		return &DirectoryRecord{}, tableDirectory
	}
	return &FileRecord{}, tableFile
}

// presentRecord returns the record of a directory or a linked file, or nil.
func (c *checker) presentRecord(id eggs.InodeID) stamped {
	rec, table := emptyRecord(id)
	if v, ok := c.r.Get(key1(table, id)); !ok || rec.UnmarshalVT(v) != nil {
		return nil
	}
	return rec
}

// savedRecords checks each saved record against its inode and the index by epoch.
func (c *checker) savedRecords() {
	index := c.temp.Sorter() // inode, epoch in the key of its saved record, epoch that lists it
	defer index.Close()
	c.scan(tableSavedFor, func(k, v []byte) {
		if len(k) != 17 || len(v) != 8 {
			c.fault(epochInvariant, "a key of the index of saved records has %d+%d bytes", len(k), len(v))
			return
		}
		id, epoch := eggs.InodeID(u64(k[9:])), u64(k[1:])
		if !has(c.epochs.Pinned, epoch) && !has(c.epochs.Unpinned, epoch) {
			c.fault(epochInvariant, "a record of %v is saved for epoch %d, which was released", id, epoch)
		}
		if _, ok := c.r.Get(key2(tableSaved, id, u64(v))); ok {
			index.Add(spill.Record{uint64(id), u64(v), epoch})
		} else if c.presentRecord(id) != nil {
			c.fault(epochInvariant, "the record that %v had at epoch %d is missing", id, epoch)
		}
	})
	listed := index.Sorted()
	var previous [2]uint64 // inode, epoch
	c.scan(tableSaved, func(k, v []byte) {
		if len(k) != 17 {
			c.fault(epochInvariant, "the key of a saved record has %d bytes", len(k))
			return
		}
		id, epoch := u64(k[1:]), u64(k[9:])
		var listedAt []uint64
		for ; listed.At(id) && listed.Record[1] == epoch; listed.Next() {
			listedAt = append(listedAt, listed.Record[2])
		}
		if previous[0] != id {
			previous[1] = 0
		}
		if rec, _ := emptyRecord(eggs.InodeID(id)); c.read(k, v, rec) {
			c.savedRecord(eggs.InodeID(id), previous[1], rec.GetEpoch(), epoch, listedAt)
		}
		previous = [2]uint64{id, epoch}
	})
}

// savedRecord checks a record that is valid for the epochs after since, up to epoch. The inode's record before it is
// valid up to previous.
func (c *checker) savedRecord(id eggs.InodeID, previous, since, epoch uint64, listedAt []uint64) {
	switch present := c.presentRecord(id); {
	case present == nil || !present.GetSaved():
		c.fault(epochInvariant, "%v has a saved record of epoch %d, and is gone or does not refer to it", id, epoch)
	case since < previous || since >= epoch || epoch > present.GetEpoch():
		c.fault(epochInvariant, "the saved record of %v at epoch %d overlaps another of its records", id, epoch)
	case len(listedAt) != 1:
		c.fault(epochInvariant, "the saved record of %v at epoch %d has %d keys in the index", id, epoch, len(listedAt))
	case listedAt[0] <= since || listedAt[0] > epoch:
		c.fault(epochInvariant, "the saved record of %v at epoch %d is indexed at epoch %d", id, epoch, listedAt[0])
	}
}
