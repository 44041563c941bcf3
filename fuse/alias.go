package fuse

import (
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
)

// aliasPrefix has the kind of a directory, and a bit that no id reaches.
const aliasPrefix = uint64(eggs.Root&^1) | 1<<59

// aliases are the nodes for the answers with vfs.Entry.IsAlias. Each is used for one answer, since the kernel could not
// move its name either.
type aliases struct {
	last atomic.Uint64
	dirs sync.Map // by node, until the kernel forgets it
}

func isAlias(node uint64) bool { return node>>59 == aliasPrefix>>59 }

// add returns a new node of a directory.
func (t *aliases) add(dir eggs.InodeID) uint64 {
	node := aliasPrefix | t.last.Add(1)
	t.dirs.Store(node, dir)
	return node
}

// dir returns the directory of a node, or 0.
func (t *aliases) dir(node uint64) eggs.InodeID {
	value, _ := t.dirs.Load(node)
	dir, _ := value.(eggs.InodeID)
	return dir
}

func (t *aliases) forget(node uint64) { t.dirs.Delete(node) }
