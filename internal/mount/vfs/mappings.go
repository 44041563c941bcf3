package vfs

import "slices"

// MappingLister is Processes that can list all mappings of a process at once. procfs.Inspector documents the method.
type MappingLister interface {
	MappedInodes(pid uint32) (inodes map[uint64]bool, ok bool)
}

// mappingSearch finds the files whose pages a mapping may have changed. It inspects each process once.
type mappingSearch struct {
	others    []uint32 // processes that may have inherited a descriptor
	byProcess map[uint32]processMappings
}

type processMappings struct {
	inodes map[uint64]bool
	known  bool
}

// mayBeDirty reports whether a file has to be written back. That is also so if one of its processes cannot be
// inspected. Its io must not be held.
func (s *mappingSearch) mayBeDirty(f *file) bool {
	if !f.pages.Mappable() {
		return false
	}
	pids := slices.Concat(f.writers.Mappers(), s.others)
	if f.fs.mappings == nil {
		return f.fs.procs.Mapped(pids, f.ino())
	}
	if s.byProcess == nil {
		s.byProcess = map[uint32]processMappings{}
	}
	return slices.ContainsFunc(pids, func(pid uint32) bool {
		m, inspected := s.byProcess[pid]
		if !inspected {
			m.inodes, m.known = f.fs.mappings.MappedInodes(pid)
			s.byProcess[pid] = m
		}
		return !m.known || m.inodes[f.ino()]
	})
}

// takeLostMapping returns, once, why a name's file lacks the writes of a mapping that has outlived its descriptor.
// munmap(2) reports no error, so a rename must: it would replace a complete file by this one.
func (fs *FS) takeLostMapping(at dentry) error {
	if n := fs.inodes.get(fs.names.nodeAt(at)); n != nil {
		if err := n.lostMapping.Swap(nil); err != nil {
			return *err
		}
	}
	return nil
}
