package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// disk formats a disk by its path and id, as far as they are known.
func disk(d *wire.DiskStatus) string {
	switch {
	case d.Id == 0:
		return d.Path
	case d.Path == "":
		return display.ShortID(d.Id)
	}
	return fmt.Sprintf("%s (%s)", d.Path, display.ShortID(d.Id))
}

// missingDisks reports disks that a responding node should serve but does not. The disks of a node that is down are
// reported with the node.
func (e *diagnosis) missingDisks() {
	const replace = "only when status lists no blocks on it any more, empty it to use it again, replace it, or start " +
		"the node without it"
	facts := make(map[uint64]*wire.DiskFact, len(e.facts.Disks))
	for _, f := range e.facts.Disks {
		facts[f.Id] = f
	}
	reported, unidentified := map[uint64]bool{}, map[uint64]int{}
	for _, n := range e.Nodes {
		for _, d := range n.Disks {
			f := facts[d.Id]
			switch {
			case f.GetRetired():
				if !strings.HasPrefix(f.Why, "asked for") {
					e.problem(ofDisk("disk-retired", d), false,
						"it may hold the only copy of blocks that are not rebuilt yet: "+replace,
						"disk %s of node %s was retired (%s) and takes no new blocks",
						disk(d), display.ShortID(n.Id), f.Why)
				}
			case d.Id != 0 && e.served[d.Id] != nil && f.GetNode() != n.Id: // it has moved to another node
			case strings.Contains(d.Error, "--disk"): // the disk may be intact: the node was started without it
				reported[d.Id] = true
				e.missing(f, d, n.Id, PlainCause(d.Error))
			case d.Id == 0 && strings.Contains(d.Error, "is a copy of"): // the original is served
				e.problem(ofDisk("disk-copy", d), false,
					"remove the copy from the node's disks and restart the node; do not retire the "+
						"original", "disk %s of node %s does not serve: %s",
					disk(d), display.ShortID(n.Id), PlainCause(d.Error))
			case d.Error != "":
				if reported[d.Id] = true; d.Id == 0 {
					unidentified[n.Id]++ // it is one of this node's disks that no node serves
				}
				e.problem(ofDisk("disk-failed", d), false,
					"its data is reconstructed on read"+e.rebuildNote(f)+
						"; repair the disk, replace it, or "+retireLost(d)+
						"; keep its content until its blocks are rebuilt",
					"disk %s of node %s does not serve: %s", disk(d), display.ShortID(n.Id), PlainCause(d.Error))
			}
		}
	}
	for _, f := range e.facts.Disks {
		if f.Retired || f.Replaced || reported[f.Id] || e.reports[f.Node] == nil || e.served[f.Id] != nil {
			continue
		}
		if unidentified[f.Node] > 0 {
			unidentified[f.Node]--
			continue
		}
		e.missing(f, &wire.DiskStatus{Id: f.Id, Path: f.Path}, f.Node, "no node serves it")
	}
}

// retireLost advises to retire a disk, whose id may be unknown.
func retireLost(d *wire.DiskStatus) string {
	id := "DISK"
	if d.Id != 0 {
		id = display.ShortID(d.Id)
	}
	return "retire it ('eggs disk retire --lost " + id + "' first reports any data loss)"
}

// missing reports a disk that is not served but may be intact.
func (e *diagnosis) missing(f *wire.DiskFact, d *wire.DiskStatus, node uint64, why string) {
	e.problem(ofDisk("disk-missing", d), false,
		"restart the node with --disk for each of its disks, or name this one where it is now: its "+
			"data is reconstructed on read"+e.rebuildNote(f)+
			"; if it is permanently lost, "+retireLost(d),
		"disk %s of node %s is missing: %s", disk(d), display.ShortID(node), why)
}

// shortage counts the disks that a span cannot use, by reason.
type shortage struct{ down, missing, silent, readOnly, closed, full int }

func (s shortage) String() string {
	var all []string
	for _, r := range []struct {
		n    int
		what string
	}{
		{s.down, "on nodes that are down"},
		{s.missing, "not served"},
		{s.silent, "not answering"},
		{s.readOnly, "read-only"},
		{s.closed, "draining or closed for writing"},
		{s.full, "full"},
	} {
		if r.n > 0 {
			all = append(all, fmt.Sprintf("%d %s", r.n, r.what))
		}
	}
	if len(all) == 0 {
		return ""
	}
	return " (" + strings.Join(all, ", ") + ")"
}

func (s shortage) remedy() string {
	var all []string
	if s.down+s.missing > 0 {
		all = append(all, "restore the missing disks")
	}
	if s.silent > 0 {
		all = append(all, "check the disks that don't answer")
	}
	if s.readOnly > 0 {
		all = append(all, "repair the read-only disks")
	}
	if s.full > 0 {
		all = append(all, "delete files and reclaim their space with 'eggs gc --now PATH'")
	}
	if s.closed > 0 {
		all = append(all, "cancel the drain or undo no-write")
	}
	return strings.Join(append(all, "add disks"), ", or ")
}

// narrowSpans reports spans that were written while too few disks had free space and have not been widened yet.
func (e *diagnosis) narrowSpans() {
	spans := uint64(0)
	for _, n := range e.Nodes {
		spans += n.NarrowSpans
	}
	if spans == 0 {
		return
	}
	action := "the nodes rewrite them at full width"
	if e.diskShortage != "" {
		action += " when enough disks have free space"
	}
	e.problem(ofCluster("spans-narrow"), false, action, "%s", narrowText(spans))
}

// narrowText says that so many spans are narrower than their policy.
func narrowText(spans uint64) string {
	if spans == 1 {
		return "1 span of a file has fewer blocks than its policy asks for"
	}
	return fmt.Sprintf("%d spans of files have fewer blocks than their policy asks for", spans)
}

// writesFail is the code of the problem that too few disks take blocks for any span.
const writesFail = "writes-fail"

// OnlyWritesFail reports whether a cluster is unavailable for no other reason than that new blocks can't be written.
func OnlyWritesFail(problems []*wire.Problem) bool {
	stopsWrites := func(p *wire.Problem) bool { return p.Code == writesFail }
	stopsMore := func(p *wire.Problem) bool { return p.Unavailable && !stopsWrites(p) }
	return slices.ContainsFunc(problems, stopsWrites) && !slices.ContainsFunc(problems, stopsMore)
}

// StateText returns a cluster's state for people, with what still works on a full cluster.
func StateText(state string, problems []*wire.Problem) string {
	if OnlyWritesFail(problems) {
		return state + " for writing, but reading and deleting work"
	}
	return state
}

// diskSpace reports when fewer disks have free space than the span policy needs.
func (e *diagnosis) diskSpace() {
	span := e.spanPolicy()
	for i, k := range slices.Backward(span) {
		have, short := e.disksFor(k)
		need := k.Parity.Blocks()
		if have >= need {
			continue
		}
		e.diskShortage = fmt.Sprintf("%s needs %s with free space, and there %s %d%s",
			k.Parity, count(need, "disk"), english.PluralWord(have, "is", "are"), have, short)
		narrower, ok := k.Parity.Fit(have)
		if ok {
			e.problem(ofCluster("too-few-disks"), false, short.remedy(),
				"files are written as %s for now: %s", narrower, e.diskShortage)
			return
		}
		over := "files that are not inline"
		for _, smaller := range span[:i] {
			have, _ := e.disksFor(smaller)
			if _, ok := smaller.Parity.Fit(have); !ok {
				break
			}
			over = "files over " + humanize.IBytes(uint64(smaller.MaxSize))
		}
		e.problem(ofCluster(writesFail), true, short.remedy(), "%s can't be written: %s", over, e.diskShortage)
		return
	}
}

// spanPolicy returns the root's span policy, or else the default for all member disks, served or not.
func (e *diagnosis) spanPolicy() eggs.SpanPolicy {
	switch {
	case len(e.facts.MemberDisks()) == 0:
		return nil
	case len(e.RootSpans) > 0:
		return e.RootSpans
	}
	return e.facts.DefaultSpans()
}

// enoughWritableDisks reports whether enough disks are served and writable for the widest spans.
func (e *diagnosis) enoughWritableDisks() bool {
	open, need := 0, 0
	for _, f := range e.facts.Disks {
		if d := e.served[f.Id]; !f.Retired && !f.Draining && !f.NoWrite && d != nil && d.ReadOnly == "" {
			open++
		}
	}
	for _, k := range e.spanPolicy() {
		need = max(need, k.Parity.Blocks())
	}
	return open >= need
}

// disksFor counts the disks that can store a block of the largest spans of a class, and those that cannot.
func (e *diagnosis) disksFor(k eggs.SpanClass) (have int, unusable shortage) {
	for _, state := range e.diskStates(k) {
		if unusable.add(state); state == diskOpen {
			have++
		}
	}
	return have, unusable
}

// diskState says whether a disk can store a block, or why not.
type diskState int

const (
	diskOpen diskState = iota
	diskDown
	diskMissing
	diskSilent
	diskReadOnly
	diskClosed
	diskFull
)

// diskStates returns the member disks of a class, with their states for a block of its largest spans.
func (e *diagnosis) diskStates(k eggs.SpanClass) map[*wire.DiskFact]diskState {
	block := uint64(k.MaxSize) / uint64(max(k.Parity.D, 1))
	states := make(map[*wire.DiskFact]diskState, len(e.facts.Disks))
	for _, f := range e.facts.Disks {
		n, d := e.node(f.Node), e.served[f.Id]
		switch {
		case f.Replaced:
		case f.Retired || n.GetLost() || n.GetRemoved() || k.Class != eggs.ClassAny && uint8(f.Class) != k.Class:
		case d == nil && !e.up(f.Node):
			states[f] = diskDown
		case d == nil && e.reports[f.Node] == nil:
			states[f] = diskOpen // other nodes can reach its node
		case d == nil:
			states[f] = diskMissing
		case d.ReadOnly != "":
			states[f] = diskReadOnly
		case f.NoWrite || f.Draining || n.GetDraining():
			states[f] = diskClosed
		case d.HungNs > 0:
			states[f] = diskSilent
		case !d.Writable || d.Free < block:
			states[f] = diskFull
		default:
			states[f] = diskOpen
		}
	}
	return states
}

// add counts a disk, unless it is open.
func (s *shortage) add(state diskState) {
	switch state {
	case diskDown:
		s.down++
	case diskMissing:
		s.missing++
	case diskSilent:
		s.silent++
	case diskReadOnly:
		s.readOnly++
	case diskClosed:
		s.closed++
	case diskFull:
		s.full++
	}
}
