package sim

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// journal has every value that the current edges and the inodes have had, with the instant of its commit. It is the
// reference for named snapshots, and uses none of the records from which the shards answer for those.
type journal struct {
	mu       sync.Mutex
	instants []time.Duration // of all changes, not sorted
	edges    map[eggs.InodeID]map[string]timeline[*raftshard.EdgeRecord]
	dirs     map[eggs.InodeID]timeline[*raftshard.DirectoryRecord]
	files    map[eggs.InodeID]timeline[journaledFile]
	catalog  map[string]timeline[*wire.NamedSnapshot] // by name: no two calls of a run use the same
}

type journaledFile struct {
	*raftshard.FileRecord
	content uint64
}

// timeline is the values of one key, from the oldest. The zero value stands for none.
type timeline[T any] []timed[T]

type timed[T any] struct {
	since time.Duration
	value T
}

func (l timeline[T]) at(t time.Duration) (value T) {
	if i := sort.Search(len(l), func(i int) bool { return l[i].since > t }); i > 0 {
		return l[i-1].value
	}
	return value
}

func newJournal() *journal {
	return &journal{
		edges:   map[eggs.InodeID]map[string]timeline[*raftshard.EdgeRecord]{},
		dirs:    map[eggs.InodeID]timeline[*raftshard.DirectoryRecord]{},
		files:   map[eggs.InodeID]timeline[journaledFile]{},
		catalog: map[string]timeline[*wire.NamedSnapshot]{},
	}
}

// catalogTable has the coordinator's snapshots.
const catalogTable = 0x0c

// add notes the changes of an entry that was committed at t.
func (j *journal) add(g eggs.GroupID, s *store, t time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	changed := false
	for _, k := range s.written {
		switch {
		case g == eggs.CDCGroup && k[0] == catalogTable:
			name, now := string(k[9:]), stored[wire.NamedSnapshot](s, k)
			j.catalog[name] = append(j.catalog[name], timed[*wire.NamedSnapshot]{t, now})
		case g == eggs.CDCGroup:
		case k[0] == 'e':
			dir, name := eggs.InodeID(u64(k[1:])), string(k[17:])
			if j.edges[dir] == nil {
				j.edges[dir] = map[string]timeline[*raftshard.EdgeRecord]{}
			}
			e := stored[raftshard.EdgeRecord](s, k)
			j.edges[dir][name], changed = append(j.edges[dir][name], timed[*raftshard.EdgeRecord]{t, e}), true
		case k[0] == 'd':
			id, d := eggs.InodeID(u64(k[1:])), stored[raftshard.DirectoryRecord](s, k)
			j.dirs[id], changed = append(j.dirs[id], timed[*raftshard.DirectoryRecord]{t, d}), true
		case k[0] == 'f':
			id := eggs.InodeID(u64(k[1:]))
			f := journaledFile{stored[raftshard.FileRecord](s, k), storedContent(s, id)}
			j.files[id], changed = append(j.files[id], timed[journaledFile]{t, f}), true
		}
	}
	if changed {
		j.instants = append(j.instants, t)
	}
}

// during returns one instant for each state that the shards had in an interval.
func (j *journal) during(from, to time.Duration) []time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	all := []time.Duration{from}
	for _, t := range j.instants {
		if from < t && t <= to {
			all = append(all, t)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// snapshot returns a snapshot and when it was created, or nil. listed is false once it has been removed.
func (j *journal) snapshot(name string) (s *wire.NamedSnapshot, created time.Duration, listed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	l := j.catalog[name]
	if len(l) == 0 {
		return nil, 0, false
	}
	return l[0].value, l[0].since, l[len(l)-1].value != nil
}

// shown is what a snapshot shows of an inode. The zero value stands for none.
type shown struct {
	id, parent          eggs.InodeID
	mode, uid, gid      uint32
	size, links         uint64
	mtime, atime, ctime int64
	keepFor             int64 // of a directory's own policy
	symlink, xattr      string
	moving              bool // a transaction has locked its name, which no snapshot may show
}

// testXattr is the extended attribute that actors change.
const testXattr = "user.test"

func shownOf(a *client.Attr) shown {
	return shown{
		id: a.ID, parent: a.Owner, mode: a.Mode, uid: a.UID, gid: a.GID, size: uint64(a.Size), links: a.Links,
		mtime: int64(a.Mtime), atime: int64(a.Atime), ctime: int64(a.Ctime),
		keepFor: a.Policies.GetSnapshot().GetKeepForNs(), symlink: a.Symlink, xattr: string(a.Xattrs[testXattr]),
	}
}

func (s shown) String() string {
	type fields shown
	return fmt.Sprintf("%v %+v", s.id, fields(s))
}

func testXattrIn(all []*raftshard.Xattr) string {
	for _, x := range all {
		if x.Name == testXattr {
			return string(x.Value)
		}
	}
	return ""
}

// inode returns the attributes that an inode had at an instant. j.mu is held.
func (j *journal) inode(id eggs.InodeID, t time.Duration) shown {
	if d := j.dirs[id].at(t); d != nil {
		return shown{
			id: id, parent: eggs.InodeID(d.Owner), mode: d.Mode, uid: d.Uid, gid: d.Gid, links: 2 + d.Directories,
			mtime: d.Mtime, atime: d.Atime, ctime: cmp.Or(d.ReportedCtime, d.Ctime),
			keepFor: record[wire.Policies](d.Policies).Snapshot.GetKeepForNs(), xattr: testXattrIn(d.Xattrs),
		}
	}
	f := j.files[id].at(t)
	if f.FileRecord == nil {
		return shown{}
	}
	return shown{
		id: id, mode: f.Mode, uid: f.Uid, gid: f.Gid, size: f.Size, mtime: f.Mtime, ctime: f.Ctime,
		atime: max(f.Atime, cmp.Or(f.Read, f.Atime)),
		links: j.dirs[eggs.InodeID(f.Anchor)].at(t).GetNames(), symlink: string(f.Symlink),
		xattr: testXattrIn(f.Xattrs),
	}
}

// entry returns the inode to which a name led at an instant. j.mu is held.
func (j *journal) entry(dir eggs.InodeID, name string, t time.Duration) shown {
	e := j.edges[dir][name].at(t)
	if e == nil {
		return shown{}
	}
	target := e.Target
	if e.Anchor != 0 {
		target = j.edges[eggs.InodeID(e.Anchor)][eggs.AnchorName].at(t).GetTarget()
	}
	s := j.inode(eggs.InodeID(target), t)
	s.moving = e.Locked != 0
	return s
}

// walk calls f with all edges below a directory at an instant. j.mu is held.
func (j *journal) walk(dir eggs.InodeID, t time.Duration, f func(at place, e *raftshard.EdgeRecord)) {
	for name, l := range j.edges[dir] {
		if e := l.at(t); e != nil {
			f(place{dir, name}, e)
			j.walk(eggs.InodeID(e.Target), t, f)
		}
	}
}
