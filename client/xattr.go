package client

import (
	"fmt"
	"maps"
	"strings"

	"eggsfs/eggs"
)

// hiddenPrefix begins the names of extended attributes in which clients store their own metadata. No mount shows or
// accepts such a name.
const hiddenPrefix = "system.eggsfs."

// MaxChangeableXattrBytes is eggs.MaxXattrBytes for a changeable file. The rest is set aside for the attribute by which
// each version keeps the file's identity.
const MaxChangeableXattrBytes = eggs.MaxXattrBytes - len(firstXattr) - firstValueBytes

// XattrBytes returns the size of extended attributes, as the limits count it.
func XattrBytes(xattrs map[string][]byte) (n int) {
	for name, value := range xattrs {
		n += len(name) + len(value)
	}
	return n
}

// checkIdentityFits refuses a version of a changeable file that would become a different file, because the user's
// attributes leave no space for its identity.
func (w *writer) checkIdentityFits() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := XattrBytes(w.attrs.Xattrs); n > MaxChangeableXattrBytes && w.firstValue() != nil {
		return eggs.E("", eggs.TooLarge, fmt.Sprintf(
			"the extended attributes have %d bytes; the limit of a changeable file is %d", n, MaxChangeableXattrBytes))
	}
	return nil
}

// storedXattrs returns the user's extended attributes and the hidden ones that fit beside them. w.mu is held.
func (w *writer) storedXattrs() map[string][]byte {
	first, lineage := w.firstValue(), w.lineageValue()
	if first == nil && lineage == nil && len(w.spans.holes) == 0 {
		return w.attrs.Xattrs
	}
	notes := map[string][]byte{firstXattr: first, lineageXattr: lineage}
	if len(w.spans.holes) > 0 {
		notes[holesXattr] = appendHoles(nil, w.id, w.spans.holes)
	}
	free := eggs.MaxXattrBytes - XattrBytes(w.attrs.Xattrs)
	all := maps.Clone(w.attrs.Xattrs)
	if all == nil {
		all = make(map[string][]byte, len(notes))
	}
	for _, name := range []string{firstXattr, lineageXattr, holesXattr} {
		v := notes[name]
		if size := len(name) + len(v); v != nil && size <= free { // a file is complete without all but the first
			all[name] = v
			free -= size
		}
	}
	return all
}

// visibleXattrs removes the hidden attributes, except for the one that Join needs.
func visibleXattrs(all map[string][]byte) map[string][]byte {
	hidden := func(name string, _ []byte) bool { return strings.HasPrefix(name, hiddenPrefix) && name != joinXattr }
	for name := range all {
		if hidden(name, nil) {
			shown := maps.Clone(all)
			maps.DeleteFunc(shown, hidden)
			return shown
		}
	}
	return all
}
