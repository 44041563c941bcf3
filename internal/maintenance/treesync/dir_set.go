package treesync

import (
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
)

// overflowBits is the size of a dirSet's filter: 16 MiB. With a million directories, it includes 1 % of the others.
const overflowBits = 1 << 27

// dirSet is a set of directories in bounded memory. Beyond maxIndexed it becomes a superset.
type dirSet struct {
	exact    map[eggs.InodeID]bool
	overflow []uint64 // a bit for each number, modulo its size: directories are numbered consecutively
}

func (s *dirSet) add(dir eggs.InodeID) {
	if len(s.exact) < capacity.Of(maxIndexed) {
		s.exact[dir] = true
		return
	}
	if s.overflow == nil {
		s.overflow = make([]uint64, capacity.Of(overflowBits/64))
	}
	*s.word(dir) |= 1 << (dir.Number() % 64)
}

func (s *dirSet) word(dir eggs.InodeID) *uint64 {
	return &s.overflow[dir.Number()/64%uint64(len(s.overflow))]
}

func (s *dirSet) mayHave(id eggs.InodeID) bool {
	return s.exact[id] || s.overflow != nil && id.IsDir() && *s.word(id)&(1<<(id.Number()%64)) != 0
}
