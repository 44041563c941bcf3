package client

import (
	"fmt"
	"maps"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// MaxChangeableXattrBytes is eggs.MaxXattrBytes for a changeable file. The rest is set aside for the attribute by which
// each version keeps the file's identity.
const MaxChangeableXattrBytes = eggs.MaxXattrBytes - fileattr.FirstBytes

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
	all, free := w.attrs.Xattrs, eggs.MaxXattrBytes-XattrBytes(w.attrs.Xattrs)
	add := func(name string, value []byte) {
		if size := len(name) + len(value); value != nil && size <= free {
			all, free = maps.Collect(maps.All(all)), free-size
			all[name] = value
		}
	}
	add(fileattr.First, w.firstValue())
	add(fileattr.Special, fileattr.SpecialValue(w.id, w.attrs.Special))
	add(fileattr.Link, fileattr.LinkValue(w.id, w.attrs.HardLink))
	add(fileattr.Lineage, w.lineageValue()) // a file is complete without these two
	add(fileattr.Holes, fileattr.HolesValue(w.id, w.spans.holes))
	return all
}

// visibleXattrs removes the hidden attributes, except for the one that Join needs.
func visibleXattrs(all map[string][]byte) map[string][]byte {
	own := func(name string, _ []byte) bool { return strings.HasPrefix(name, fileattr.Prefix) && name != joinXattr }
	for name := range all {
		if own(name, nil) {
			shown := maps.Clone(all)
			maps.DeleteFunc(shown, own)
			return shown
		}
	}
	return all
}
