package delta

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	// fewNodes is the number of nodes up to which statuses are whole, which takes one round trip instead of two.
	fewNodes = 8
	// baselineWait is how long each of two nodes may stall with the status that the others refer to.
	baselineWait = time.Second

	alive = "alive" // a wire.MemberStatus.State
)

// AskStatus requests the status of one node, with a timeout. The result belongs to the caller.
type AskStatus func(context.Context, eggs.NodeID, *wire.GetNodeStatus) (*wire.NodeStatus, error)

// CollectStatuses asks all nodes of a map concurrently. It returns the statuses, sorted by id, and by node the errors
// of the others.
//
// In a cluster of more than 8 nodes, statuses share their Facts and Members, and are less exact in two ways: a node
// whose facts are older than those of the coordinator's leader shows the leader's, and a member that is alive has no
// Since and Epoch.
func CollectStatuses(ctx context.Context, r *wire.Routes, ask AskStatus) ([]*wire.NodeStatus, map[uint64]error) {
	var mu sync.Mutex
	var all []*wire.NodeStatus
	errs := map[uint64]error{}
	base := &baseline{request: &wire.GetNodeStatus{}}
	first := askBaseline(ctx, r, ask)
	if first != nil {
		all, base = append(all, first), newBaseline(first)
	}
	var wg sync.WaitGroup
	for _, n := range r.Nodes {
		if first != nil && n.Id == first.Id {
			continue
		}
		wg.Go(func() {
			st, err := ask(ctx, eggs.NodeID(n.Id), base.request)
			if err == nil {
				err = base.expand(st)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs[n.Id] = err
				return
			}
			all = append(all, st)
		})
	}
	wg.Wait()
	slices.SortFunc(all, func(a, b *wire.NodeStatus) int { return cmp.Compare(a.Id, b.Id) })
	return all, errs
}

// askBaseline returns the whole status of the coordinator's leader, which has the newest facts, or else of another live
// node. It returns nil in a small cluster, and if neither answers.
func askBaseline(ctx context.Context, r *wire.Routes, ask AskStatus) *wire.NodeStatus {
	if len(r.Nodes) <= fewNodes {
		return nil
	}
	var leader, other uint64
	for _, n := range r.Nodes {
		switch {
		case !n.Alive:
		case len(r.Leaders) > int(eggs.CDCGroup) && r.Leaders[eggs.CDCGroup] == n.Id:
			leader = n.Id
		case other == 0:
			other = n.Id
		}
	}
	for _, id := range []uint64{leader, other} {
		if id == 0 {
			continue
		}
		ctx, cancel := progress.WithTimeout(ctx, baselineWait)
		st, err := ask(ctx, eggs.NodeID(id), &wire.GetNodeStatus{})
		cancel()
		if err == nil && st.Facts != nil {
			return st
		}
	}
	return nil
}

// baseline is what other statuses need not repeat.
type baseline struct {
	request *wire.GetNodeStatus
	facts   versionedFacts
	live    []*wire.MemberStatus
}

func newBaseline(st *wire.NodeStatus) *baseline {
	b := &baseline{facts: versionedFacts{st.Facts, factsDigest(st.Facts)}}
	for _, m := range st.Members {
		if m.State == alive {
			b.live = append(b.live, &wire.MemberStatus{Id: m.Id, Address: m.Address, State: alive})
		}
	}
	b.live = slices.Clip(b.live)
	b.request = &wire.GetNodeStatus{
		Facts: &wire.GetFacts{Deltas: true, Base: b.facts.digest}, Members: liveDigest(st.Members),
	}
	return b
}

// liveDigest returns the digest of the members that are alive.
func liveDigest(members []*wire.MemberStatus) []byte {
	var b []byte
	for _, m := range members {
		if m.State == alive {
			b = binary.AppendUvarint(binary.AppendUvarint(b, m.Id), uint64(len(m.Address)))
			b = append(b, m.Address...)
		}
	}
	return digestOf(b)
}

// Abridge removes from a status what the caller has. Its Facts must be immutable, and its Members sorted by id.
func (s *FactsServer) Abridge(q *wire.GetNodeStatus, st *wire.NodeStatus) {
	if version, n := binary.Uvarint(q.Facts.GetBase()); n > 0 && st.Facts.GetVersion() < version {
		st.Facts, st.FactsDelta = nil, &wire.FactsDelta{Base: q.Facts.Base}
	} else {
		st.Facts, st.FactsDelta = s.Answer(q.Facts, st.Facts)
	}
	if len(q.Members) > 0 && bytes.Equal(q.Members, liveDigest(st.Members)) {
		st.MembersOmitted = true
		st.Members = slices.DeleteFunc(st.Members, func(m *wire.MemberStatus) bool {
			return m.State == alive && !m.TcpOnly
		})
	}
}

// expand fills in what Abridge has removed.
func (b *baseline) expand(st *wire.NodeStatus) error {
	whole, err := b.facts.apply(st.Facts, st.FactsDelta)
	if err != nil {
		return err
	}
	st.Facts, st.FactsDelta = whole.facts, nil
	if !st.MembersOmitted {
		return nil
	}
	listed := st.Members
	st.Members, st.MembersOmitted = b.live, false
	if len(listed) > 0 {
		all := slices.Concat(listed, b.live)
		slices.SortStableFunc(all, func(x, y *wire.MemberStatus) int { return cmp.Compare(x.Id, y.Id) })
		st.Members = slices.CompactFunc(all, func(x, y *wire.MemberStatus) bool { return x.Id == y.Id })
	}
	return nil
}
