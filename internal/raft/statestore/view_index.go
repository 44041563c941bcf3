package statestore

import (
	"encoding/binary"

	"eggsfs/eggs"
)

// IndexOf returns the index of the last entry in a state that Group.View gave.
func IndexOf(view View) uint64 {
	v := view.(*storeView)
	m, err := v.store.readMetaFrom(v.src, eggs.GroupID(binary.BigEndian.Uint16(v.prefix[:])))
	if err != nil {
		v.store.abort("statestore.IndexOf", err)
	}
	return m.index
}
