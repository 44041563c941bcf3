package vfs

import (
	"cmp"
	"math"
	"slices"

	"eggsfs/client"
)

// lastByte is the end of a lock of a whole file.
const lastByte = math.MaxInt64

// Lock is an advisory lock on a range of bytes.
type Lock struct {
	Start, End uint64 // the first and the last byte
	Write      bool   // it is exclusive
	Flock      bool   // of flock(2), not of fcntl(2)
	Owner      uint64 // the kernel's number of a process, or of an open file description
	PID        uint32 // of the process, for F_GETLK; 0: in another pid namespace
	UID        uint32 // of that process, for "eggs locks"
}

// fileLock is a Lock that was acquired through a handle.
type fileLock struct {
	Lock
	by *Handle
}

// lockRanges are the locks of one file, in no order. Those of one owner do not overlap, and are as few as possible.
type lockRanges []fileLock

// conflicts lists the locks that conflict with l.
func (r lockRanges) conflicts(l fileLock) []fileLock {
	var list []fileLock
	for _, x := range r {
		if x.Owner != l.Owner && (x.Write || l.Write) && x.Start <= l.End && l.Start <= x.End {
			list = append(list, x)
		}
	}
	return list
}

// without returns the locks after an owner has unlocked a range. A lock that reaches beyond the range keeps the rest.
func (r lockRanges) without(owner, start, end uint64) lockRanges {
	left := make(lockRanges, 0, len(r)+2) // a split makes one more, and with may add another
	for _, x := range r {
		if x.Owner != owner || x.End < start || x.Start > end {
			left = append(left, x)
			continue
		}
		before, after := x, x
		if x.Start < start {
			before.End = start - 1
			left = append(left, before)
		}
		if x.End > end {
			after.Start = end + 1
			left = append(left, after)
		}
	}
	return left
}

// with returns the locks after an owner has got l, which replaces what it had of that range. Locks of the same kind
// that touch become one.
func (r lockRanges) with(l fileLock) lockRanges {
	next := r.without(l.Owner, l.Start, l.End)
	next = slices.DeleteFunc(next, func(x fileLock) bool {
		if x.Owner != l.Owner || x.Write != l.Write || x.End+1 != l.Start && l.End+1 != x.Start {
			return false
		}
		l.Start, l.End = min(l.Start, x.Start), max(l.End, x.End)
		return true
	})
	return append(next, l)
}

func (l Lock) bytes() client.LockRange {
	return client.LockRange{Start: l.Start, End: l.End, Write: l.Write}
}

// union returns what the locks are to another mount.
func (r lockRanges) union() lockUnion {
	list := make(lockUnion, len(r))
	for i, x := range r {
		list[i] = x.bytes()
	}
	return list.plus()
}

// lockUnion is locks without their owners: sorted, disjoint, and as few as possible.
type lockUnion []client.LockRange

// wholeFile excludes every other lock of its kind.
var wholeFile = client.LockRange{End: lastByte, Write: true}

// plus returns the union with more ranges, in any order. A lock for writing prevails.
func (u lockUnion) plus(more ...client.LockRange) (union lockUnion) {
	type edge struct {
		at           uint64
		locks, write int // how many begin here; negative: have ended
	}
	var edges []edge
	for _, r := range slices.Concat(u, more) {
		write := 0
		if r.Write {
			write = 1
		}
		edges = append(edges, edge{r.Start, 1, write}, edge{r.End + 1, -1, -write})
	}
	slices.SortFunc(edges, func(a, b edge) int { return cmp.Compare(a.at, b.at) })
	var open edge
	for _, e := range edges {
		if open.locks > 0 && e.at > open.at {
			if n := len(union) - 1; n >= 0 && union[n].End+1 == open.at && union[n].Write == (open.write > 0) {
				union[n].End = e.at - 1
			} else {
				union = append(union, client.LockRange{Start: open.at, End: e.at - 1, Write: open.write > 0})
			}
		}
		open = edge{e.at, open.locks + e.locks, open.write + e.write}
	}
	return union
}

// covers reports whether the union is at least as strong as all of the ranges.
func (u lockUnion) covers(ranges ...client.LockRange) bool { return slices.Equal(u, u.plus(ranges...)) }

// writes returns the locks for writing.
func (u lockUnion) writes() lockUnion {
	return slices.DeleteFunc(slices.Clone(u), func(r client.LockRange) bool { return !r.Write })
}

// against returns the first of the ranges that conflicts with another mount's lock.
func (u lockUnion) against(other client.LockRange) client.LockRange {
	for _, r := range u {
		if (r.Write || other.Write) && r.Start <= other.End && other.Start <= r.End {
			return r
		}
	}
	return wholeFile
}

// areReaders reports whether the locks are those of readers, for which another reader would not wait on a local disk.
// Beside its read lock on the first byte, a reader of LMDB has a write lock on the byte at its pid, to show that it is
// alive. Any single byte counts as that, since the pid may be of another namespace.
func (r lockRanges) areReaders() bool {
	readsFirstByte := map[uint64]bool{} // by owner
	for _, x := range r {
		if !x.Write && x.End == 0 {
			readsFirstByte[x.Owner] = true
		}
	}
	return !slices.ContainsFunc(r, func(x fileLock) bool {
		marksPID := x.Start == x.End && readsFirstByte[x.Owner]
		return x.Write && !marksPID
	})
}
