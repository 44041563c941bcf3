package main

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// drainBlocked says why blocks can't leave disks, and what to do. It returns "" if they can.
func drainBlocked(ctx context.Context, c *client.Client, disks ...eggs.DiskID) string {
	why, err := repair.NoPlace(ctx, c, disks)
	if err != nil || why == "" {
		return ""
	}
	return why + "; or reduce the files' redundancy to fit, with 'eggs policy set / span=" +
		policyWithout(c.Routes(), disks) + "' and 'eggs rewrite /'; or cancel the drain with --undo"
}

// policyWithout returns the default span policy for the writable disks other than these, as 'policy set' takes it.
func policyWithout(routes *wire.Routes, leaving []eggs.DiskID) string {
	domains := make(map[string]int)
	for _, d := range routes.GetDisks() {
		if d.Writable && !slices.Contains(leaving, eggs.DiskID(d.Id)) {
			domains[d.Domain]++
		}
	}
	var classes []string
	for _, k := range eggs.DefaultSpans(slices.Collect(maps.Values(domains))) {
		size := strings.ReplaceAll(humanize.IBytes(uint64(k.MaxSize)), " ", "")
		classes = append(classes, size+":"+k.Parity.String())
	}
	return strings.Join(classes, ",")
}

// nonErasing returns the member disks that can't erase blocks: the read-only and the silent ones.
func nonErasing(m *members) (all []*wire.DiskFact) {
	for _, f := range m.facts.Disks {
		if s := m.disks[f.Id]; !f.Retired && (s.GetReadOnly() != "" || s == nil && f.SilentSince != 0) {
			all = append(all, f)
		}
	}
	return all
}

// keepsGarbage reports whether a disk must leave the cluster without waiting for the garbage collector: it can't erase
// blocks, or it leaves with its node and such a disk, on which the same garbage may have blocks.
func keepsGarbage(m *members, disk eggs.DiskID) bool {
	return slices.ContainsFunc(nonErasing(m), func(f *wire.DiskFact) bool {
		return f.Id == uint64(disk) || slices.Contains(m.disksOf(f.Node), disk) &&
			slices.ContainsFunc(m.facts.Nodes, func(n *wire.NodeFact) bool { return n.Id == f.Node && n.Draining })
	})
}

// filesNeeding counts the files that have blocks on disks and are not garbage.
func filesNeeding(ctx context.Context, c *client.Client, disks ...eggs.DiskID) (uint64, error) {
	r, err := repair.RemainingOn(ctx, c, disks)
	return uint64(r.Linked + r.Writing), err
}

// isUnneeded reports whether a disk keeps garbage, and is known to have nothing else.
func isUnneeded(ctx context.Context, c *client.Client, m *members, disk eggs.DiskID) bool {
	if !keepsGarbage(m, disk) {
		return false
	}
	files, err := filesNeeding(ctx, c, disk)
	return err == nil && files == 0
}

// drainWaitsFor says why disks still hold blocks, although these have a place to go to.
func drainWaitsFor(ctx context.Context, c *client.Client, m *members, disks []eggs.DiskID) string {
	r, err := repair.RemainingOn(ctx, c, disks)
	if err != nil {
		return "can't tell what is left: " + err.Error()
	}
	var all []string
	if r.Linked > 0 {
		all = append(all, fmt.Sprintf("%d files are not moved yet: 'eggs migrate' moves them now, or says why it "+
			"can't", r.Linked))
	}
	if r.Writing > 0 {
		all = append(all, fmt.Sprintf("%d files are under construction, and are waited for until they are closed, "+
			"or for two hours if their writers are dead: see 'eggs transient-files'", r.Writing))
	}
	if hold := health.HoldNote(m.facts, eggs.TimeOf(time.Now())); hold != "" {
		all = append(all, hold)
	} else if r.Expired > 0 && !slices.ContainsFunc(disks, func(d eggs.DiskID) bool { return keepsGarbage(m, d) }) {
		all = append(all, erasureNote(nonErasing(m)))
	}
	if len(all) == 0 {
		return "no file has blocks there"
	}
	return strings.Join(all, "; ")
}

// erasureNote says what the erasure of garbage waits for. A span is removed only when all its disks have erased it.
func erasureNote(nonErasing []*wire.DiskFact) string {
	const waiting = "blocks that were moved or deleted wait to be erased"
	if len(nonErasing) == 0 {
		return waiting + ", which takes a minute or two"
	}
	return fmt.Sprintf("%s, which disk %s can't do: repair it, or drain and retire it", waiting,
		eggs.DiskID(nonErasing[0].Id))
}

// sayDraining tells a user who does not wait for the drain whether something blocks it.
func (o *options) sayDraining(ctx context.Context, c *client.Client, name string, on bool, disks ...eggs.DiskID) {
	if !on {
		o.say("%s is not draining", name)
		return
	}
	o.say("%s is draining", name)
	if why := drainBlocked(ctx, c, disks...); why != "" {
		o.say("%s: %s", name, why)
	}
}

// drainLeft is what is left on a disk or node that is drained.
type drainLeft struct {
	n     uint64 // 0: nothing
	text  string
	stuck func() string // as drainBlocked
	slow  func() string // as drainWaitsFor; nil: unknown

	garbage bool // n does not count blocks that can't be erased
}

// leftOnDisk returns what keeps a disk from being retired.
func leftOnDisk(ctx context.Context, c *client.Client, m *members, disk eggs.DiskID) (l drainLeft, err error) {
	l = drainLeft{
		stuck:   func() string { return drainBlocked(ctx, c, disk) },
		slow:    func() string { return drainWaitsFor(ctx, c, m, []eggs.DiskID{disk}) },
		garbage: keepsGarbage(m, disk),
	}
	switch blocks := m.disks[uint64(disk)].GetBlocks(); {
	case l.garbage:
		l.n, err = filesNeeding(ctx, c, disk)
	case blocks > 0:
		l.n, l.text = blocks, fmt.Sprintf("%d blocks left", blocks)
		return l, nil
	default:
		var files int
		files, err = filesOnDisk(ctx, c, uint64(disk), enoughFiles)
		l.n = uint64(files)
	}
	l.text = fmt.Sprintf("blocks of %d files left", l.n)
	return l, err
}

// leftOnNode returns what keeps a node from being removed.
func (m *members) leftOnNode(ctx context.Context, c *client.Client, f *wire.NodeFact) drainLeft {
	r, disks := m.nodeRow(f), m.disksInUse(f.Id)
	l := drainLeft{
		n:     uint64(r.Replicas) + r.Blocks,
		text:  fmt.Sprintf("%d replicas, %d leaders and %d blocks left", r.Replicas, r.Leads, r.Blocks),
		stuck: func() string { return drainBlocked(ctx, c, disks...) },
		slow:  func() string { return drainWaitsFor(ctx, c, m, disks) },

		garbage: slices.ContainsFunc(disks, func(d eggs.DiskID) bool { return keepsGarbage(m, d) }),
	}
	switch {
	case !r.Known:
		l.n, l.stuck = max(l.n, 1), func() string {
			return "not all of its disks are served, so what is on them is not known: start it with " +
				"all of them, or 'eggs node remove --lost' it if it is permanently lost"
		}
	case l.garbage:
		files, err := filesNeeding(ctx, c, disks...)
		l.n = uint64(r.Replicas) + files
		l.text = fmt.Sprintf("%d replicas, %d leaders and blocks of %d files left", r.Replicas, r.Leads, files)
		if err != nil {
			l.n, l.text = max(l.n, 1), err.Error()
		}
	case l.n == 0: // a file under construction may have been assigned blocks that it has not written
		left, err := repair.RemainingOn(ctx, c, disks)
		if err != nil {
			l.n, l.text = 1, err.Error()
		} else if l.n = uint64(left.Linked + left.Writing + left.Expired); l.n > 0 {
			l.text = fmt.Sprintf("blocks of %d files left", l.n)
		}
	}
	return l
}

// waitDrained waits until nothing is left. Every 10 s it says how much is, with an estimate of the time.
func waitDrained(ctx context.Context, o *options, name string, sample func() (drainLeft, error)) error {
	const every, reportEvery = 500 * time.Millisecond, 10 * time.Second
	began, last, first := time.Now(), time.Time{}, uint64(0)
	least, moved := uint64(math.MaxUint64), began
	for {
		sampled := time.Now()
		l, err := sample()
		pause := max(every, time.Since(sampled)) // a sample may list all files of a disk
		if err != nil {
			return err
		}
		left, text := l.n, l.text
		if left == 0 && l.garbage {
			o.say("%s holds nothing that a file needs", name)
			return nil
		}
		if left == 0 {
			o.say("%s holds nothing", name)
			return nil
		}
		if left < least {
			least, moved = left, time.Now()
		}
		if first = max(first, left); time.Since(last) > reportEvery {
			if why := l.stuck(); why != "" {
				text += "; " + why
			} else if time.Since(moved) > reportEvery && l.slow != nil {
				text += "; " + l.slow()
			} else if done := first - left; done > 0 {
				text += fmt.Sprintf(", about %s to go", (time.Since(began) / time.Duration(done) *
					time.Duration(left)).Round(time.Second))
			}
			o.say("%s: %s", name, text)
			last = time.Now()
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// enoughFiles is up to how many files on a disk are counted: a higher count adds no information.
const enoughFiles = 1000

// emptyDisk fails if a file has blocks on a disk, other than garbage that the disk keeps.
func emptyDisk(ctx context.Context, c *client.Client, op string, disk uint64) error {
	files, err := filesOnDisk(ctx, c, disk, enoughFiles)
	if err != nil || files == 0 {
		return err
	}
	if m, err := readMembers(ctx, c); err == nil && isUnneeded(ctx, c, m, eggs.DiskID(disk)) {
		return nil
	}
	some := fmt.Sprint(files)
	if files >= enoughFiles {
		some += " or more"
	}
	return refuse(op, eggs.DiskID(disk).String(), "this disk holds blocks of %s files: drain first, or say --lost "+
		"if it is permanently lost", some)
}
