package leasing

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/writelease"
)

// Successor returns the last version that another open file of the mount has sent to overwrite the leased write-once
// file, or 0. The lease moves to that version only if it is in the directory of the link.
func (h *Holder) Successor() eggs.InodeID { return eggs.InodeID(h.successor.Load()) }

// SetSuccessor records the result of Successor. It precedes the link of that version.
func (h *Holder) SetSuccessor(version eggs.InodeID) { h.successor.Store(uint64(version)) }

// Versions identifies a published write-once file by the ids that a holder knows for it. An unknown one is 0.
type Versions struct{ leased, successor eggs.InodeID }

// Versions returns the ids of the leased file. It has none if the file is new or changeable, or without a lease.
func (h *Holder) Versions() Versions {
	s := h.State()
	if s.Kind != writelease.WriteOnce || s.File == 0 {
		return Versions{}
	}
	return Versions{leased: s.File, successor: h.Successor()}
}

// IsEmpty reports whether no version is known.
func (v Versions) IsEmpty() bool { return v == Versions{} }

// Overlaps reports whether two holders have leased the same file, whatever name each knows for it.
func (v Versions) Overlaps(other Versions) bool { return v.has(other.leased) || v.has(other.successor) }

func (v Versions) has(id eggs.InodeID) bool { return id != 0 && (id == v.leased || id == v.successor) }
