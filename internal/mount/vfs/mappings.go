package vfs

import (
	"slices"
	"time"

	"eggsfs/eggs"
)

// mappingSearch finds the files whose pages a mapping may have changed. It inspects each process once.
type mappingSearch struct {
	others    []uint32                   // processes that may have inherited a descriptor
	byProcess map[uint32]map[uint64]bool // nil for one that cannot be inspected
}

// mayBeDirty reports whether a file has to be written back. That is also so if one of its processes cannot be
// inspected. Its io must not be held.
func (s *mappingSearch) mayBeDirty(f *file) bool {
	if !f.pages.Mappable() {
		return false
	}
	pids := slices.Concat(f.writers.Mappers(), s.others)
	if s.byProcess == nil {
		s.byProcess = map[uint32]map[uint64]bool{}
	}
	return slices.ContainsFunc(pids, func(pid uint32) bool {
		m, inspected := s.byProcess[pid]
		if !inspected {
			m, _ = f.fs.procs.MappedInodes(pid)
			s.byProcess[pid] = m
		}
		return m == nil || m[f.ino()]
	})
}

// swapLostMapping replaces the reason why a file lacks the writes of a mapping that has outlived its descriptor.
// munmap(2) reports no error, so a rename must: it would replace a complete file by this one.
func (t *inodeTable) swapLostMapping(node eggs.InodeID, cause error) (old error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.byNode[node]; n != nil {
		old, n.lostMapping = n.lostMapping, cause
	}
	return old
}

// releaseTime is longer than the kernel takes from the last write of an unmapped file to its RELEASE.
const releaseTime = time.Second

// awaitUnmapped waits for the publish of a write-once file whose writers have closed and then unmapped it. The kernel
// lets them exit before its RELEASE. io must not be held.
func (f *file) awaitUnmapped() {
	if !f.writers.OnlyMapped() || f.isMapped() {
		return
	}
	f.io.Lock()
	defer f.io.Unlock()
	for start := time.Now(); f.writers.OnlyMapped() && f.writers.Handles() > 0; pause(&f.io) {
		changed := time.Unix(0, int64(f.currentAttr().Ctime))
		if min(time.Since(start), time.Since(changed)) > releaseTime {
			f.writers.Unmapped() // an unknown process has inherited the mapping
		}
	}
}
