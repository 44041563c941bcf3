package vfs

import "slices"

// Lock is an advisory lock on a range of bytes.
type Lock struct {
	Start, End uint64 // the first and the last byte
	Write      bool   // it is exclusive
	Flock      bool   // of flock(2), not of fcntl(2)
	Owner      uint64 // the kernel's number of a process, or of an open file description
	PID        uint32 // of the process, for F_GETLK; 0: in another pid namespace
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
