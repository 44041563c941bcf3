package vfs

import "slices"

// withProcess appends a process to a list that lacks it. Before a long list grows, it drops the processes that have
// ended, except for the first. Live ones always stay.
func withProcess(procs Processes, list []uint32, pid uint32) []uint32 {
	if len(list) >= max(maxWriters, cap(list)) {
		list = slices.Concat(list[:1], slices.DeleteFunc(slices.Clone(list[1:]), procs.Gone))
		list = slices.Grow(list, len(list))
	}
	return append(list, pid)
}
