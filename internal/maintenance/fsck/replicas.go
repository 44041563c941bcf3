package fsck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/wire"
)

// replicaTries is how often the replicas of a group are asked for a checksum as of the same entry.
const replicaTries = 6

// replicas compares the replicas of each group.
type replicas struct {
	k     *check
	nodes []eggs.NodeID // that answer

	// left are the groups that are not compared yet, and how many entries after the last one their replicas are
	// asked about. A busy group has passed its last entry when the question arrives.
	left map[uint32]uint64
	// differ describes the groups whose replicas differ, by the try in which most of them answered.
	differ map[uint32]difference

	mu    sync.Mutex               // guards the rest, which one try gathers
	held  map[uint32][]eggs.NodeID // the nodes that have a replica of each group
	entry map[uint32]uint64        // the entry that each group is asked about
	sums  map[uint32][]sum
}

// difference is the outcome of a comparison that found several checksums.
type difference struct {
	text     string
	replicas int           // how many were compared
	outvoted []eggs.NodeID // none unless a majority agrees
}

// sum is what one replica answers.
type sum struct {
	*wire.GroupHash
	node eggs.NodeID
}

// replicas compares the checksums of all replicas, in each group as of one entry of its log.
func (k *check) replicas(ctx context.Context) error {
	r := &replicas{k: k, left: map[uint32]uint64{}, differ: map[uint32]difference{}}
	facts, err := k.facts(ctx)
	if err != nil {
		return err
	}
	for _, n := range facts.GetNodes() {
		holds := func(g *wire.PutReplicas) bool {
			return slices.Contains(g.Voters, n.Id) || slices.Contains(g.Learners, n.Id)
		}
		// A new cluster has not recorded its groups yet.
		hasReplicas := len(facts.Groups) < eggs.Groups || slices.ContainsFunc(facts.Groups, holds)
		if hasReplicas && !n.Lost && !n.Removed {
			r.nodes = append(r.nodes, eggs.NodeID(n.Id))
		}
	}
	for g := range uint32(eggs.Groups) {
		r.left[g] = 0
	}
	for try := 0; try < replicaTries && len(r.left) > 0 && ctx.Err() == nil; try++ {
		r.held, r.entry, r.sums = map[uint32][]eggs.NodeID{}, map[uint32]uint64{}, map[uint32][]sum{}
		r.each(func(n eggs.NodeID) error { return r.find(ctx, n) })
		r.each(func(n eggs.NodeID) error { return r.ask(ctx, n) })
		for g := range r.held {
			r.compare(g)
		}
	}
	if err := ctx.Err(); err != nil {
		return &eggs.Error{Op: "fsck.Run", Kind: eggs.Canceled, Err: err}
	}
	r.report()
	return nil
}

// report adds the outcome of all tries to the report.
func (r *replicas) report() {
	for _, g := range slices.Sorted(maps.Keys(r.differ)) {
		f := r.k.report.fault(32, "groups whose replicas differ", "stop the node that differs from the others, "+
			"move its data directory away, --join as a new node, and run 'eggs node remove --lost NODE' "+
			"for the old one")
		d := r.differ[g]
		f.add(0, "%s", d.text)
		f.outvoted = append(f.outvoted, d.outvoted...)
		f.tied = f.tied || len(d.outvoted) == 0
		delete(r.left, g)
	}
	if len(r.left) > 0 {
		r.k.unchecked(
			"the replicas of %d groups, such as %s, were not compared: they were never seen at the same entry",
			len(r.left), eggs.GroupID(slices.Min(slices.Collect(maps.Keys(r.left)))))
	}
}

// each calls f for all nodes at the same time. A node that does not answer is reported, and left out from then on.
func (r *replicas) each(f func(eggs.NodeID) error) {
	errs := make([]error, len(r.nodes))
	var all sync.WaitGroup
	for i, n := range r.nodes {
		all.Go(func() { errs[i] = f(n) })
	}
	all.Wait()
	var answer []eggs.NodeID
	for i, n := range r.nodes {
		if errs[i] == nil {
			answer = append(answer, n)
			continue
		}
		r.k.unchecked("the replicas of node %s were not compared: %v", n, errs[i])
	}
	r.nodes = answer
}

// find notes which replicas a node has, and at which entry they are.
func (r *replicas) find(ctx context.Context, n eggs.NodeID) error {
	st, err := r.k.c.NodeStatus(ctx, n)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range st.Groups {
		if ahead, left := r.left[g.Group]; left && len(g.Voters) > 0 {
			r.held[g.Group] = append(r.held[g.Group], n)
			r.entry[g.Group] = max(r.entry[g.Group], g.Changed+ahead)
		}
	}
	return nil
}

// ask asks a node for the checksums of its replicas, except in groups of which no other node has one.
func (r *replicas) ask(ctx context.Context, n eggs.NodeID) error {
	q := &wire.HashGroups{}
	for g, nodes := range r.held {
		if len(nodes) > 1 && slices.Contains(nodes, n) {
			q.Groups, q.Indexes = append(q.Groups, g), append(q.Indexes, r.entry[g])
		}
	}
	return cut.HashGroups(ctx, r.k.c, n, q, func(h *wire.GroupHash) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.sums[h.Group] = append(r.sums[h.Group], sum{h, n})
	})
}

// compare judges a group by what its replicas answered. A group is asked again until all its replicas answer for the
// same entry, even if some differ: two that differ do not show which of them is wrong.
func (r *replicas) compare(g uint32) {
	entry, same, furthest := r.entry[g], map[uint32][]string{}, r.entry[g]
	n := 0
	for _, s := range r.sums[g] {
		if furthest = max(furthest, s.Index); s.Index == entry {
			same[s.Hash] = append(same[s.Hash], s.node.String())
			n++
		}
	}
	if len(same) > 1 && n > r.differ[g].replicas {
		var sides []string
		for _, hash := range slices.SortedFunc(maps.Keys(same), func(a, b uint32) int {
			return cmp.Or(len(same[b])-len(same[a]), cmp.Compare(a, b))
		}) {
			slices.Sort(same[hash])
			sides = append(sides, fmt.Sprintf("%08x at node %s", hash, strings.Join(same[hash], " and ")))
		}
		text := fmt.Sprintf("group %s after entry %d: %s", eggs.GroupID(g), entry, strings.Join(sides, ", "))
		if n < len(r.held[g]) {
			text += fmt.Sprintf("; only %d of %d replicas were compared, so run fsck again", n, len(r.held[g]))
		}
		r.differ[g] = difference{text, n, r.outvoted(g, same)}
	}
	switch {
	case n == len(r.held[g]) || len(r.held[g]) == 1:
		delete(r.left, g)
	case furthest > entry: // twice as many entries as the group has applied since it reported its position
		r.left[g] = 2 * (r.left[g] + furthest - entry)
	default: // a replica has not reached the entry, so the group may have become idle
		r.left[g] = 0
	}
}

// outvoted returns the nodes that differ from a majority of a group's replicas. same has the nodes by checksum.
func (r *replicas) outvoted(g uint32, same map[uint32][]string) (nodes []eggs.NodeID) {
	for hash, agreeing := range same {
		for _, s := range r.sums[g] {
			if 2*len(agreeing) > len(r.held[g]) && s.Index == r.entry[g] && s.Hash != hash {
				nodes = append(nodes, s.node)
			}
		}
	}
	return nodes
}
