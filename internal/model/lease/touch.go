package lease

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// Touch is a name or an inode that a change modifies.
type Touch = verbs.Touch

// Touched lists the leasable state that the verbs of a request modify.
func Touched(all []*wire.Verb) []Touch { return verbs.Touched(all) }

// TouchedByCDC is Touched for an operation of the coordinator. known is false if the operation changes a directory
// that the request does not name.
func TouchedByCDC(r *wire.CdcRequest) (all []Touch, known bool) { return verbs.TouchedByOperation(r) }

// Inodes lists the inodes of touches, each once.
func Inodes(all []Touch) []uint64 {
	var ids []uint64
	for _, t := range all {
		if !slices.Contains(ids, t.Inode) && eggs.InodeID(t.Inode).Valid() {
			ids = append(ids, t.Inode)
		}
	}
	return ids
}
