package fsck

import (
	"iter"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

// rule is one kind of mismatch between groups.
type rule struct {
	invariant uint32
	what      string
	about     func(m mismatch) []any // for format
	format    string
	advice    string
}

// mismatch is one thing that groups disagree about.
type mismatch struct {
	what   *rule
	id     uint64 // the inode, or the epoch
	dir    uint64 // where it has, or should have, a name
	second uint64
}

// subject returns the inode whose path helps to find a mismatch.
func (m mismatch) subject() uint64 {
	switch m.what {
	case stubWithoutLink: // the other names of its file
		return m.second
	case unpinnedEpoch, unknownEpoch:
		return 0
	}
	return m.id
}

// rules numbers the rules, for sorting.
var rules = []*rule{
	fileWithoutName, fileWithTwoNames, dangling, dirWithoutName, dirWithTwoNames, wrongOwner, removedWithName,
	unreachable, wrongParent, unknownDir, lockedForever, unreachableRemoved, wrongCount,
	stubWithoutLink, linkWithoutStub, endedElsewhere, pendingForever, wrongVolume, wrongParentVolume,
	unpinnedEpoch, unknownEpoch,
}

func (m mismatch) record() spill.Record {
	return spill.Record{m.id, m.dir, uint64(slices.Index(rules, m.what)), m.second}
}

// mismatches yields sorted records as mismatches, each once.
func mismatches(s *spill.Sorter) iter.Seq[mismatch] {
	return func(yield func(mismatch) bool) {
		for r := s.Sorted(); r.Valid; {
			x := r.Record
			if x[2] < uint64(len(rules)) && !yield(mismatch{what: rules[x[2]], id: x[0], dir: x[1], second: x[3]}) {
				return
			}
			for r.Valid && r.Record == x {
				r.Next()
			}
		}
	}
}

func ids(m mismatch) []any {
	return []any{eggs.InodeID(m.id), eggs.InodeID(m.dir), eggs.InodeID(m.second)}
}

func idAndDir(m mismatch) []any { return ids(m)[:2] }
func onlyID(m mismatch) []any   { return ids(m)[:1] }

var (
	fileWithoutName = &rule{
		6, "files without a name", onlyID, "file %v is in no directory",
		"their content is intact; it uses space until the file is removed",
	}
	fileWithTwoNames = &rule{
		6, "files with two owning names", idAndDir, "file %v has another name beside that in %v", "",
	}
	dangling = &rule{
		7, "names that point to nothing", idAndDir, "%v is not there; directory %v has a name for it", "",
	}
	dirWithoutName = &rule{
		8, "directories without a name", idAndDir, "directory %v is not in %v, its owner", "",
	}
	dirWithTwoNames = &rule{
		8, "directories with two names", idAndDir, "directory %v has another name in %v", "",
	}
	wrongOwner = &rule{
		8, "directories in another than their owner", ids, "directory %v is in %v; its owner is %v", "",
	}
	removedWithName = &rule{
		8, "removed directories with a name", idAndDir, "directory %v was removed and is still in %v", "",
	}
	unreachable = &rule{
		9, "directories out of the root's reach", onlyID, "the owners of %v do not lead to the root", "",
	}
	wrongParent = &rule{
		10, "directories whose parent the coordinator has wrong", ids,
		"the owner of %v is %v; the coordinator has %v", "",
	}
	unknownDir = &rule{
		10, "directories that only the coordinator knows", onlyID, "directory %v is not there", "",
	}
	lockedForever = &rule{
		12, "names locked for ever", idAndDir, "%v in %v is held by a transaction that ended", "",
	}
	unreachableRemoved = &rule{
		13, "removed directories that no past name leads to", onlyID, "directory %v can't be found, though it is kept",
		"what it keeps can't be brought back by its path",
	}
	wrongCount = &rule{
		46, "directories of which their parent has another count", idAndDir,
		"directory %v has something else than %v counts", "--repair has them counted again",
	}
)
