package closing

import "slices"

// maxWriters is the length from which a list of processes drops those that have ended. Each check reads /proc.
const maxWriters = 16

// WithProcess adds a process to a list, if that lacks it. Before a long list grows, it drops the processes that have
// ended, except for the first. Live ones always stay.
func WithProcess(procs Processes, list []uint32, pid uint32) []uint32 {
	if slices.Contains(list, pid) {
		return list
	}
	if len(list) >= max(maxWriters, cap(list)) {
		ended := func(pid uint32) bool { return pid != 0 && procs.Gone(pid) } // 0 is any of another pid namespace
		list = slices.Concat(list[:1], slices.DeleteFunc(slices.Clone(list[1:]), ended))
		list = slices.Grow(list, len(list))
	}
	return append(list, pid)
}
