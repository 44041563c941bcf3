package lease

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
)

// maxFileRanges bounds a fileSet to about 512 bytes. A leader has one for each holder and shard.
const maxFileRanges = 32

// fileSet is a superset of some files of one shard, as sorted ranges of their numbers. A mount gets numbers in runs, so
// the files of one job take few ranges.
type fileSet []fileRange

type fileRange struct{ first, last uint64 }

// find returns the first range that does not end before a number, and whether it includes that number.
func (s fileSet) find(n uint64) (i int, found bool) {
	i, _ = slices.BinarySearchFunc(s, n, func(r fileRange, n uint64) int { return cmp.Compare(r.last, n) })
	return i, i < len(s) && s[i].first <= n
}

func (s fileSet) mayHave(file uint64) bool {
	_, found := s.find(eggs.InodeID(file).Number())
	return found
}

func (s *fileSet) add(file uint64) {
	n := eggs.InodeID(file).Number()
	if i, found := s.find(n); !found {
		if *s = slices.Insert(*s, i, fileRange{n, n}); len(*s) >= max(capacity.Of(maxFileRanges), 2) {
			*s = s.merged()
		}
	}
}

// merged closes the gap that is smallest for its age. New files stay exact, since their attributes change most.
func (s fileSet) merged() fileSet {
	cost := func(i int) float64 { return float64(s[i+1].first-s[i].last) / float64(s[len(s)-1].last-s[i].last) }
	best := 0
	for i := range len(s) - 1 {
		if cost(i) < cost(best) {
			best = i
		}
	}
	s[best].last = s[best+1].last
	return slices.Delete(s, best+1, best+2)
}

// fileChanges numbers the starts and ends of changes, and has the latest number for each hash of a file. Its size is
// prime, and far more than the changes during one query.
type fileChanges struct {
	count  uint64
	latest [251]uint64
}

func (c *fileChanges) add(file uint64) {
	c.count++
	c.latest[file%uint64(len(c.latest))] = c.count
}

// since reports whether a change of the file may have begun or ended after count had this value.
func (c *fileChanges) since(count, file uint64) bool {
	return c.latest[file%uint64(len(c.latest))] > count
}
