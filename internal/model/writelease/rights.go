// Package writelease has the rules of write leases on which shards and mounts agree: which rights cover a request, and
// which conflict with it. docs/adr/0059-write-leases.md has the design.
//
// It keeps no state. Package raftshard stores leases, package registration is the client's side, and package vfs
// decides what a system call needs.
package writelease

import (
	"math"
	"slices"
	"sort"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Mode is what a request asks for. wire.WriteMode documents the values.
type Mode = wire.WriteMode

// The modes.
const (
	None    = wire.WriteMode_WRITE_MODE_NONE
	Read    = wire.WriteMode_WRITE_MODE_READ
	Write   = wire.WriteMode_WRITE_MODE_WRITE
	Append  = wire.WriteMode_WRITE_MODE_APPEND
	Replace = wire.WriteMode_WRITE_MODE_REPLACE
	Follow  = wire.WriteMode_WRITE_MODE_FOLLOW
	Open    = wire.WriteMode_WRITE_MODE_OPEN
)

// AwaitsEnd reports whether a request of a mode asks for no rights, but for the end of other clients' leases.
func AwaitsEnd(m Mode) bool { return m == Follow || m == Open }

// Kind is what a lease is on. wire.WriteLease documents the values.
type Kind = wire.WriteLease_Kind

// The kinds.
const (
	Changeable = wire.WriteLease_CHANGEABLE
	WriteOnce  = wire.WriteLease_WRITE_ONCE
	Turn       = wire.WriteLease_TURN
)

const (
	// End is an offset beyond all bytes of any file.
	End = math.MaxInt64
	// MaxRanges is the number of ranges at which a mount publishes a file and gives them up. Each update of the lease
	// rewrites them all.
	MaxRanges = 1024
	// MaxLeases is how many leases a client may have in a directory. One log entry deletes them all at an eviction.
	MaxLeases = 1 << 16
	// BeginsNow is the start time of a replacement until the shard has set it.
	BeginsNow = -1
)

// Range is the bytes from Start to End - 1.
type Range struct {
	Start, End int64
	Write      bool
}

// Rights are what the holder of a lease may do. No method modifies them.
type Rights struct {
	Ranges []Range // in order, and disjoint
	Shared Mode    // None, Append or Replace
}

// All are the rights of a client that is alone with a file.
var All = Rights{Ranges: []Range{{0, End, true}}}

// Request asks for rights. wire.WriteRequest documents the fields.
type Request struct {
	Mode              Mode
	Start, End, Limit int64
	UID               uint32
	ReadOnly          bool
	Continues         bool
	ToDir             eggs.InodeID
	ToName            string
}

// Whole returns a request for all bytes.
func Whole(m Mode) Request { return Request{Mode: m, End: End} }

// IsRange reports whether the request is for a range, and not for a way to share the whole file.
func (q Request) IsRange() bool { return q.Mode == Read || q.Mode == Write }

// Rights returns the least rights that cover the request.
func (q Request) Rights() Rights {
	switch q.Mode {
	case Read, Write:
		return Rights{Ranges: []Range{{q.Start, q.End, q.Mode == Write}}}
	case Append, Replace:
		return Rights{Shared: q.Mode}
	}
	return Rights{}
}

// IsAll reports whether no other client can have any right.
func (r Rights) IsAll() bool { return len(r.Ranges) == 1 && r.Ranges[0] == All.Ranges[0] }

// from returns the ranges that end after an offset.
func (r Rights) from(off int64) []Range {
	return r.Ranges[sort.Search(len(r.Ranges), func(i int) bool { return r.Ranges[i].End > off }):]
}

// Covers reports whether a request asks for nothing more.
func (r Rights) Covers(q Request) bool {
	if !q.IsRange() {
		return r.IsAll() || q.Mode != None && q.Mode == r.Shared
	}
	return r.coversRange(Range{q.Start, q.End, q.Mode == Write})
}

func (r Rights) coversRange(wanted Range) bool {
	at := wanted.Start
	for _, x := range r.from(at) {
		tooWeak := wanted.Write && !x.Write
		if at >= wanted.End || x.Start > at || tooWeak {
			break
		}
		at = x.End
	}
	return at >= wanted.End
}

// Includes reports whether other has no right that r lacks.
func (r Rights) Includes(other Rights) bool {
	if other.Shared != None && !r.Covers(Whole(other.Shared)) {
		return false
	}
	return !slices.ContainsFunc(other.Ranges, func(x Range) bool { return !r.coversRange(x) })
}

// FreeUntil returns the first offset from q.Start on at which the rights conflict with another client's request of
// that mode, or End.
func (r Rights) FreeUntil(q Request) int64 {
	if q.Mode == None {
		return End
	}
	if r.Shared != None && r.Shared != q.Mode {
		return q.Start
	}
	for _, x := range r.from(q.Start) {
		if x.Write || q.Mode != Read {
			return max(x.Start, q.Start)
		}
	}
	return End
}

// Conflicts reports whether the holder has to answer before another client's request can be granted.
func (r Rights) Conflicts(q Request) bool { return AwaitsEnd(q.Mode) || r.FreeUntil(q) < q.End }

// Excludes reports whether two clients must not have these rights at once.
func (r Rights) Excludes(other Rights) bool {
	return r.Conflicts(Whole(other.Shared)) || slices.ContainsFunc(other.Ranges, func(x Range) bool {
		q := Request{Mode: Read, Start: x.Start, End: x.End}
		if x.Write {
			q.Mode = Write
		}
		return r.Conflicts(q)
	})
}

// With returns the rights after a grant.
func (r Rights) With(granted Rights) Rights {
	for _, x := range granted.Ranges {
		r = r.update(x.Start, x.End, func(old Mode) Mode {
			if x.Write || old == Write {
				return Write
			}
			return Read
		})
	}
	if granted.Shared != None {
		r.Shared = granted.Shared
	}
	if r.IsAll() {
		return All
	}
	return r
}

// Yielding returns what is left of the rights when they make way for a request. They also make way for later requests
// of its mode up to the offset until.
func (r Rights) Yielding(q Request, until int64) Rights {
	if !q.IsRange() {
		if r.Covers(q) {
			return q.Rights()
		}
		return Rights{}
	}
	r.Shared = None
	return r.update(q.Start, max(q.End, until), func(old Mode) Mode {
		if q.Mode == Read && old != None {
			return Read
		}
		return None
	})
}

// RunBefore returns how many bytes just below an offset may be written.
func (r Rights) RunBefore(off int64) int64 {
	if rest := r.from(off - 1); len(rest) > 0 && rest[0].Write && rest[0].Start < off {
		return off - rest[0].Start
	}
	return 0
}

// update returns rights in which each byte from start to end - 1 has the mode next(its mode): None, Read or Write.
func (r Rights) update(start, end int64, next func(Mode) Mode) Rights {
	out := make([]Range, 0, len(r.Ranges)+2)
	add := func(from, to int64, m Mode) {
		last := len(out) - 1
		switch {
		case from >= to || m == None:
		case last >= 0 && out[last].End == from && out[last].Write == (m == Write):
			out[last].End = to
		default:
			out = append(out, Range{from, to, m == Write})
		}
	}
	visit := func(from, to int64, m Mode) {
		add(from, min(to, start), m)
		add(max(from, start), min(to, end), next(m))
		add(max(from, end), to, m)
	}
	at := int64(0)
	for _, x := range r.Ranges {
		visit(at, x.Start, None)
		if x.Write {
			visit(x.Start, x.End, Write)
		} else {
			visit(x.Start, x.End, Read)
		}
		at = x.End
	}
	visit(at, End, None)
	return Rights{out, r.Shared}
}
