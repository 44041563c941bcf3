package client

import "eggsfs/internal/hidden"

import "eggsfs/eggs"

// LineageXattr returns the hidden attribute that a version stores.
func LineageXattr(id eggs.InodeID, s Succession) (name string, value []byte) {
	return hidden.Lineage, (&writer{id: id, succession: s}).lineageValue()
}
