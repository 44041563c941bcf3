package procfs

import (
	"bytes"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Limits of stableDescriptors.
const (
	// stableAfter is the number of consecutive searches in which a descriptor must have had the same inode.
	stableAfter = 4
	// stableFor is how long the result of a search is used. A file that takes longer to write gets a search of its own.
	stableFor = time.Second
	// firstStable excludes the descriptors that shells redirect.
	firstStable = 10
	// freeProbes is how many of the lowest unused numbers are inspected, since dup(2) takes one of them.
	freeProbes = 4
)

// stableDescriptors remembers the descriptors that a process keeps open while it closes one file after another, so that
// a close need not inspect them.
//
// Linux has no exact way to do that: nothing tells of a dup2(2), or how many descriptors an open file has. A duplicate
// is missed if it takes the number of a stable descriptor, or a high number while a stable one is closed. All others
// change the count of descriptors, or are inspected. Once a process is found with a duplicate, none of its descriptors
// counts as stable.
type stableDescriptors struct {
	searched   time.Time
	known      map[int]knownDescriptor // all that the last search has seen
	stable     int                     // how many of them are
	inodes     map[inodeID]bool        // of the stable ones
	probes     [][]byte                // NUL-terminated numbers of the others, and of the lowest unused ones
	duplicates bool
}

type knownDescriptor struct {
	id       inodeID
	searches int // consecutive ones that have seen this inode
}

// lacks reports whether f is in no descriptor, provided that the stable ones have not changed. dir is a descriptor of
// /proc/PID/fd. False means that a search is needed.
func (s *stableDescriptors) lacks(dir int, f File, now time.Time) bool {
	if s.stable == 0 || s.inodes[f.id()] || now.Sub(s.searched) > stableFor {
		return false
	}
	count := s.stable
	for _, name := range s.probes {
		if id, open := inodeOf(dir, name); open && id == f.id() {
			return false
		} else if open {
			count++
		}
	}
	var st unix.Stat_t
	return unix.Fstat(dir, &st) == nil && st.Size == int64(count) // the size is 0 before Linux 6.2
}

// search is accessIn, and remembers what it has seen.
func (s *stableDescriptors) search(dir int, pid uint32, f File, now time.Time) (Access, error) {
	before := s.known
	if now.Sub(s.searched) > 2*stableFor {
		before = nil
	}
	*s = stableDescriptors{searched: now, known: make(map[int]knownDescriptor, len(before)), duplicates: s.duplicates}
	access, err := accessIn(dir, pid, f, func(name []byte, id inodeID) {
		number, _, _ := bytes.Cut(name, []byte{0})
		fd, _ := strconv.Atoi(string(number))
		d := knownDescriptor{id, 1}
		if before[fd].id == id {
			d.searches += before[fd].searches
		}
		s.known[fd] = d
	})
	if s.duplicates = s.duplicates || access != NoAccess; s.duplicates || err != nil {
		s.known = nil
		return access, err
	}
	probe := func(fd int) { s.probes = append(s.probes, append(strconv.AppendInt(nil, int64(fd), 10), 0)) }
	s.inodes = map[inodeID]bool{}
	for fd, d := range s.known {
		if fd >= firstStable && d.searches >= stableAfter {
			s.stable++
			s.inodes[d.id] = true
		} else {
			probe(fd)
		}
	}
	for fd, free := 0, 0; free < freeProbes; fd++ {
		if _, used := s.known[fd]; !used {
			probe(fd)
			free++
		}
	}
	return access, nil
}
