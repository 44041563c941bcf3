package raftshard

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"fmt"
	"math"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// changesPerPage bounds the keys of the index that one ListChanges examines. Each costs up to three reads.
const changesPerPage = 1000

// listChanges answers from the index of saved records. An inode that differs between two pinned epochs has saved the
// record that it had at the first, and that is indexed at an epoch in [from, to).
//
// pruneSaved moves such a key to an earlier epoch, but not below from. The pages run from the last key to the first, so
// a key never moves from the part that is still to be read into the part that has been read.
func (a *query) listChanges(v *wire.ListChanges) error {
	epochs := a.epochs()
	for _, epoch := range []uint64{v.GetFrom(), v.GetTo()} {
		if _, pinned := epochs.start(epoch); !pinned && epoch != math.MaxUint64 {
			return fail(eggs.Stale, 0, "", fmt.Sprintf("no snapshot pins epoch %d", epoch))
		}
	}
	if v.From > v.To {
		return fail(eggs.Invalid, 0, "", fmt.Sprintf("epoch %d is later than epoch %d", v.From, v.To))
	}
	a.removals = epochs.Removals
	end, cursors := key1(tableSavedFor, v.To), a.s.cursorCipher()
	if len(v.Cursor) > 0 {
		end = make([]byte, 1+aes.BlockSize)
		if end[0] = tableSavedFor; len(v.Cursor) == aes.BlockSize {
			cursors.Decrypt(end[1:], v.Cursor)
		}
		if epoch := u64(end[1:]); epoch < v.From || epoch >= v.To {
			return fail(eggs.Invalid, 0, "", foreignCursor)
		}
	}
	var keys [][]byte
	a.r.Scan(key1(tableSavedFor, v.From), end, true, func(k, _ []byte) bool {
		keys = append(keys, bytes.Clone(k))
		return len(keys) < changesPerPage
	})
	list := changeList{a, v, &wire.InodeChanges{}}
	for _, k := range keys {
		if id := eggs.InodeID(u64(k[9:])); id.IsDir() {
			list.addDir(id)
		} else {
			list.addFile(id)
		}
	}
	if len(keys) == changesPerPage {
		list.out.Cursor = make([]byte, aes.BlockSize)
		cursors.Encrypt(list.out.Cursor, keys[len(keys)-1][1:])
	}
	a.answer.Answer = &wire.ShardAnswer_ListChanges{ListChanges: list.out}
	return nil
}

const foreignCursor = "the cursor is not one of this list, or the cluster key has been replaced"

// cursorCipher encrypts the epoch and the inode at which a page ends, since that inode may be another volume's. The
// secret is the cookie of a directory, which no client ever gets.
func (s *Shard) cursorCipher() cipher.Block {
	secret := sha256.Sum256(s.key.Cookie(eggs.Root))
	block, _ := aes.NewCipher(secret[:]) // the size is valid
	return block
}

// changeList collects a page of ListChanges.
type changeList struct {
	*query
	of  *wire.ListChanges
	out *wire.InodeChanges
}

func (l changeList) selects(volume uint64) bool {
	return l.sees(volume) && (l.of.Volume == 0 || l.of.Volume == volume)
}

func (l changeList) addDir(id eggs.InodeID) {
	present, ok := load[DirectoryRecord](l.r, key1(tableDirectory, id))
	if !ok || !l.selects(present.Volume) {
		return
	}
	switch was, is := recordAt(l.r, id, present, l.of.From), recordAt(l.r, id, present, l.of.To); {
	case was == nil || is != nil && was.showsSame(is):
	case id.IsAnchor():
		l.out.Anchors = append(l.out.Anchors, uint64(id))
	default:
		l.out.Dirs = append(l.out.Dirs, uint64(id))
	}
}

func (l changeList) addFile(id eggs.InodeID) {
	present, ok := load[FileRecord](l.r, key1(tableFile, id))
	if !ok || present.Nameless || !l.selects(present.Volume) {
		return
	}
	was, is := recordAt(l.r, id, present, l.of.From), recordAt(l.r, id, present, l.of.To)
	switch {
	case was == nil || is != nil && was.sameApartFromAccess(is):
	case was.isStub():
		l.out.Anchors = append(l.out.Anchors, was.Stub.Anchor)
	case cmp.Or(was.Anchor, is.GetAnchor()) != 0: // also at its first link, whose anchor did not exist at from
		l.out.Anchors = append(l.out.Anchors, cmp.Or(was.Anchor, is.GetAnchor()))
	default:
		l.out.Files = append(l.out.Files, uint64(id))
		l.out.FirstDirs = append(l.out.FirstDirs, cmp.Or(is, present).FirstDir)
	}
}
