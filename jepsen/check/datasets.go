package check

import (
	"math"
	"path"
	"strings"

	"eggsfs/jepsen/history"
)

const never = math.MaxInt64

// change is an event that creates or removes a name, and the time from which it is durable.
type change struct {
	history.Event
	durable int64
	synced  bool // its run ended with a sync, so its mount has shown it since it returned
}

// effective reports whether a read must see the change.
func (c change) effective(read history.Event) bool {
	return c.durable < read.Begin || c.synced && c.Other == read.Other && c.End < read.Begin
}

// datasetFile is the history of one name.
type datasetFile struct {
	created change
	removed []change
}

// datasets is the history of all names.
type datasets struct {
	files   map[string]*datasetFile
	folders map[string][]string // the names that were created in each directory
	trees   map[string][]change // removals, by the directory at the top
}

// Datasets checks files that are written in runs, moved and removed. Names are paths, and none is created twice. Other
// is the client: a mount from 1, or 0 for the library. Events:
//
//	write   file Name was written; Sum and Size are of its content
//	rename  file Name became To; Sum and Size are of its content
//	unlink  file Name was removed; To is a copy that the same program has closed before, if any
//	rmtree  the directory Name at the top was removed recursively
//	sync    fsync(2) of a directory, at the end of a run
//	list    the directory Key has the names in List
//	read    OK: file Name has this Sum and Size; Fail with "does not exist": there is no such name
//	final   as read, after all faults and operations
//	fault   a fault was injected
//
// Value is the run of a change. A change with Flag was made with write-behind: it is durable when its run has ended
// with a sync and without any error, or when another client has seen the file.
//
// A file exists from when its creation is durable until a removal begins, and not after that is durable. Whenever it
// exists it is whole, except on the mount that is still writing it. A move keeps the source or the destination. No
// change fails before the first fault.
func Datasets(check string, events []history.Event) []Verdict {
	d := datasetsOf(events)
	reads, firstFault := 0, int64(never)
	for _, e := range withOp(events, "fault") {
		firstFault = min(firstFault, e.Begin)
	}
	for _, e := range events {
		var excerpt []history.Event
		var text string
		switch {
		case e.Op == "list":
			excerpt, text = d.checkList(e)
		case e.Op == "read" || e.Op == "final":
			if excerpt, text = d.checkRead(e); e.Outcome == history.OK {
				reads++
			}
		case e.Operation() && e.Outcome != history.OK && e.End < firstFault:
			text = e.Op + " " + e.Name + " failed without a fault: " + e.Err
		}
		if text != "" {
			return []Verdict{bad(check, append(excerpt, e), "%s", text)}
		}
	}
	final := map[string]bool{} // whether the file exists
	for _, e := range withOp(events, "final") {
		final[e.Name] = e.Outcome == history.OK
	}
	moves := 0
	for _, e := range events {
		if text := d.checkEnd(e, final); text != "" {
			return []Verdict{bad(check, []history.Event{e}, "%s", text)}
		}
		if e.To != "" {
			moves++
		}
	}
	durable, behind := 0, 0
	for _, f := range d.files {
		if f.created.durable != never {
			durable++
			if f.created.Flag {
				behind++
			}
		}
	}
	if durable == 0 {
		return []Verdict{bad(check, nil, "no file was acknowledged")}
	}
	return []Verdict{good(check, "%d of %d files were acknowledged, %d with write-behind: none is lost or torn after "+
		"%d moves and %d removed trees; %d reads were right",
		durable, len(d.files), behind, moves, len(d.trees), reads)}
}

func datasetsOf(events []history.Event) *datasets {
	synced := map[uint64]int64{} // by run
	for _, e := range withOp(events, "sync") {
		synced[e.Value] = e.End
	}
	for _, e := range events {
		if e.Flag && e.Outcome != history.OK { // any call may be the one that reports a lost change
			delete(synced, e.Value)
		}
	}
	d := &datasets{files: map[string]*datasetFile{}, folders: map[string][]string{}, trees: map[string][]change{}}
	for _, e := range events {
		if e.Outcome == history.Fail {
			continue
		}
		c := change{Event: e, durable: never}
		if at, ok := synced[e.Value]; ok && e.Flag {
			c.durable, c.synced = at, true
		} else if e.Outcome == history.OK && !e.Flag {
			c.durable = e.End
		}
		if name := map[string]string{"write": e.Name, "rename": e.To}[e.Op]; name != "" {
			d.files[name] = &datasetFile{created: c}
			d.folders[path.Dir(name)] = append(d.folders[path.Dir(name)], name)
		}
		if f := d.files[e.Name]; f != nil && (e.Op == "rename" || e.Op == "unlink") {
			f.removed = append(f.removed, c)
		}
		if e.Op == "rmtree" {
			d.trees[e.Name] = append(d.trees[e.Name], c)
		}
	}
	for _, e := range withOp(events, "read") {
		if f := d.files[e.Name]; f != nil && e.Outcome == history.OK && e.Other != f.created.Other {
			f.created.durable = min(f.created.durable, max(e.End, f.created.End))
		}
	}
	return d
}

// removals returns the changes that may have removed a name.
func (d *datasets) removals(name string) []change {
	top, _, _ := strings.Cut(name, "/")
	return append(append([]change(nil), d.trees[top]...), d.files[name].removed...)
}

// checkName judges whether a name may be present, or absent, for a read or a listing.
func (d *datasets) checkName(name string, present bool, read history.Event) ([]history.Event, string) {
	f := d.files[name]
	switch {
	case f == nil && present:
		return nil, "file " + name + " is there and nobody wrote it, or its write failed for sure"
	case f == nil:
		return nil, ""
	case present && read.End < f.created.Begin:
		return []history.Event{f.created.Event}, "file " + name + " was seen before it was written"
	}
	mayBeGone := !f.created.effective(read)
	for _, r := range d.removals(name) {
		if present && r.effective(read) {
			return []history.Event{f.created.Event, r.Event}, "file " + name + " was removed and is there"
		}
		mayBeGone = mayBeGone || r.Begin < read.End
	}
	if !present && !mayBeGone {
		return []history.Event{f.created.Event}, "file " + name + " was acknowledged and is gone"
	}
	return nil, ""
}

func (d *datasets) checkList(e history.Event) ([]history.Event, string) {
	if e.Outcome != history.OK {
		return nil, ""
	}
	for name := range e.List {
		if excerpt, text := d.checkName(path.Join(e.Key, name), true, e); text != "" {
			return excerpt, text
		}
	}
	for _, name := range d.folders[e.Key] {
		_, present := e.List[path.Base(name)]
		if excerpt, text := d.checkName(name, present, e); text != "" {
			return excerpt, text
		}
	}
	return nil, ""
}

func (d *datasets) checkRead(e history.Event) ([]history.Event, string) {
	absent := e.Outcome == history.Fail && e.Kind == "does not exist"
	if e.Outcome != history.OK && !absent {
		if e.Op == "final" {
			return nil, "file " + e.Name + " cannot be read when all is healed: " + e.Err
		}
		return nil, ""
	}
	if excerpt, text := d.checkName(e.Name, !absent, e); text != "" || absent {
		return excerpt, text
	}
	c := d.files[e.Name].created
	open := c.Op == "write" && c.Other != 0 && c.Other == e.Other && (e.Begin < c.End || c.Outcome != history.OK)
	if !open && (e.Size != c.Size || e.Sum != c.Sum) {
		return []history.Event{c.Event}, "file " + e.Name + " has other bytes than were written"
	}
	return nil, ""
}

// checkEnd checks a change against the final state.
func (d *datasets) checkEnd(e history.Event, final map[string]bool) string {
	if e.Outcome == history.Fail || e.Op != "write" && e.To == "" {
		return ""
	}
	for _, name := range []string{e.Name, e.To} {
		if _, ok := final[name]; !ok && name != "" {
			return "file " + name + " was not looked at in the end"
		}
	}
	if e.To == "" || d.files[e.Name] == nil || d.files[e.To] == nil {
		return ""
	}
	if e.Op == "rename" && final[e.Name] && final[e.To] {
		return "file " + e.Name + " was renamed to " + e.To + ", and both are there"
	}
	if !final[e.Name] && !final[e.To] && len(d.removals(e.Name))+len(d.removals(e.To)) == 1 { // 1 is this move
		return "file " + e.Name + " was moved to " + e.To + ", and neither is there"
	}
	return ""
}
