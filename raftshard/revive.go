package raftshard

import (
	"bytes"
	"encoding/binary"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Revive returns the value that a pair of a backup must have so that the shard can continue from it now.
//
// New ids continue from the present time, not from the last id in the backup. The ids after that belong to files and
// blocks that were made since, and the disks still have those blocks, or remember that they were erased. They may
// also belong to another cluster that was restored from the same backup. Time passes more ids than a shard can use: a
// million blocks a second, and a quarter of a million files, which take 256 numbers each. Ids have enough bits for
// any eggs.Time.
//
// All sessions end. Their clients may still run, with leased ids that this shard does not know. They open new
// sessions, and no new session gets the id of one that was opened since the backup.
func Revive(k, v []byte, now eggs.Time) []byte {
	switch {
	case len(k) == 1 && k[0] == tableState:
		var st state
		st.decode(v)
		now = max(now, st.time) // a clock that is behind the backup is wrong
		st.file = max(st.file, uint64(now)>>4)
		st.block = max(st.block, uint64(now)>>10)
		return st.encode()
	case len(k) < 2 || k[0] != tableSessions: // the formats are those of statestore.Sessions
	case k[1] == 'n' && len(v) == 8:
		return binary.BigEndian.AppendUint64(nil, max(u64(v), uint64(now)))
	case k[1] == 's' && len(v) >= 32: // that of a confined key is longer
		v = slices.Clone(v)
		clear(v[8:16]) // the time of its last request
	}
	return v
}

// Revived returns the pairs with which a shard continues now from the pairs of a backup, which next returns. If the
// shard has blocks, they include the start of a search for those that have moved since.
func Revived(shard eggs.ShardID, now eggs.Time, next func() (k, v []byte, err error)) func() (k, v []byte, err error) {
	var search *wire.BlockSearch
	return func() (k, v []byte, err error) {
		if search != nil { // no table that is kept lies between the state and this one
			v, search = encode(search), nil
			return []byte{tableSearch}, v, nil
		}
		k, v, err = next()
		for err == nil && (SkippedByRestore(k) || bytes.Equal(k, []byte{tableSearch})) {
			k, v, err = next()
		}
		if err != nil {
			return nil, nil, err
		}
		if v = Revive(k, v, now); bytes.Equal(k, []byte{tableState}) {
			var st state
			if st.decode(v); st.blocks > 0 {
				search = &wire.BlockSearch{FirstBlock: uint64(eggs.MakeBlockID(shard, st.block)), LastFile: st.file}
			}
		}
		return k, v, nil
	}
}

// SkippedByRestore reports whether a key belongs to a registration or a block lease. Their clients belong to the
// cluster that was backed up. A slot that is free in the backup may be in a file of a newer one, so the collector must
// not end its lease: without the lease its blocks are leaked blocks, which only the operator erases.
func SkippedByRestore(k []byte) bool {
	return len(k) > 0 && (k[0] == tableBlockLease || bytes.IndexByte(registrationTables, k[0]) >= 0)
}

var registrationTables = []byte{
	tableRegistration, tableRegisteredBy, tableDelegate, tableRegisteredName, tableExclusive, tableLocks,
	tableWriteLease,
}
