package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

func nodeOKToStopCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "ok-to-stop NODE…", Short: "check whether nodes can be stopped without an outage",
		Args: args(cobra.MinimumNArgs(1)),
		Long: `ok-to-stop checks whether the cluster stays available if these nodes are stopped together,
given the nodes, disks and blocks that are missing already:

  every group keeps a majority of voters that are ready;
  no file becomes unreadable, including deleted files that snapshots keep;
  files can still be written under the root's policy, if need be in fewer blocks.

It warns if too few disks of a storage class would be left: writes then fail in directories
whose policy names that class. A warning does not change the exit code.

It changes and reserves nothing, so ask again before each node of a rolling restart. Until all
nodes are upgraded to protocol 7 and have counted their files, it reads the spans of every
file on these nodes, which takes longer.

Exit codes: 0 ok to stop, 1 not ok, 2 usage, 3 no such node, 4 it can't tell, 5 permission.`,
		Example: "  until eggs node ok-to-stop 10.0.0.2:3447; do sleep 10; done",
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *members, a []string) error {
			var nodes []uint64
			for _, name := range a {
				f, err := m.node(name)
				if err != nil {
					return err
				}
				nodes = append(nodes, f.Id)
			}
			r, err := checkStop(ctx, c, m, nodes)
			if err != nil {
				return err
			}
			if err := r.print(o); err != nil {
				return err
			}
			switch r.Verdict {
			case stopRefused:
				return codeError{exitFailure}
			case stopUnknown:
				return codeError{exitUnreachable}
			}
			return nil
		}),
	}
}

// The verdicts of ok-to-stop and of each of its checks, from best to worst.
const (
	stopOK      = "ok"
	stopUnknown = "unknown"
	stopRefused = "not ok"
)

// stopReport is the result of ok-to-stop.
type stopReport struct {
	OK         bool          `json:"ok"`
	Verdict    string        `json:"verdict"`
	Checks     []stopCheck   `json:"checks"`
	Warnings   []string      `json:"warnings,omitempty"`
	Unreadable *repair.Tally `json:"unreadable,omitempty"` // absent if the files were not counted
	Degraded   *repair.Tally `json:"degraded,omitempty"`
}

type stopCheck struct {
	Name    string `json:"name"` // metadata, files or writes
	Verdict string `json:"verdict"`
	Detail  string `json:"detail"`
}

func (r *stopReport) add(name, verdict, detail string) {
	r.Checks = append(r.Checks, stopCheck{name, verdict, detail})
	order := []string{stopOK, stopUnknown, stopRefused}
	if slices.Index(order, verdict) > slices.Index(order, r.Verdict) {
		r.Verdict = verdict
	}
	r.OK = r.Verdict == stopOK
}

func (r *stopReport) print(o *options) error {
	if o.json() {
		return printJSON(r)
	}
	if o.quiet {
		return nil
	}
	for _, c := range r.Checks {
		fmt.Fprintf(stdout, "%-8s  %-7s  %s\n", c.Name, c.Verdict, c.Detail)
	}
	for _, text := range r.Warnings {
		fmt.Fprintln(stdout, "warning:", text)
	}
	_, err := fmt.Fprintln(stdout, map[string]string{
		stopOK: "ok to stop", stopUnknown: "can't tell: do not stop yet", stopRefused: "NOT ok to stop",
	}[r.Verdict])
	return err
}

// checkStop runs the checks of ok-to-stop. It returns an error only if permission is denied or ctx ends.
func checkStop(ctx context.Context, c *client.Client, m *members, nodes []uint64) (*stopReport, error) {
	r := &stopReport{}
	verdict, detail := m.majoritiesWithout(nodes)
	r.add("metadata", verdict, detail)
	majority := verdict != stopRefused
	if m.status.NoMajority() { // the shards would be waited for
		r.add("files", stopUnknown, "not counted, because some groups have no majority")
		return r, nil
	}
	cost, err := m.costOf(ctx, c, repair.Outage{Down: m.disksServedBy(nodes)})
	switch {
	case ctx.Err() != nil || eggs.KindOf(err) == eggs.Permission:
		return nil, err
	case err != nil:
		r.add("files", stopUnknown, "not counted: "+err.Error())
	default:
		r.Unreadable, r.Degraded = &cost.Unreadable, &cost.Degraded
		verdict, detail = judgeFiles(cost)
		r.add("files", verdict, detail)
	}
	if !majority {
		r.add("writes", stopRefused, "would fail without a majority")
		return r, nil
	}
	policy, err := c.Policies(ctx, eggs.Root)
	if err != nil {
		r.add("writes", stopUnknown, "the root's policy could not be read: "+err.Error())
		return r, nil
	}
	verdict, detail = m.writesWithout(nodes, policy.Span)
	r.add("writes", verdict, detail)
	r.Warnings = m.classWarnings(nodes)
	return r, nil
}

// majoritiesWithout checks that each group keeps a majority. While the voters of a group change, both the recorded ones
// and those that its leader has must keep one.
func (m *members) majoritiesWithout(nodes []uint64) (verdict, detail string) {
	type replica struct {
		node  uint64
		group uint32
	}
	voting := make(map[replica]bool) // of the nodes that stay
	leaders := make(map[uint32]*wire.GroupStatus)
	for _, n := range m.status.Nodes {
		for _, g := range n.Groups {
			leads := g.State == "leader"
			if leads && g.Term >= leaders[g.Group].GetTerm() {
				leaders[g.Group] = g
			}
			voting[replica{n.Id, g.Group}] = n.Ready && !slices.Contains(nodes, n.Id) &&
				(leads || g.State == "follower" && g.Leader != 0)
		}
	}
	recorded := make(map[uint32][]uint64)
	for _, g := range m.facts.Groups {
		recorded[g.Group] = g.Voters
	}
	failing, leaderless, example := 0, 0, ""
	for group := range uint32(eggs.Groups) {
		if leaders[group] == nil {
			leaderless++
		}
		for _, voters := range [][]uint64{leaders[group].GetVoters(), recorded[group]} {
			left := 0
			for _, v := range voters {
				if voting[replica{v, group}] {
					left++
				}
			}
			if len(voters) > 0 && left <= len(voters)/2 {
				failing++
				example = fmt.Sprintf("group %s would have %d of %d voters", eggs.GroupID(group), left, len(voters))
				break
			}
		}
	}
	switch {
	case failing > 0:
		return stopRefused, fmt.Sprintf("%d of %d groups would have no majority; %s", failing, eggs.Groups, example)
	case leaderless > 0:
		return stopUnknown, "no leader answers for " + display.Count(leaderless, "group")
	}
	return stopOK, "every group keeps a majority"
}

// judgeFiles checks that no file becomes unreadable.
func judgeFiles(cost repair.OutageCost) (verdict, detail string) {
	switch {
	case cost.Unreadable.Files > 0:
		return stopRefused, filesText(cost.Unreadable) + " would be unreadable" + examplesText(cost.Examples)
	case cost.Unverified > 0:
		return stopUnknown, display.Count(cost.Unverified, "block") + " reported as bad, and not verified yet"
	}
	return stopOK, "none becomes unreadable; " + filesText(cost.Degraded) + " would be degraded"
}

// writesWithout checks that the other nodes' disks can take the spans of a policy that can be written now.
func (m *members) writesWithout(nodes []uint64, policy eggs.SpanPolicy) (verdict, detail string) {
	detail = "continue at full width"
	for _, k := range policy {
		now, left := m.writableDisks(nodes, k.Class, uint64(k.MaxSize)/uint64(max(k.Parity.D, 1)))
		_, possible := k.Parity.Fit(now)
		switch fitted, ok := k.Parity.Fit(left); {
		case !possible:
			detail = fmt.Sprintf("fail already: %s can take blocks of %s", display.Count(now, "disk"), k.Parity)
		case !ok:
			return stopRefused, fmt.Sprintf("would fail: %s would be left for blocks of %s",
				display.Count(left, "disk"), k.Parity)
		case fitted != k.Parity:
			detail = fmt.Sprintf("continue as %s instead of %s, and are widened later", fitted, k.Parity)
		}
	}
	return stopOK, detail
}

// classWarnings names each storage class of which the nodes take so many disks that writes would fail. Any directory
// may have a policy for such a class, and finding out would take a walk of the whole tree.
func (m *members) classWarnings(nodes []uint64) (warnings []string) {
	const least = 2 // disks for a span with parity; see eggs.Parity.Fit
	for _, class := range []uint8{eggs.ClassHDD, eggs.ClassFlash} {
		if now, left := m.writableDisks(nodes, class, 1); left < min(now, least) {
			warnings = append(warnings, fmt.Sprintf("%d of %s would be left: writes fail in directories whose span "+
				"policy needs that class", left, display.Count(now, "writable "+display.Class(uint32(class))+" disk")))
		}
	}
	return warnings
}

// writableDisks counts the disks of a class that can take a block of size bytes, now and without the nodes.
func (m *members) writableDisks(nodes []uint64, class uint8, size uint64) (now, left int) {
	for _, d := range m.status.Routes.GetDisks() {
		if m.disks[d.Id] == nil || !d.Writable || d.Free < size || class != eggs.ClassAny && uint8(d.Class) != class {
			continue
		}
		if now++; !slices.Contains(nodes, d.Node) {
			left++
		}
	}
	return now, left
}

// disksServedBy lists the disks that the nodes serve. Retired ones are included, since they may hold the only copy of
// a block.
func (m *members) disksServedBy(nodes []uint64) (all []eggs.DiskID) {
	for _, id := range nodes {
		all = append(all, m.disksOf(id)...)
		for _, d := range m.responding[id].GetDisks() {
			if d.Id != 0 && d.Error == "" {
				all = append(all, eggs.DiskID(d.Id))
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
