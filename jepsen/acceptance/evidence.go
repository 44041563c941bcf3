package acceptance

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/report"
)

const (
	// EvidenceCheck is the verdict on which disks the run has tested. Its excerpt names the others.
	EvidenceCheck = "evidence"

	// locateLimit bounds the query for a new file's blocks, since the file is not in the ledger meanwhile.
	locateLimit = 2 * time.Second
)

// locate returns the ids of a new file's blocks. Without an answer it returns none, and the file is no evidence.
func (s *session) locate(relative string) (ids []uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), locateLimit)
	defer cancel()
	a, err := s.client.Walk(ctx, path.Join(s.dir, relative))
	if err != nil {
		return nil
	}
	spans, _ := s.spans(ctx, a.ID)
	for _, span := range spans {
		ids = append(ids, span.BlockIDs()...)
	}
	return ids
}

// cutSoonAfter reports whether a node lost its process within busyWithin after t.
func (c *contents) cutSoonAfter(node string, t time.Time) bool {
	return slices.ContainsFunc(c.outages, func(o outage) bool {
		latest := o.Begin
		if o.Unseen {
			latest = o.End
		}
		return o.Subject == node && o.Restarted != 0 && !t.After(o.Begin) && latest.Sub(t).Abs() < busyWithin
	})
}

// disks counts the verified blocks on each disk of a status, and judges the disk.
func (c *contents) disks(st *client.ClusterStatus, results []result) (all []report.Disk) {
	written := map[uint64][]time.Time{} // by disk, for the blocks that have not moved since
	verified := map[uint64]int64{}
	for _, f := range results {
		if f.Unknown || f.state != report.Intact {
			continue
		}
		for _, b := range f.blocks {
			verified[b.disk]++
			if slices.Contains(f.Blocks, b.id) {
				written[b.disk] = append(written[b.disk], f.Time)
			}
		}
	}
	// A file without metadata or without an answer may hide the very blocks that a disk has lost.
	incomplete := slices.ContainsFunc(results, func(f result) bool {
		return f.state == report.Unverified || (f.absent && !f.Unknown)
	})
	for _, n := range st.Nodes {
		node := nodeSubject(n.Id)
		for _, d := range n.Disks {
			id := eggs.DiskID(d.Id).String()
			if isGivenUp(st, "disk "+id) {
				continue
			}
			disk := report.Disk{
				ID: id, Node: n.Address, Path: d.Path, Class: display.Class(d.Class), State: report.NotTested,
				Blocks: verified[d.Id],
			}
			for _, t := range written[d.Id] {
				if c.cutSoonAfter(node, t) {
					disk.Evidence++
				}
			}
			if disk.Evidence > 0 && !incomplete {
				disk.State = report.Passed
			}
			if slices.ContainsFunc(c.damage, func(x diskDamage) bool { return strings.HasPrefix(x.Disk, "disk "+id) }) {
				disk.State = report.Failed
			}
			all = append(all, disk)
		}
	}
	return all
}

// judgeEvidence fails if a class of disks has no evidence. A run without a cut can have none, so it needs only a
// verified block in each class.
func (c *contents) judgeEvidence(disks []report.Disk) check.Verdict {
	hadCut := slices.ContainsFunc(c.outages, func(o outage) bool { return o.Restarted != 0 })
	v := check.Verdict{Check: EvidenceCheck, OK: len(disks) > 0}
	states := map[string]int{}
	covered := map[string]bool{} // by class
	for _, d := range disks {
		suffices := d.Evidence > 0 || (!hadCut && d.Blocks > 0)
		covered[d.Class] = covered[d.Class] || suffices
		states[d.State]++
		if d.State == report.NotTested {
			v.Excerpt = append(v.Excerpt, fmt.Sprintf("not tested: disk %s (%s at %s), class %s", d.ID,
				display.Line(d.Path), d.Node, d.Class))
		}
	}
	v.Text = fmt.Sprintf("%s passed, %d failed, %d not tested", display.Count(states[report.Passed], "disk"),
		states[report.Failed], states[report.NotTested])
	lack := fmt.Sprintf("from the %s before a cut of its node", busyWithin)
	if !hadCut {
		v.Text += ", since no node was cut"
		v.Excerpt, lack = nil, "at all"
	}
	for _, class := range slices.Sorted(maps.Keys(covered)) {
		if !covered[class] {
			v.OK = false
			v.Text += fmt.Sprintf("; no disk of class %s has a verified block %s", class, lack)
		}
	}
	if !v.OK {
		v.Text += "; repeat the run with more --space, and a --dir whose span policy uses all classes"
	}
	return v
}
