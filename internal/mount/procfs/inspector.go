package procfs

import (
	"maps"
	"slices"
	"time"
)

// mapsTimeout is how long the search for mappings may be blocked. It is longer than a process holds its memory lock on
// a busy machine, since a file that wrongly counts as mapped keeps an old version.
const mapsTimeout = 500 * time.Millisecond

// Inspector inspects the users of one mount. Set its fields before the mount serves requests.
type Inspector struct {
	Major, Minor uint32 // the mount's device
	Blind        bool   // the device is unknown, so descriptors cannot be searched

	// CacheDescriptors makes the close of a small file independent of the number of descriptors that its process has.
	// It can miss a duplicate: see stableDescriptors.
	CacheDescriptors bool

	forks    *ForkCounter
	departed departures
	appender callFile
}

// NewInspector returns an Inspector, which must be closed.
func NewInspector() *Inspector { return &Inspector{forks: OpenForkCounter()} }

// Close releases the inspector's descriptors.
func (in *Inspector) Close() {
	in.forks.Close()
	in.appender.close()
}

// Forks is ForkCounter.Count.
func (in *Inspector) Forks() uint64 { return in.forks.Count() }

// Mapped reports whether one of the processes or of their descendants has the inode mapped for writing, or cannot be
// inspected now.
func (in *Inspector) Mapped(pids []uint32, ino uint64) bool {
	file := File{in.Major, in.Minor, ino, true}
	mapped, ok := Query(mapsTimeout, func() bool {
		return slices.ContainsFunc(withDescendants(pids...), func(pid uint32) bool { return HasMapped(pid, file) })
	})
	return mapped || !ok
}

// MappedInodes returns the inodes of the mount of which a process or a descendant has a shared mapping. A read-only one
// may have dirty pages from before mprotect(2). It reports false if they cannot all be inspected now.
func (in *Inspector) MappedInodes(pid uint32) (inodes map[uint64]bool, ok bool) {
	inodes, ok = Query(mapsTimeout, func() map[uint64]bool {
		family := withDescendants(pid)
		if len(family) > maxDescendants {
			return nil
		}
		all := map[uint64]bool{}
		for _, member := range family {
			mapped := mappedInodes(member, in.Major, in.Minor, false)
			if mapped == nil {
				return nil
			}
			maps.Copy(all, mapped)
		}
		return all
	})
	return inodes, ok && inodes != nil
}

// withDescendants lists processes, and those that may have inherited their descriptors, once each.
func withDescendants(pids ...uint32) []uint32 {
	var all []uint32
	for _, pid := range pids {
		if !slices.Contains(all, pid) {
			all = append(append(all, pid), Descendants(pid)...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// ProcessOf is the function of the same name, but also knows the threads of Remember.
func (in *Inspector) ProcessOf(thread uint32) uint32 {
	if d := in.departed.find(thread); d != nil {
		return d.process
	}
	return ProcessOf(thread)
}

// ParentOf returns the parent of a thread's process, or 0 if that is not known.
func (*Inspector) ParentOf(thread uint32) uint32 { return statusID(thread, "PPid") }

// These methods call the functions of the same name.

func (*Inspector) SameProcess(a, b uint32) bool               { return SameProcess(a, b) }
func (*Inspector) Related(pid uint32, to []uint32) bool       { return Related(pid, to) }
func (*Inspector) Groups(thread, uid uint32) ([]uint32, bool) { return Groups(thread, uid) }
func (*Inspector) Gone(pid uint32) bool                       { return Gone(pid) }
func (*Inspector) OverridesAppend(thread uint32) bool         { return OverridesAppend(thread) }
