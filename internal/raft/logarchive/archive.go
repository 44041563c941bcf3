package logarchive

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// segmentBytes is the size from which a segment takes no more entries. Space is freed in whole segments; less means
// more files.
const segmentBytes = 32 << 20

// Archive holds the archived entries of all groups of a node. It is safe for concurrent use.
type Archive struct {
	dir     string
	id      uint64
	log     *slog.Logger
	segment int64 // segmentBytes, but in tests
	bytes   atomic.Int64
	groups  [eggs.Groups]Group
}

// Group holds consecutive entries of one group.
type Group struct {
	archive *Archive
	id      eggs.GroupID

	mu       sync.Mutex
	segments []segment // oldest first, without a gap
	writable bool      // this process made the last segment, so its files end with a whole entry
}

// Open opens the archive in dir, which is made when it is first needed. id identifies the node's log: entries of
// another log are removed. Open reads no entry.
func Open(dir string, id uint64, log *slog.Logger) (*Archive, error) {
	a := &Archive{dir: dir, id: id, log: log, segment: segmentBytes}
	if log == nil {
		a.log = slog.New(slog.DiscardHandler)
	}
	for i := range a.groups {
		a.groups[i].archive, a.groups[i].id = a, eggs.GroupID(i)
	}
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, &eggs.Error{Op: "logarchive.Open", Name: dir, Kind: eggs.IO, Err: err}
	}
	for _, f := range files {
		a.find(f.Name())
	}
	used := map[string]bool{}
	for i := range a.groups {
		g := &a.groups[i]
		g.segments = newestRun(g.segments)
		for _, s := range g.segments {
			used[g.path(s, dataSuffix)], used[g.path(s, indexSuffix)] = true, true
			a.bytes.Add(s.size())
		}
	}
	for _, f := range files {
		if path := filepath.Join(dir, f.Name()); !used[path] {
			a.remove(path)
		}
	}
	return a, nil
}

// find adds the segment whose index file has this name, if it is one of this log.
func (a *Archive) find(name string) {
	var id uint64
	var group uint16
	var s segment
	if _, err := fmt.Sscanf(name, "%x-%d-%d"+indexSuffix, &id, &group, &s.first); err != nil ||
		id != a.id || group >= eggs.Groups {
		return
	}
	g := &a.groups[group]
	index, indexErr := os.Stat(g.path(s, indexSuffix))
	data, dataErr := os.Stat(g.path(s, dataSuffix))
	if indexErr == nil && dataErr == nil && index.Size() >= offsetBytes {
		s.next, s.data = s.first+uint64(index.Size()/offsetBytes), data.Size()
		g.segments = append(g.segments, s)
	}
}

// newestRun sorts segments, and returns those after the last gap.
func newestRun(all []segment) []segment {
	slices.SortFunc(all, func(a, b segment) int { return cmp.Compare(a.first, b.first) })
	for i := len(all) - 1; i > 0; i-- {
		if all[i-1].next != all[i].first {
			return all[i:]
		}
	}
	return all
}

func (a *Archive) remove(path string) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.log.Warn("a file of the log archive was not removed", "err", err)
	}
}

// Bytes returns the size of all segments.
func (a *Archive) Bytes() int64 { return a.bytes.Load() }

// Group returns the entries of one group.
func (a *Archive) Group(id eggs.GroupID) *Group { return &a.groups[id] }

// Range returns the index of the oldest entry, and the index after the newest. Both are 0 if there is none.
func (g *Group) Range() (first, next uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.segments) == 0 {
		return 0, 0
	}
	return g.segments[0].first, g.last().next
}

func (g *Group) last() *segment { return &g.segments[len(g.segments)-1] }

// BytesFrom returns the size of the segments that have entries from index on.
func (g *Group) BytesFrom(index uint64) (bytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.segments[g.search(index):] {
		bytes += s.size()
	}
	return bytes
}

// search returns the position of the first segment that ends after index. The caller holds mu.
func (g *Group) search(index uint64) int {
	i, _ := slices.BinarySearchFunc(g.segments, index, func(s segment, index uint64) int {
		return cmp.Compare(s.next-1, index)
	})
	return i
}

// Extend adds the entries with indexes in [from, to) that the archive lacks, as read returns them. If there would be a
// gap, the older entries are removed. After an error the group has no entries.
func (g *Group) Extend(from, to uint64, read func(index uint64, l *raft.Log) error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.segments) > 0 && g.last().next >= from {
		from = g.last().next
	} else {
		g.removeOldest(len(g.segments))
	}
	for from < to {
		if len(g.segments) == 0 || !g.writable || g.last().data >= g.archive.segment {
			g.segments, g.writable = append(g.segments, segment{first: from, next: from}), true
		}
		s := g.last()
		before := s.size()
		err := g.fill(s, to, read)
		g.archive.bytes.Add(s.size() - before)
		if err != nil {
			g.removeOldest(len(g.segments))
			return &eggs.Error{Op: "logarchive.Group.Extend", Name: g.archive.dir, Kind: eggs.IO, Err: err}
		}
		from = s.next
	}
	return nil
}

// Get reads the entry at index into l, and reports whether there is one. Otherwise l is unchanged. An entry that can't
// be read is removed, with those before it.
func (g *Group) Get(index uint64, l *raft.Log) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := g.search(index)
	if i == len(g.segments) || index < g.segments[i].first {
		return false
	}
	err := g.read(g.segments[i], index, l)
	if err != nil {
		g.archive.log.Warn("an archived log entry can't be read: a replica that lacks it gets a snapshot",
			"group", g.id.String(), "index", index, "err", err)
		g.removeOldest(i + 1)
	}
	return err == nil
}

// Trim removes the segments that have only entries below index.
func (g *Group) Trim(index uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.removeOldest(g.search(index))
}

// Clear removes all entries.
func (g *Group) Clear() { g.Trim(math.MaxUint64) }

// removeOldest removes n segments. The caller holds mu.
func (g *Group) removeOldest(n int) {
	for _, s := range g.segments[:n] {
		g.archive.remove(g.path(s, indexSuffix))
		g.archive.remove(g.path(s, dataSuffix))
		g.archive.bytes.Add(-s.size())
	}
	g.segments = slices.Delete(g.segments, 0, n)
}
