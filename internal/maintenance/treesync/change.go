package treesync

import (
	"encoding/binary"
	"iter"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

// Kind says what has happened at a path. If a directory has become something else or the reverse, the path is Removed,
// and then Added or Renamed.
type Kind uint8

// The kinds of changes.
const (
	Removed    Kind = iota // only the old tree has the path
	Added                  // only the new tree has it
	Modified               // it leads to another inode, such as a new version of a file
	Attributes             // the inode has another mode, owner, extended attribute, or as a file mtime or link count
	Renamed                // it leads to an inode that has left OldPath
	unchanged              // a directory or a file with several names, for Apply: see the package
)

func (k Kind) String() string {
	return [...]string{"removed", "added", "modified", "attributes", "renamed", "unchanged"}[k]
}

// Node is what a tree has at a path. Its ID is 0 if there is nothing.
type Node struct {
	ID     eggs.InodeID
	Size   int64
	Linked bool // it is a file with several names, which need not be in the tree

	parent eggs.InodeID
	digest uint64 // of the attributes
}

// Change is a difference at one path. Everything below an added, removed or renamed directory is a Change too.
type Change struct {
	Kind     Kind
	Path     string // relative to the roots, which are ""
	Old, New Node
	OldPath  string // of Renamed
	NewPath  string // of Removed: where the inode is now, if it was renamed
	Implied  bool   // the rename follows from that of the parent directory, and nothing else has changed

	displaced bool // of Removed: it, or a directory above it, is in the way of an entry of another type
	stays     bool // of a Removed directory: see Restrict
}

// Parent returns the directory that has the node.
func (n Node) Parent() eggs.InodeID { return n.parent }

// IsDir reports whether the change concerns a directory.
func (c *Change) IsDir() bool { return c.New.ID.IsDir() || c.Old.ID.IsDir() }

// Changes is the result of Diff. It is for one goroutine at a time, and must be closed.
type Changes struct {
	source Tree // the new one
	temp   *spill.Dir
	sorted *spill.Strings

	fullWalk string
	entries  int64
}

// FullWalk says why Diff has read the whole trees, as a clause for a log. It is "" if it has used the change index.
func (s *Changes) FullWalk() string { return s.fullWalk }

// EntriesRead returns how many directory entries of both trees the walk that gave the result has read.
func (s *Changes) EntriesRead() int64 { return s.entries }

// Close frees the temporary storage.
func (s *Changes) Close() { s.sorted.Close() }

// All iterates over the changes in the order of their paths, where a directory is directly followed by its contents. It
// may be called again. An error of the temporary storage ends the sequence.
func (s *Changes) All() iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for record := range s.sorted.Sorted() {
			if c := decode(record); c.Kind != unchanged && !yield(c, nil) {
				return
			}
		}
		if err := s.temp.Err(); err != nil {
			yield(Change{}, err)
		}
	}
}

// A record of a change sorts in the order of All. No name contains a zero byte, or is empty.
//
//	path, with 0 for each slash; 0 0; kind; flags; Old(32); New(32); OldPath or NewPath
const (
	pathEnd   = "\x00\x00"
	nodeBytes = 32
)

func (c *Change) encode() string {
	var space [256]byte
	b := append(append(space[:0], strings.ReplaceAll(c.Path, "/", "\x00")...), pathEnd...)
	b = append(b, byte(c.Kind), 0)
	for i, set := range [...]bool{c.Old.Linked, c.New.Linked, c.Implied, c.displaced, c.stays} {
		if set {
			b[len(b)-1] |= 1 << i
		}
	}
	for _, n := range [...]*Node{&c.Old, &c.New} {
		for _, word := range [...]uint64{uint64(n.ID), uint64(n.Size), uint64(n.parent), n.digest} {
			b = binary.BigEndian.AppendUint64(b, word)
		}
	}
	return string(append(append(b, c.OldPath...), c.NewPath...))
}

func decode(record string) Change {
	path, rest, _ := strings.Cut(record, pathEnd)
	flags := rest[1]
	c := Change{
		Path: strings.ReplaceAll(path, "\x00", "/"), Kind: Kind(rest[0]),
		Implied: flags&4 != 0, displaced: flags&8 != 0, stays: flags&16 != 0,
		Old: decodeNode(rest[2:], flags&1 != 0), New: decodeNode(rest[2+nodeBytes:], flags&2 != 0),
	}
	if other := rest[2+2*nodeBytes:]; c.Kind == Removed {
		c.NewPath = other
	} else {
		c.OldPath = other
	}
	return c
}

func decodeNode(s string, linked bool) Node {
	return Node{idAt(s), int64(idAt(s[8:])), linked, idAt(s[16:]), uint64(idAt(s[24:]))}
}

// idBytes is the length of the result of idKey.
const idBytes = 8

// idKey returns a prefix by which records sort by inode.
func idKey(id eggs.InodeID) string { return string(binary.BigEndian.AppendUint64(nil, uint64(id))) }

func idAt(s string) eggs.InodeID { return eggs.InodeID(binary.BigEndian.Uint64([]byte(s[:idBytes]))) }

func join(dir, name string) string {
	if dir == "" {
		return name
	}
	return dir + "/" + name
}

func baseName(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }
