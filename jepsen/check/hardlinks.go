package check

import (
	"cmp"
	"maps"
	"slices"

	"eggsfs/jepsen/history"
)

// The attributes in the List of a read.
const (
	Nlink = "nlink"
	Mode  = "mode"
	Ino   = "ino"
)

// CreateMode is the mode of a file before its first chmod.
const CreateMode = 0o600

// HardLinks checks that all names of a file show the same file. Key is the file, Name the name through which an
// operation reaches it, Other the mount, and Kind an errno. Content consists of records with unique ids. Events:
//
//	create     a new file has the records Lines. Flag: it is changeable. To, if set, was linked after the first record
//	overwrite  the same for a file that exists. No other write overlaps it
//	append     the same, but the records are added
//	chmod      Value is the new mode. No other chmod overlaps it
//	link       To became another name. A To that several files are linked to is a lock
//	rename     Name became To. If it replaced a name, no other operation on that one overlaps it
//	unlink     Name was removed
//	read       List has the attributes, and Lines the records before Damage. Flag: the file changed meanwhile
//	final      a read without a Key, of a name that is listed after the faults are healed and the collector has swept
//	fault      and init, as for Errors
//
// A name is not used again after an operation that creates, moves or removes it has had an unknown outcome.
func HardLinks(check string, events []history.Event) []Verdict {
	h := linkHistoryOf(events)
	var all []Verdict
	for _, part := range []struct {
		name  string
		check func(string) Verdict
	}{
		{"names", h.checkNames},
		{"content", h.checkContent},
		{"modes", h.checkModes},
		{"counts", h.checkCounts},
		{"same file", h.checkSameFile},
		{"locks", h.checkLocks},
		{"policies", h.checkPolicies},
	} {
		all = append(all, part.check(check+": "+part.name))
	}
	unexcused := slices.Clone(h.faults.all)
	for _, op := range h.ops {
		if !op.mayMissFile() && !op.isRefusedAppend() {
			unexcused = append(unexcused, op.Event)
		}
	}
	return append(all, Errors(check, append(unexcused, withOp(events, "init")...)))
}

// linkHistory is a history of HardLinks, with each operation resolved to its file and name.
type linkHistory struct {
	faults *faults
	ops    []*linkOp // by their begin
	files  map[string]*linkedFile
	listed map[string]bool      // the names in the end
	names  map[string]*linkName // the last use of each path
}

type linkedFile struct {
	names []*linkName
	ops   []*linkOp
	links []*hardLink
}

// hardLink is one unit of a link count. It surely exists between the two times, across renames.
type hardLink struct {
	from, until int64
	begun       int64 // it may exist from then on
}

// linkName is a path while it leads to one file.
type linkName struct {
	file    *linkedFile
	link    *hardLink
	removed int64 // begin of the operation that may have removed it, or never
	remains bool  // it must be listed in the end

	changeable  bool  // its directory is
	begun, gone int64 // it may exist between these times
}

type linkOp struct {
	history.Event
	file *linkedFile
	name *linkName // nil if no operation has made it
}

func linkHistoryOf(events []history.Event) *linkHistory {
	h := &linkHistory{
		faults: faultsOf(events), files: map[string]*linkedFile{}, listed: map[string]bool{},
		names: map[string]*linkName{},
	}
	for _, e := range events {
		if e.Operation() || e.Op == "final" {
			h.ops = append(h.ops, &linkOp{Event: e})
			h.listed[e.Name] = h.listed[e.Name] || e.Op == "final"
		}
	}
	slices.SortStableFunc(h.ops, func(a, b *linkOp) int { return cmp.Compare(a.Begin, b.Begin) })
	own := map[[2]string]*linkName{} // by file and path. Attempts to take a lock begin in any order
	for _, op := range h.ops {
		if op.Op == "final" {
			if op.name, op.file = h.names[op.Name], &(linkedFile{}); op.name != nil {
				op.file = op.name.file
			}
		} else {
			op.file = cmp.Or(h.files[op.Key], &linkedFile{})
			h.files[op.Key], op.name = op.file, own[[2]string{op.Key, op.Name}]
		}
		if op.file.ops = append(op.file.ops, op); op.Outcome != history.Fail {
			h.apply(op, own)
		}
	}
	return h
}

// apply replays an operation on the names. The final listing tells whether one of unknown outcome has had its effect.
func (h *linkHistory) apply(op *linkOp, own map[[2]string]*linkName) {
	ok := op.Outcome == history.OK
	add := func(path string, link *hardLink, remains bool) *linkName {
		n := &linkName{file: op.file, link: link, removed: never, remains: remains, begun: op.Begin, gone: never}
		n.changeable = InChangeableDir(path)
		op.file.names = append(op.file.names, n)
		if link == nil {
			n.link = &hardLink{from: op.done(), until: never, begun: op.Begin}
			op.file.links = append(op.file.links, n.link)
		}
		if own[[2]string{op.Key, path}] = n; remains && (ok || op.Op == "rename" || !h.remains(path)) {
			h.names[path] = n
		}
		return n
	}
	if op.Op == "create" {
		op.name = add(op.Name, nil, ok || h.listed[op.Name])
		op.name.changeable = op.Flag
	}
	switch {
	case op.name == nil:
	case op.Op == "unlink":
		op.name.removed, op.name.link.until = op.Begin, op.Begin
		op.name.gone = op.done()
		op.name.remains = !ok && h.listed[op.Name]
	case op.Op == "rename":
		moved := ok || !h.listed[op.Name]
		if old := h.names[op.To]; old != nil && old.removed == never {
			old.removed, old.link.until, old.remains = op.Begin, op.Begin, !moved
			old.gone = op.done()
		}
		op.name.removed, op.name.remains = op.Begin, !moved
		op.name.gone = op.done()
		add(op.To, op.name.link, moved)
	case op.To != "":
		add(op.To, nil, ok || h.listed[op.To])
	}
}

func (h *linkHistory) remains(path string) bool { return h.names[path] != nil && h.names[path].remains }

// done returns when the operation has surely had its effect.
func (op *linkOp) done() int64 {
	if op.Outcome == history.OK {
		return op.End
	}
	return never
}

func (op *linkOp) writes() bool {
	return (op.Op == "create" || op.Op == "overwrite" || op.Op == "append") && op.Outcome != history.Fail
}

func (op *linkOp) reads() bool {
	return (op.Op == "read" || op.Op == "final") && op.Outcome == history.OK
}

func (op *linkOp) overlaps(other *linkOp) bool { return op.Begin < other.End && other.Begin < op.End }

// mayMissFile reports whether the operation has failed because it lost a race: its name was removed, or the version
// that it had found was replaced and collected.
func (op *linkOp) mayMissFile() bool {
	switch {
	case op.Kind != "ENOENT" && op.Kind != "ESTALE" || op.name == nil:
		return false
	case op.name.removed < op.End && op.name.removed != op.Begin:
		return true
	}
	return op.Op == "read" && op.Kind == "ESTALE" &&
		slices.ContainsFunc(op.file.ops, func(w *linkOp) bool { return w.writes() && w.overlaps(op) })
}

// excerpt returns the changes of a file that began before an operation ended, and that operation.
func (op *linkOp) excerpt() (events []history.Event) {
	for _, other := range op.file.ops {
		if other != op && other.Begin < op.End && other.Op != "read" && other.Op != "final" {
			events = append(events, other.Event)
		}
	}
	return append(events, op.Event)
}

// checkNames checks that a name works until its removal, and that exactly the expected names remain.
func (h *linkHistory) checkNames(check string) Verdict {
	linked := 0
	for _, op := range h.ops {
		switch missing := op.Kind == "ENOENT" || op.Kind == "ESTALE"; {
		case op.Op == "final" && !h.remains(op.Name):
			return bad(check, op.excerpt(), "the name %s was removed or never made, and is listed", op.Name)
		case op.Op == "final" && op.Outcome != history.OK, missing && !op.mayMissFile():
			return bad(check, op.excerpt(), "the file of the name %s is gone: %s", op.Name, op.Err)
		case op.Outcome == history.OK && op.To != "" && op.Op != "rename":
			linked++
		}
	}
	for _, path := range slices.Sorted(maps.Keys(h.names)) {
		if n := h.names[path]; n.remains && !h.listed[path] {
			return bad(check, n.file.ops[len(n.file.ops)-1].excerpt(), "the name %s is lost", path)
		}
	}
	if linked == 0 {
		return bad(check, nil, "no link was made, so the run shows nothing")
	}
	return good(check, "%d links: no name is lost, or has lost its file", linked)
}

// checkCounts checks that a link count is never too low, and is exact in the end. Before the collector has swept, it
// may still include removed names.
func (h *linkHistory) checkCounts(check string) Verdict {
	names := map[*linkedFile]uint64{}
	for path, n := range h.names {
		if h.listed[path] {
			names[n.file]++
		}
	}
	checked := 0
	for _, op := range h.ops {
		if !op.reads() {
			continue
		}
		var least, most uint64
		for _, l := range op.file.links {
			if most++; l.from < op.Begin && op.End < l.until {
				least++
			}
		}
		switch n := op.List[Nlink]; {
		case n < least:
			return bad(check, op.excerpt(), "%s counts %d links while its file has at least %d", op.Name, n, least)
		case n > most:
			return bad(check, op.excerpt(), "%s counts %d links, and only %d were made", op.Name, n, most)
		case op.Op == "final" && n != names[op.file]:
			return bad(check, op.excerpt(), "%s counts %d links in the end, and its file has %d names", op.Name, n,
				names[op.file])
		}
		checked++
	}
	return good(check, "%d link counts: none too low, and all exact in the end", checked)
}

// checkSameFile compares the names of each file in the end. A mount may have given a version an inode number of its
// own, so those are compared within each mount.
func (h *linkHistory) checkSameFile(check string) Verdict {
	compared := 0
	for _, op := range h.ops {
		if op.Op != "final" || !op.reads() {
			continue
		}
		for _, other := range op.file.ops {
			if other.Op == "final" && other.reads() && (other.Sum != op.Sum || other.List[Mode] != op.List[Mode] ||
				other.Other == op.Other && other.List[Ino] != op.List[Ino]) {
				return bad(check, append(op.excerpt(), other.Event),
					"%s on mount %d and %s on mount %d are names of one file, and differ",
					op.Name, op.Other, other.Name, other.Other)
			}
		}
		compared++
	}
	return good(check, "%d names on all mounts agree with the other names of their files", compared)
}

// checkLocks checks that link(2) is exclusive: it succeeds only after the removal of its target has begun, and fails
// with EEXIST only while another link may have that name.
func (h *linkHistory) checkLocks(check string) Verdict {
	type hold struct {
		*linkOp
		release *linkOp
	}
	holds := map[string][]hold{} // by lock
	for _, op := range h.ops {
		if op.Op == "link" && op.Outcome != history.Fail {
			x := hold{op, &linkOp{Begin: never}}
			for _, u := range op.file.ops {
				if u.Op == "unlink" && u.Name == op.To && u.Outcome != history.Fail {
					x.release = u
				}
			}
			holds[op.To] = append(holds[op.To], x)
		}
	}
	refused := 0
	for _, op := range h.ops {
		mayBeHeld := false
		for _, x := range holds[op.To] {
			if op.Op == "link" && x.linkOp != op && x.done() <= op.End && op.done() < x.release.Begin {
				return bad(check, []history.Event{x.Event, op.Event}, "the lock %s has two holders", op.To)
			}
			mayBeHeld = mayBeHeld || x.linkOp != op && x.Begin < op.End && op.Begin < x.release.done()
		}
		if op.Kind != "EEXIST" {
			continue
		}
		if refused++; !mayBeHeld {
			return bad(check, op.excerpt(), "the name %s is free, and link(2) has failed with EEXIST", op.To)
		}
	}
	return good(check, "one holder at a time; %d attempts were refused", refused)
}
