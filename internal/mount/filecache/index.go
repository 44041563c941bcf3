package filecache

import "eggsfs/internal/lru/capacity"

// entry is a whole copy on the disk.
type entry struct {
	key          Key
	size         int64
	stamp        int64  // the time of its last change when it was checked, in ns since 1970; 0: it was not checked
	checked      int64  // when it was checked, in s since 1970
	used         int64  // when its last use was recorded on disk, in s since 1970
	last         uint32 // the number of its last use
	older, newer *entry
}

// index is all copies, by their last use.
type index struct {
	byKey          map[Key]*entry
	oldest, newest *entry
}

// add puts a copy in, as the one that was used last.
func (x *index) add(e *entry) {
	if x.byKey == nil {
		x.byKey = map[Key]*entry{}
	}
	x.byKey[e.key] = e
	e.older, e.newer = x.newest, nil
	if x.newest != nil {
		x.newest.newer = e
	} else {
		x.oldest = e
	}
	x.newest = e
}

func (x *index) remove(e *entry) {
	delete(x.byKey, e.key)
	if e.older != nil {
		e.older.newer = e.newer
	} else {
		x.oldest = e.newer
	}
	if e.newer != nil {
		e.newer.older = e.older
	} else {
		x.newest = e.older
	}
}

// use makes a copy the one that was used last.
func (x *index) use(e *entry) {
	if x.newest != e {
		x.remove(e)
		x.add(e)
	}
}

// pickVictims takes out the oldest copies, except those that must stay, until they free so many bytes and leave a place
// for one more. It takes out none, and reports false, if that is not possible.
func (x *index) pickVictims(bytes int64, stays func(*entry) bool) (victims []*entry, ok bool) {
	for e := x.oldest; e != nil && (bytes > 0 || len(x.byKey)-len(victims) >= capacity.Of(maxFiles)); e = e.newer {
		if !stays(e) {
			bytes -= costOf(e.size)
			victims = append(victims, e)
		}
	}
	if bytes > 0 {
		return nil, false
	}
	for _, e := range victims {
		x.remove(e)
	}
	return victims, true
}
