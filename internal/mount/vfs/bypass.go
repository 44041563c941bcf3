package vfs

import "context"

// TryBypass reports whether the handle can read or write without the page cache, and records that it does. It is called
// at most once, before the handle is in use. Unlike a handle with DirectIO, it shares its node's pages with others, and
// so keeps them valid.
//
// A handle for reading and writing stays cached, since write leases follow its pages. So does a writer beside a
// possible mapping, whose writeback could overtake it.
func (h *Handle) TryBypass() bool {
	besideMapping := h.mayWrite() && h.file.pages.Mappable()
	h.bypasses = !h.mayMap() && !besideMapping && !h.direct.Load()
	return h.bypasses
}

// AppendsToChangeable reports whether other mounts may append between two requests of the handle.
func (h *Handle) AppendsToChangeable() bool {
	return h.mayWrite() && h.appends() && h.file.isChangeable()
}

// IsUncached reports whether the handle's reads and writes bypass the page cache, for whichever reason.
func (h *Handle) IsUncached() bool { return h.bypasses || h.direct.Load() }

// MustNotBeMapped reports whether writes through a mapping of the handle could be lost. The kernel refuses such a
// mapping itself, unless it maps files with DirectIO.
func (h *Handle) MustNotBeMapped() bool { return h.mayMap() && h.direct.Load() }

// NeedsRefresh reports whether a direct read up to an offset has to call Refresh. One beyond the end of a changeable
// file must find what other mounts have appended, and the kernel asks for the size only before a cached read.
func (h *Handle) NeedsRefresh(end int64) bool {
	if !h.bypasses {
		return false
	}
	f := h.fs.inodes.file(h.node)
	return f != nil && f.isChangeable() && end > f.currentAttr().Size
}

// Refresh looks for a new version of the file.
func (h *Handle) Refresh(ctx context.Context) error { return h.fs.update(ctx, h.node) }
