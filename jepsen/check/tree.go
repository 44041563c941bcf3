package check

import (
	"eggsfs/jepsen/history"
)

// Chase checks that a file always has a name while it is renamed. It moves through numbered directories, each once.
// An event of op chase is a lookup of file Name in directory Other; Flag tells that it was found. After the lookup, the
// moves out of all directories below Value had begun.
func Chase(check string, events []history.Event) []Verdict {
	looks, misses := 0, 0
	for _, e := range events {
		if e.Op != "chase" || e.Outcome != history.OK {
			continue
		}
		looks++
		if e.Flag {
			continue // found
		}
		if misses++; e.Value <= e.Other {
			return []Verdict{bad(check, append(moves(events, e.Name), e), "%s is not in directory %d, where it "+
				"had come to and which it had not begun to leave", e.Name, e.Other)}
		}
	}
	return []Verdict{good(check, "%d looks at moving files, %d at a moment after the move: none found no name",
		looks, misses)}
}

// Tree checks what a walk of a tree found: every id has one name, every directory's owner is its parent, and no
// directory is lost. Events:
//
//	final  directory Key has the id Value and the owner Other; the walk found it in Sum; List is what is in it
//	mkdir  OK: the directory with the id Value was made
//	rmdir  OK or Unknown: the directory with the id Value may not exist any more
func Tree(check string, events []history.Event) []Verdict {
	seen, made := map[uint64]history.Event{}, map[uint64]history.Event{}
	dirs := 0
	for _, e := range events {
		if e.Op == "mkdir" && e.Outcome == history.OK {
			made[e.Value] = e
		}
	}
	for _, e := range events {
		if e.Op == "rmdir" && e.Outcome != history.Fail {
			delete(made, e.Value)
		}
		if e.Op != "final" {
			continue
		}
		if e.Outcome != history.OK {
			return []Verdict{bad(check, []history.Event{e}, "directory %s could not be listed in the end", e.Key)}
		}
		dirs++
		if e.Other != e.Sum {
			return []Verdict{bad(check, []history.Event{e}, "directory %s is in %x, and says that it is in %x",
				e.Key, e.Sum, e.Other)}
		}
		for name, id := range e.List {
			if at, twice := seen[id]; twice {
				return []Verdict{bad(check, []history.Event{at, e}, "%x has two names, in %s and %s in %s",
					id, at.Key, name, e.Key)}
			}
			seen[id] = e
		}
	}
	if dirs == 0 {
		return []Verdict{bad(check, nil, "nobody walked the tree in the end")}
	}
	for id, e := range made {
		if _, ok := seen[id]; !ok {
			return []Verdict{bad(check, []history.Event{e}, "directory %x was made, not removed, and is gone", id)}
		}
	}
	return []Verdict{good(check, "%d directories hold %d things, each once, every owner is the parent",
		dirs, len(seen))}
}
