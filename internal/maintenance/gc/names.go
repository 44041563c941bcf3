package gc

import (
	"cmp"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
)

// formerName is a former name of a directory. The time is part of it, and so is the target: two names that were
// exchanged have the same time.
type formerName struct {
	dir, target eggs.InodeID
	time        eggs.Time // when the name was made
}

// expiredName is a former name of a directory that its policy no longer keeps.
type expiredName struct {
	formerName
	policy eggs.SnapshotPolicy // what the target inherits if it was removed under this name
}

// names are the former names of directories that one collection has seen.
//
// An expired name still has to stay while the directory that was removed under it is there: it is the only way to what
// that directory keeps. So the collection looks up the targets of expired names, many at a time. When a removed
// directory goes, the directory that has its name is visited again, and so on up. In this way a whole removed tree
// goes in one collection, in which each directory is visited about twice.
type names struct {
	descend bool         // visit removed directories, too; otherwise the rounds of their shards do
	above   eggs.InodeID // the directory whose descent has these names, and reads its page again by itself

	mu        sync.Mutex
	expired   map[formerName]bool         // the expired names, and whether each may go
	unchecked []expiredName               // those among them whose targets were not looked up yet
	kept      map[formerName]bool         // names that a policy keeps; only with descend
	unvisited []formerName                // those among them whose targets were not looked up yet
	removedAs map[eggs.InodeID]formerName // by removed directory: the expired name that has to stay for it
	staying   map[eggs.InodeID]int        // by directory: how many such names it has
	revisit   map[eggs.InodeID]bool       // directories in which more may go now
}

func newNames() *names {
	return &names{
		expired: map[formerName]bool{}, kept: map[formerName]bool{}, removedAs: map[eggs.InodeID]formerName{},
		staying: map[eggs.InodeID]int{}, revisit: map[eggs.InodeID]bool{},
	}
}

// mayGo reports whether an expired name may go, as far as is known. An unknown one is looked up later.
func (n *names) mayGo(x expiredName) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	goes, known := n.expired[x.formerName]
	if !known {
		n.expired[x.formerName] = false
		n.unchecked = append(n.unchecked, x)
	}
	return goes
}

// isFull reports whether further names need a descent.
func (n *names) isFull() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.expired)+len(n.kept) >= capacity.Of(maxTracked)
}

// hasNew reports whether there are names whose targets were not looked up yet.
func (n *names) hasNew() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.unchecked)+len(n.unvisited) > 0
}

// keep notes a name that its policy keeps. The directory that was removed under it may still keep less.
func (n *names) keep(p formerName) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.descend && !n.kept[p] {
		n.kept[p] = true
		n.unvisited = append(n.unvisited, p)
	}
}

// takeUnchecked returns the expired names to look up, in an order that does not depend on which goroutine was first.
func (n *names) takeUnchecked() []expiredName {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := n.unchecked
	n.unchecked = nil
	slices.SortFunc(all, func(a, b expiredName) int {
		return cmp.Or(cmp.Compare(a.target, b.target), cmp.Compare(a.dir, b.dir), cmp.Compare(a.time, b.time))
	})
	return all
}

// takeUnvisited returns the kept names to look up.
func (n *names) takeUnvisited() []formerName {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := n.unvisited
	n.unvisited = nil
	return all
}

// wasRemovedAs reports whether a directory was removed under a name, and is still there.
func wasRemovedAs(a *client.Attr, p formerName) bool {
	return a.ID != 0 && a.Removed && a.LastOwner == p.dir && a.LastTime == p.time
}

// checked takes the present state of an expired name's target. A former name never becomes a current one again, so a
// name that may go once may always go. release reports whether the directory keeps versions for their number, which it
// may do only as long as that name is kept.
func (n *names) checked(x expiredName, a *client.Attr) (release bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !wasRemovedAs(a, x.formerName) {
		n.expired[x.formerName], n.revisit[x.dir] = true, true
		return false
	}
	n.removedAs[x.target] = x.formerName
	n.staying[x.dir]++
	release = !a.Released && a.Policies.Over(eggs.Policies{Snapshot: x.policy}).Snapshot.KeepVersions > 0
	if release || n.descend {
		n.revisit[x.target] = true
	}
	return release
}

// visitRemoved takes the present state of a kept name's target, which is visited if it was removed under that name.
func (n *names) visitRemoved(p formerName, a *client.Attr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if wasRemovedAs(a, p) {
		n.revisit[p.target] = true
	}
}

// gone notes that a removed directory is there no more: now its name may go.
func (n *names) gone(dir eggs.InodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if name, ok := n.removedAs[dir]; ok {
		delete(n.removedAs, dir)
		n.staying[name.dir]--
		n.expired[name], n.revisit[name.dir] = true, true
	}
}

// takeRevisits returns directories to visit again: if there are any without names that still have to stay, only those.
func (n *names) takeRevisits(takes func(eggs.ShardID) bool) []eggs.InodeID {
	n.mu.Lock()
	defer n.mu.Unlock()
	var all, ready []eggs.InodeID
	for dir := range n.revisit {
		switch {
		case !takes(dir.Shard()) || dir == n.above:
			delete(n.revisit, dir)
		case n.staying[dir] == 0:
			ready = append(ready, dir)
		default:
			all = append(all, dir)
		}
	}
	if len(ready) > 0 {
		all = ready
	}
	for _, dir := range all {
		delete(n.revisit, dir)
	}
	slices.Sort(all)
	return all
}
