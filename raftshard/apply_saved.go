package raftshard

import (
	"bytes"
	"encoding/binary"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// The first change of an inode's attributes after a pinned epoch saves its old record. That happens when the records
// are written, so it covers every verb. A record that is saved under epoch n is valid for the pinned epochs after its
// own Epoch, up to n.

// prunePerEntry bounds the saved records that one entry examines. Each costs a read and up to two writes.
const prunePerEntry = 1000

// inodeRecord is the record of a directory or of a linked file.
type inodeRecord[T any] interface {
	*T
	message
	GetEpoch() uint64
	GetSaved() bool
	// stamp sets the fields Epoch and Saved.
	stamp(epoch uint64, saved bool)
	// showsSame reports whether a snapshot would show the same attributes for both.
	showsSame(*T) bool
}

func (d *DirectoryRecord) stamp(epoch uint64, saved bool) { d.Epoch, d.Saved = epoch, saved }
func (f *FileRecord) stamp(epoch uint64, saved bool)      { f.Epoch, f.Saved = epoch, saved }

// Ctime is the time of the last commit that changed a directory's entries, attributes, policies or owner.
func (d *DirectoryRecord) showsSame(o *DirectoryRecord) bool {
	return d.Ctime == o.Ctime && d.Directories == o.Directories && d.Names == o.Names && d.Pending == o.Pending
}

// A client can choose a file's Ctime, so that proves nothing.
func (f *FileRecord) showsSame(o *FileRecord) bool {
	return f.Atime == o.Atime && f.Ctime == o.Ctime && f.sameApartFromAccess(o)
}

// sameApartFromAccess is showsSame without the access and change times.
func (f *FileRecord) sameApartFromAccess(o *FileRecord) bool {
	return f.Mode == o.Mode && f.Uid == o.Uid && f.Gid == o.Gid && f.Anchor == o.Anchor && f.isStub() == o.isStub() &&
		f.Mtime == o.Mtime && slices.EqualFunc(f.Xattrs, o.Xattrs, func(x, y *Xattr) bool {
		return x.Name == y.Name && bytes.Equal(x.Value, y.Value)
	})
}

// saveReplaced precedes records.write. It stamps new records, saves those that a pinned epoch needs, and deletes the
// saved records of inodes that end.
func saveReplaced[T any, R inodeRecord[T]](tx statestore.Tx, r *records[T, R], epochs *EpochsRecord) {
	if epochs.Current == 0 {
		return
	}
	for i := range r.slots {
		s := &r.slots[i]
		switch rec := R(s.rec); {
		case !s.dirty:
		case s.rec == nil:
			if s.stored {
				deleteSaved[T, R](tx, r.table, s.id)
			}
		case !s.stored:
			rec.stamp(epochs.Current, false)
		default:
			_, newest, needed := epochs.pinnedIn(rec.GetEpoch()+1, epochs.Current)
			if !needed {
				continue
			}
			if old, ok := load[T, R](tx, key1(r.table, s.id)); ok && !rec.showsSame(old) {
				tx.Set(key2(tableSaved, s.id, newest), encode(R(old)))
				tx.Set(key2(tableSavedFor, newest, s.id), binary.BigEndian.AppendUint64(nil, newest))
				rec.stamp(epochs.Current, true)
			}
		}
	}
}

// deleteSaved deletes the saved records of a stored inode. Their keys in the index go when their epochs are unpinned.
func deleteSaved[T any, R inodeRecord[T]](tx statestore.Tx, table byte, id eggs.InodeID) {
	if old, _ := load[T, R](tx, key1(table, id)); !R(old).GetSaved() {
		return
	}
	var keys [][]byte
	tx.Scan(key1(tableSaved, id), after(key1(tableSaved, id)), false, func(k, _ []byte) bool {
		keys = append(keys, bytes.Clone(k))
		return true
	})
	for _, k := range keys {
		tx.Delete(k)
	}
}

// recordAt returns the record that an inode had at the start of a pinned epoch, given its present one. It is nil if
// the inode did not exist yet.
func recordAt[T any, R inodeRecord[T]](r statestore.Reader, id eggs.InodeID, present *T, epoch uint64) (then *T) {
	if R(present).GetEpoch() < epoch {
		return present
	}
	r.Scan(key2(tableSaved, id, epoch), after(key1(tableSaved, id)), false, func(_, v []byte) bool {
		if rec := new(T); R(rec).UnmarshalVT(v) == nil && R(rec).GetEpoch() < epoch {
			then = rec
		}
		return false
	})
	return then
}

// savedSince returns the field Epoch of a saved record.
func savedSince(r statestore.Reader, id eggs.InodeID, epoch uint64) (since uint64, found bool) {
	if id.IsDir() {
		d, found := load[DirectoryRecord](r, key2(tableSaved, id, epoch))
		return d.GetEpoch(), found
	}
	f, found := load[FileRecord](r, key2(tableSaved, id, epoch))
	return f.GetEpoch(), found
}

// pruneSaved deletes some records that were saved for unpinned epochs. One that an earlier pinned epoch needs moves to
// that epoch in the index; listChanges relies on that direction. It reports whether there is more to do.
func (a *apply) pruneSaved() (more bool) {
	e := a.changeEpochs()
	for budget := prunePerEntry; len(e.Unpinned) > 0; e.Unpinned = e.Unpinned[1:] {
		unpinned := e.Unpinned[0]
		var listed [][2]uint64 // inode, epoch of its saved record
		prefix := key1(tableSavedFor, unpinned)
		a.tx.Scan(prefix, after(prefix), false, func(k, v []byte) bool {
			listed = append(listed, [2]uint64{u64(k[9:]), u64(v)})
			return len(listed) < budget
		})
		for _, l := range listed {
			id, epoch := eggs.InodeID(l[0]), l[1]
			a.tx.Delete(key2(tableSavedFor, unpinned, id))
			since, found := savedSince(a.tx, id, epoch)
			if _, newest, needed := e.pinnedIn(since+1, epoch); found && needed {
				a.tx.Set(key2(tableSavedFor, newest, id), binary.BigEndian.AppendUint64(nil, epoch))
			} else if found {
				a.tx.Delete(key2(tableSaved, id, epoch))
			}
		}
		if budget -= len(listed); budget == 0 {
			return true
		}
	}
	return false
}
