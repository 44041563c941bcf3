package client

import "eggsfs/internal/model/fileattr"

import "eggsfs/eggs"

// LineageXattr returns the hidden attribute that a version stores.
func LineageXattr(id eggs.InodeID, s Succession) (name string, value []byte) {
	return fileattr.Lineage, (&writer{id: id, succession: s}).lineageValue()
}
