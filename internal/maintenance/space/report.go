package space

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Tally is a number of files and symlinks, and their size.
type Tally struct {
	Files int64 `json:"files"`
	Bytes int64 `json:"bytes"`
}

// Add adds another tally.
func (t *Tally) Add(o Tally) {
	t.Files += o.Files
	t.Bytes += o.Bytes
}

// Sums describes some files. A current file with several names among them counts once.
type Sums struct {
	Current  Tally
	Unread   Tally // the regular files of Current that were last read before Counter.ReadBefore
	Deleted  Tally // what a purge would remove
	Retained Tally // deleted or replaced, but kept by a named snapshot or an object lock
}

func (s *Sums) add(o Sums) {
	s.Current.Add(o.Current)
	s.Unread.Add(o.Unread)
	s.Deleted.Add(o.Deleted)
	s.Retained.Add(o.Retained)
}

// Directory has the sums of everything below a path. Removed directories count at their last path.
type Directory struct {
	Path string // relative to the targets: "" or like "/a/b"
	Sums
}

// Report is the result of a count.
type Report struct {
	Sums
	Directories []Directory     // by name, each after those below it. The last one has the total
	Owners      map[uint32]Sums // of the current files, by uid

	DeletedDirs, RetainedDirs int64 // removed directories that a purge would remove, and leave
	// LinkedOutside has the files whose old versions stay for hard links that a purge would not reach or remove, and
	// the size of those versions.
	LinkedOutside Tally
}

// row is a directory of the report.
type row struct {
	Directory
	index, depth int
	parent       *row
	children     map[string]*row
}

// rows is the tree of the reported directories. The first is its root.
type rows []*row

// at returns the row in which a directory counts, which is at most maxDepth levels deep.
func (all *rows) at(path string, maxDepth int) *row {
	r := (*all)[0]
	for name := range strings.FieldsFuncSeq(path, func(c rune) bool { return c == '/' }) {
		if r.depth == maxDepth {
			break
		}
		if r.children == nil {
			r.children = map[string]*row{}
		}
		if r.children[name] == nil {
			child := &row{index: len(*all), depth: r.depth + 1, parent: r}
			child.Path = r.Path + "/" + name
			r.children[name] = child
			*all = append(*all, child)
		}
		r = r.children[name]
	}
	return r
}

// addUpwards adds to a row and its ancestors.
func (r *row) addUpwards(s Sums) {
	for ; r != nil; r = r.parent {
		r.add(s)
	}
}

// addOnce adds once to each row that is one of some, or above one.
func addOnce(some []*row, s Sums) {
	done := map[*row]bool{}
	for _, r := range some {
		for ; r != nil && !done[r]; r = r.parent {
			r.add(s)
			done[r] = true
		}
	}
}

// commonAncestor returns the deepest row that includes all of some.
func commonAncestor(some []*row) (top *row) {
	for _, r := range some {
		for top = cmp.Or(top, r); top != r; {
			if top.depth > r.depth {
				top = top.parent
			} else {
				r = r.parent
			}
		}
	}
	return top
}

// appendTo appends the rows below r, and then r.
func (r *row) appendTo(list []Directory) []Directory {
	for _, name := range slices.Sorted(maps.Keys(r.children)) {
		list = r.children[name].appendTo(list)
	}
	return append(list, r.Directory)
}
