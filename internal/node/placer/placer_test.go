package placer

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// TestPlacementProblems: the status reports degraded groups, groups without a majority as unavailable, and for nodes
// that can't be replaced or drained what to do.
func TestPlacementProblems(t *testing.T) {
	facts := &wire.Facts{Replicas: 3}
	alive := map[uint64]bool{1: true, 2: true, 3: true}
	for id := range uint64(3) {
		facts.Nodes = append(facts.Nodes, &wire.NodeFact{Id: id + 1, Roles: placement.RoleMeta})
	}
	facts.Groups = []*wire.PutReplicas{{Group: 0, Voters: []uint64{1, 2, 3}}, {Group: 1, Voters: []uint64{1, 2, 3}}}
	expect := func(when string, unavailable bool, words ...string) {
		t.Helper()
		got := Problems(facts, alive)
		if len(got) != len(words) {
			t.Fatalf("%s: %v, want %q", when, got, words)
		}
		for i, w := range words {
			if !strings.Contains(got[i].What, w) || got[i].Doing == "" {
				t.Errorf("%s: %v, want %q", when, got[i], w)
			}
		}
		if slices.ContainsFunc(got, func(p *wire.Problem) bool { return p.Unavailable }) != unavailable {
			t.Errorf("%s: unavailable is not %t", when, unavailable)
		}
	}
	expect("all is well", false)
	alive[3] = false
	expect("a node is down", false, "2 groups have fewer replicas up")
	facts.Nodes[2].Lost = true
	expect("and lost, with no other", false, "2 groups have fewer", "can't be replaced")
	alive[2] = false
	expect("and another down", true, "2 groups (0, 1", "can't be replaced")
	alive[2], alive[3], facts.Nodes[2].Lost, facts.Nodes[2].Draining = true, true, false, true
	expect("a drain with nowhere to go to", false, "can't drain")
}

// TestRealMembers: an audit records the voters that the group's leader reports. Learners, and nodes that are not
// members of the cluster, are to leave.
func TestRealMembers(t *testing.T) {
	facts := &wire.Facts{Nodes: []*wire.NodeFact{{Id: 1}, {Id: 2}, {Id: 3}, {Id: 4, Removed: true}}}
	r := &wire.PutReplicas{Group: 7, Voters: []uint64{3, 1, 2}, Leader: 2, Version: 9}
	if got := realMembers(facts, r, &wire.GroupStatus{Voters: []uint64{1, 2, 3}}); got != nil {
		t.Fatalf("as recorded, and changed to %v", got)
	}
	got := realMembers(facts, r, &wire.GroupStatus{Voters: []uint64{1, 2, 4}, Learners: []uint64{3}})
	if got == nil || !slices.Equal(got.Voters, []uint64{1, 2}) || !slices.Equal(got.Leaving, []uint64{3, 4}) ||
		got.Leader != 2 || got.Version != 9 {
		t.Fatalf("%v", got)
	}
	if got := realMembers(facts, r, &wire.GroupStatus{Voters: []uint64{4}}); got != nil {
		t.Fatalf("a record without a voter that belongs: %v", got)
	}
}

// TestPlacedNodes: a node that enrolled while the planner ran was marked as placed, since no record had it as a learner
// yet. It then reported that it was ready, before it had any replica.
func TestPlacedNodes(t *testing.T) {
	planned := &wire.Facts{Nodes: []*wire.NodeFact{{Id: 1}, {Id: 2}}}
	now := &wire.Facts{
		Nodes:  []*wire.NodeFact{{Id: 1}, {Id: 2}, {Id: 3}},
		Groups: []*wire.PutReplicas{{Voters: []uint64{1}, Learners: []uint64{2}}},
	}
	if got := placedNodes(planned, now, map[uint64]bool{1: true, 2: true, 3: true}); !slices.Equal(got, []uint64{1}) {
		t.Errorf("placed nodes are %v, want only node 1", got)
	}
}

// TestLearnerIsHostedAgain: a learner that was cancelled and then chosen again was not asked to host its replica again.
func TestLearnerIsHostedAgain(t *testing.T) {
	p := &placer{hosts: map[hostedReplica]uint64{{node: 2, group: 7}: 10, {node: 3, group: 7}: 12}}
	got := p.unhosted(&wire.PutReplicas{Group: 7, Learners: []uint64{2, 3, 4}, Version: 12})
	if !slices.Equal(got, []uint64{2, 4}) {
		t.Errorf("learners to ask are %v, want 2 and 4", got)
	}
}

// TestStrayReplicas: the audit drops a replica only if the group's leader agrees with the record.
func TestStrayReplicas(t *testing.T) {
	facts, st := &wire.Facts{}, &wire.NodeStatus{Id: 2}
	for g := range uint32(6) {
		facts.Groups = append(facts.Groups, &wire.PutReplicas{Group: g, Voters: []uint64{1}})
		st.Groups = append(st.Groups, &wire.GroupStatus{Group: g, Committed: 10})
	}
	facts.Groups[1].Learners = []uint64{2}
	leaders := map[uint32]*wire.GroupStatus{ // group 5 has no leader
		0: {Voters: []uint64{1}, Committed: 11},
		1: {Voters: []uint64{1}, Committed: 11},
		2: {Voters: []uint64{1, 2}, Committed: 11},
		3: {Voters: []uint64{1}, Learners: []uint64{2}, Committed: 11},
		4: {Voters: []uint64{1}, Committed: 9}, // deposed
	}
	if got := strayReplicas(facts, st, leaders); !slices.Equal(got, []uint32{0}) {
		t.Errorf("stray replicas are %v, want only group 0", got)
	}
}

// TestAuditDropsStrayReplica: a node that was down while its replica was removed kept it for ever.
func TestAuditDropsStrayReplica(t *testing.T) {
	groups := map[eggs.NodeID]*wire.GroupStatus{
		1: {State: "leader", Voters: []uint64{1}, Committed: 11}, 2: {State: "follower", Committed: 10},
	}
	var dropped []eggs.NodeID
	p := &placer{ctx: t.Context(), Logger: slog.New(slog.DiscardHandler)}
	p.Call = func(_ context.Context, node eggs.NodeID, _ wire.Method, request, reply wire.Message) error {
		if st, ok := reply.(*wire.NodeStatus); ok {
			st.Id, st.Groups = uint64(node), []*wire.GroupStatus{groups[node]}
		} else if request.(*wire.HostGroup).Drop {
			dropped = append(dropped, node)
		}
		return nil
	}
	facts := &wire.Facts{Groups: []*wire.PutReplicas{{Voters: []uint64{1}}}}
	if err := p.audit(facts, map[uint64]bool{1: true, 2: true}); err != nil || !slices.Equal(dropped, []eggs.NodeID{2}) {
		t.Errorf("replicas were dropped on %v, want node 2: %v", dropped, err)
	}
}

// TestTieBreaker: a voter gets an empty replica only if no election with its vote can lose a committed entry.
func TestTieBreaker(t *testing.T) {
	type views = map[uint64]*wire.GroupStatus
	of := func(voters ...uint64) *wire.GroupStatus { return &wire.GroupStatus{Voters: voters} }
	three, four := of(1, 2, 3), of(1, 2, 3, 4)
	facts := &wire.Facts{Nodes: []*wire.NodeFact{{Id: 1}, {Id: 2}, {Id: 3}, {Id: 4}, {Id: 5}, {Id: 6, Removed: true}}}
	for _, c := range []struct {
		name   string
		voters []uint64
		views  views
		want   uint64
	}{
		{"two of four are missing", []uint64{4, 3, 2, 1}, views{1: four, 2: four, 3: nil, 4: nil, 5: nil}, 3},
		{"a learner waits", four.Voters, views{1: four, 2: four, 3: nil, 4: nil, 5: of()}, 3},
		{"one of them has its empty replica", four.Voters, views{1: four, 2: four, 3: of(), 4: nil, 5: nil}, 0},
		{"one of three is missing", three.Voters, views{1: three, 2: three, 3: nil, 4: nil, 5: nil}, 0},
		{"two of three are missing", three.Voters, views{1: three, 2: nil, 3: nil, 4: nil, 5: nil}, 0},
		{"a survivor is empty", four.Voters, views{1: four, 2: of(), 3: nil, 4: nil, 5: nil}, 0},
		{"the survivors disagree", four.Voters, views{1: four, 2: three, 3: nil, 4: nil, 5: nil}, 0},
		{"a former voter could be elected", four.Voters, views{1: four, 2: four, 3: nil, 4: nil, 5: of(1, 3, 5)}, 0},
		{"a node does not answer", four.Voters, views{1: four, 2: four, 3: nil, 4: nil}, 0},
	} {
		if got := tieBreaker(facts, &wire.PutReplicas{Voters: c.voters}, c.views); got != c.want {
			t.Errorf("%s: got node %d, want %d", c.name, got, c.want)
		}
	}
}

// fakeCluster is a coordinator with one group, and nodes that do what they are asked. It logs each step.
type fakeCluster struct {
	facts *wire.Facts
	steps []string
}

func (c *fakeCluster) Facts() *wire.Facts            { return c.facts }
func (c *fakeCluster) FactsChanged() <-chan struct{} { return nil }
func (c *fakeCluster) Leaders() []eggs.NodeID        { return []eggs.NodeID{1} }
func (c *fakeCluster) Voters(uint32) []uint64        { return nil }

func (c *fakeCluster) record(_ context.Context, r *wire.CdcRequest) error {
	g := r.GetPutReplicas()
	c.facts = &wire.Facts{Groups: []*wire.PutReplicas{g}}
	c.steps = append(c.steps, fmt.Sprintf("record %v leaving %v", g.Voters, g.Leaving))
	return nil
}

func (c *fakeCluster) call(_ context.Context, to eggs.NodeID, _ wire.Method, req, _ wire.Message) error {
	switch r := req.(type) {
	case *wire.ChangeMembers:
		c.steps = append(c.steps, fmt.Sprintf("%v %d", r.Change, r.Node))
	case *wire.HostGroup:
		c.steps = append(c.steps, fmt.Sprintf("drop=%v at %d", r.Drop, uint64(to)))
	}
	return nil
}

// TestMoveOrder: a replica is dropped only after its successor votes and both changes are recorded. No voter is removed
// while the remaining ones lack a majority.
func TestMoveOrder(t *testing.T) {
	const promoted = "ADD_LEARNER 4, PROMOTE 4, record [1 2 3 4] leaving [3]"
	for want, alive := range map[string]map[uint64]bool{
		promoted + ", REMOVE 3, record [1 2 4] leaving [], drop=true at 3": {1: true, 3: true, 4: true},
		promoted: {3: true, 4: true},
	} {
		c := &fakeCluster{}
		p := newPlacer(t.Context(), Config{
			Facts: c, Groups: c, Record: c.record, Call: c.call, Alive: func() map[uint64]bool { return alive },
		})
		move := &wire.PutReplicas{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}, Leaving: []uint64{3}}
		err := p.execute(t.Context(), move)
		if got := strings.Join(c.steps, ", "); got != want || (err != nil) != (want == promoted) {
			t.Errorf("with %v alive: %s (%v), want %s", alive, got, err, want)
		}
	}
}
