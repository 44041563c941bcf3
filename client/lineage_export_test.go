package client

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// LineageXattr returns the hidden attribute that a version stores.
func LineageXattr(id eggs.InodeID, s Succession) (name string, value []byte) {
	return fileattr.Lineage, (&transientFile{id: id, succession: s}).lineageValue()
}
