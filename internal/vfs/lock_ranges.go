package vfs

import "slices"

// fileLock is a lock of a range of bytes.
type fileLock struct {
	start, end uint64 // the first and the last byte
	writes     bool   // it excludes all others, and not only those that write
	owner      uint64 // the kernel's number of a process, or of an open file description
	pid        uint32 // of the process, for who asks; 0: in another pid namespace
	by         *Handle
}

// lockRanges are the locks of one file, in no order. Those of one owner do not overlap, and are as few as possible.
type lockRanges []fileLock

// conflicts lists the locks that are in the way of l.
func (r lockRanges) conflicts(l fileLock) []fileLock {
	var list []fileLock
	for _, x := range r {
		if x.owner != l.owner && (x.writes || l.writes) && x.start <= l.end && l.start <= x.end {
			list = append(list, x)
		}
	}
	return list
}

// without returns the locks after an owner has unlocked a range. A lock that reaches beyond the range keeps the rest.
func (r lockRanges) without(owner, start, end uint64) lockRanges {
	left := make(lockRanges, 0, len(r)+2) // a split makes one more, and with may add another
	for _, x := range r {
		if x.owner != owner || x.end < start || x.start > end {
			left = append(left, x)
			continue
		}
		before, after := x, x
		if x.start < start {
			before.end = start - 1
			left = append(left, before)
		}
		if x.end > end {
			after.start = end + 1
			left = append(left, after)
		}
	}
	return left
}

// with returns the locks after an owner has got l, which replaces what it had of that range. Locks of the same kind
// that touch become one.
func (r lockRanges) with(l fileLock) lockRanges {
	next := r.without(l.owner, l.start, l.end)
	next = slices.DeleteFunc(next, func(x fileLock) bool {
		if x.owner != l.owner || x.writes != l.writes || x.end+1 != l.start && l.end+1 != x.start {
			return false
		}
		l.start, l.end = min(l.start, x.start), max(l.end, x.end)
		return true
	})
	return append(next, l)
}
