package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// planWorld is a cluster as the planner sees it. Its moves are executed step by step.
type planWorld struct {
	t     *testing.T
	rand  *rand.Rand
	facts *wire.Facts
	alive map[uint64]bool
	full  map[uint64]bool // a learner on such a node never becomes a voter
	moves int
	calm  bool // nodes come and go only at rest, so that the number of moves is bounded
	steps int  // records decided
}

func newPlanWorld(t *testing.T, seed uint64, replicas uint32) *planWorld {
	return &planWorld{
		t: t, rand: rand.New(rand.NewPCG(seed, 1)), facts: &wire.Facts{Replicas: replicas},
		alive: map[uint64]bool{}, full: map[uint64]bool{}, moves: 8, calm: true,
	}
}

func (w *planWorld) join(domain string) uint64 {
	id := uint64(len(w.facts.Nodes) + 1)
	w.facts.Nodes = append(w.facts.Nodes, &wire.NodeFact{Id: id, Roles: RoleMeta, Domain: domain})
	w.alive[id] = true
	return id
}

func (w *planWorld) node(id uint64) *wire.NodeFact { return w.facts.Nodes[id-1] }

// plan decides, checks each decision by itself, and records it.
func (w *planWorld) plan() int {
	w.t.Helper()
	plan := PlanReplicas(Input{
		Facts: w.facts, Alive: w.alive, Full: w.full, MaxMoves: w.moves,
		Voters: func(uint32) []uint64 { return []uint64{1} },
	})
	moving := 0
	for _, p := range plan {
		w.steps++
		i := slices.IndexFunc(w.facts.Groups, func(g *wire.PutReplicas) bool { return g.Group == p.Group })
		if i < 0 {
			w.facts.Groups = append(w.facts.Groups, p)
			continue
		}
		old := w.facts.Groups[i]
		if !slices.Equal(old.Voters, p.Voters) {
			w.t.Fatalf("group %d: a plan changed who votes: %v, was %v", p.Group, p, old)
		}
		if kept := w.staying(p); kept < min(len(p.Voters), int(w.facts.Replicas)) &&
			len(p.Learners)+len(p.Leaving) > 0 && kept < w.staying(old) {
			w.t.Fatalf("group %d is to have %d members: %v, was %v", p.Group, kept, p, old)
		}
		for _, l := range p.Learners {
			if n := w.node(l); n.Draining || n.Lost || !w.alive[l] {
				w.t.Fatalf("group %d: a replica goes to node %d, which can't take it", p.Group, l)
			}
		}
		w.facts.Groups[i] = p
	}
	for _, g := range w.facts.Groups {
		if len(g.Leaving) > 0 && len(g.Learners) > 0 {
			moving++
		}
	}
	if w.calm && moving > w.moves {
		w.t.Fatalf("%d groups move at the same time", moving)
	}
	return len(plan)
}

func (w *planWorld) staying(g *wire.PutReplicas) int {
	count := len(g.Learners)
	for _, v := range g.Voters {
		if !slices.Contains(g.Leaving, v) {
			count++
		}
	}
	return count
}

// execute executes the records of some of the groups, or of all.
func (w *planWorld) execute(all bool) {
	for i, g := range w.facts.Groups {
		if len(g.Learners)+len(g.Leaving) == 0 || !all && w.rand.IntN(3) == 0 {
			continue
		}
		if slices.ContainsFunc(g.Learners, func(l uint64) bool { return !w.alive[l] || w.full[l] }) {
			continue
		}
		next := &wire.PutReplicas{Group: g.Group, Leader: g.Leader}
		for _, v := range slices.Concat(g.Voters, g.Learners) {
			if !slices.Contains(g.Leaving, v) {
				next.Voters = append(next.Voters, v)
			}
		}
		if !all && w.rand.IntN(3) == 0 { // it came as far as the promotion
			next.Voters, next.Leaving = slices.Concat(g.Voters, g.Learners), g.Leaving
		}
		w.facts.Groups[i] = next
	}
}

// converge plans and executes until there is nothing to decide.
func (w *planWorld) converge() {
	w.t.Helper()
	for range 2000 {
		if w.plan() == 0 && !slices.ContainsFunc(w.facts.Groups, func(g *wire.PutReplicas) bool {
			return len(g.Learners)+len(g.Leaving) > 0
		}) {
			return
		}
		w.execute(true)
	}
	w.t.Fatal("the placer does not converge")
}

// counts returns the fewest and most replicas, and leaderships, of a node that takes some.
func (w *planWorld) counts() (load, leads [2]int) {
	replicas, leading := map[uint64]int{}, map[uint64]int{}
	for _, g := range w.facts.Groups {
		for _, v := range g.Voters {
			replicas[v]++
		}
		leading[g.Leader]++
	}
	load, leads = [2]int{1 << 30, 0}, [2]int{1 << 30, 0}
	for _, n := range w.facts.Nodes {
		if n.Draining || n.Lost {
			continue
		}
		load = [2]int{min(load[0], replicas[n.Id]), max(load[1], replicas[n.Id])}
		leads = [2]int{min(leads[0], leading[n.Id]), max(leads[1], leading[n.Id])}
	}
	return load, leads
}

// balance fails unless every group has want voters, on fit nodes, and these are balanced.
func (w *planWorld) balance(when string, want int) {
	w.t.Helper()
	for _, g := range w.facts.Groups {
		if len(g.Voters) != want || !slices.Contains(g.Voters, g.Leader) {
			w.t.Fatalf("%s: group %d has %v, led by %d; want %d voters", when, g.Group, g.Voters, g.Leader, want)
		}
		for _, v := range g.Voters {
			if n := w.node(v); n.Draining || n.Lost {
				w.t.Fatalf("%s: group %d is still on node %d", when, g.Group, v)
			}
		}
	}
	if load, leads := w.counts(); load[1]-load[0] > 1 || leads[1]-leads[0] > 1 {
		w.t.Fatalf("%s: %d to %d replicas a node, %d to %d leaders", when, load[0], load[1], leads[0], leads[1])
	}
}

// TestPlanLife: a cluster grows, shrinks, loses a node and is asked for more replicas. After each step it is balanced
// to within one replica and one leader a node.
func TestPlanLife(t *testing.T) {
	w := newPlanWorld(t, 1, 3)
	w.join("")
	w.converge()
	w.balance("one node", 1)
	w.join("")
	before := w.steps
	w.converge()
	if w.steps != before {
		t.Fatal("groups were changed for a second node, although two voters tolerate no failure")
	}
	w.join("")
	w.converge()
	w.balance("three nodes", 3)
	w.join("")
	w.converge()
	w.balance("four nodes", 3)
	w.join("")
	w.converge()
	w.balance("five nodes", 3)
	w.facts.Replicas = 5
	w.converge()
	w.balance("five replicas", 5)
	w.facts.Replicas = 3
	w.converge()
	w.balance("three replicas again", 3)
	w.node(1).Draining = true
	w.converge()
	w.balance("the first node drained", 3)
	w.alive[2], w.node(2).Lost = false, true
	w.converge()
	w.balance("a node lost", 3)
	w.node(1).Draining = false
	w.converge()
	w.balance("the drain cancelled", 3)
	before = w.steps
	w.converge()
	if w.steps != before {
		t.Fatal("a converged cluster was changed")
	}
}

// TestPlanKeeps: no replica leaves without a node to go to. Neither a drain nor a loss makes a group smaller, and a
// node that is only down causes no moves.
func TestPlanKeeps(t *testing.T) {
	w := newPlanWorld(t, 1, 3)
	for range 3 {
		w.join("")
	}
	w.converge()
	w.node(3).Draining = true
	w.alive[2], w.node(2).Lost = false, true
	w.converge()
	for _, g := range w.facts.Groups {
		if len(g.Voters) != 3 || g.Leader != 1 {
			t.Fatalf("group %d: %v, though there are no other nodes", g.Group, g)
		}
	}
	four := w.join("")
	w.converge()
	for _, g := range w.facts.Groups {
		if !slices.Contains(g.Voters, four) || slices.Contains(g.Voters, 2) {
			t.Fatalf("group %d: %v, want the lost node replaced before the one that drains", g.Group, g)
		}
	}
	w = newPlanWorld(t, 1, 3)
	for range 5 {
		w.join("")
	}
	w.converge()
	w.alive[4] = false
	before := w.steps
	w.converge()
	if w.steps != before {
		t.Fatal("a node is down for a moment, and replicas moved")
	}
}

// TestPlanMoveDoesNotGrow: the extra voter of a move does not stay, also if more replicas are configured than there are
// nodes for. The leaving voter used to be kept, and its drain never ended.
func TestPlanMoveDoesNotGrow(t *testing.T) {
	for voters, configured := range map[int]uint32{1: 3, 3: 5} {
		w := newPlanWorld(t, 1, configured)
		for range voters {
			w.join("")
		}
		w.converge()
		w.join("")
		w.node(1).Draining = true
		for range 100 {
			w.plan()
			w.execute(false)
		}
		w.converge()
		for _, g := range w.facts.Groups {
			if len(g.Voters) != voters || slices.Contains(g.Voters, 1) {
				t.Fatalf("%d voters before the drain, and now %v", voters, g)
			}
		}
	}
}

// TestPlanKeepsLeavingVoter: if two moves are canceled and only one node is left to go to, a leaving voter stays.
func TestPlanKeepsLeavingVoter(t *testing.T) {
	w := newPlanWorld(t, 1, 3)
	for range 6 {
		w.join("")
	}
	for _, id := range []uint64{1, 2, 4, 5} {
		w.node(id).Draining = true
	}
	w.facts.Groups = []*wire.PutReplicas{{Voters: []uint64{1, 2, 3}, Leaving: []uint64{1, 2}, Learners: []uint64{4, 5}}}
	w.calm = false
	if w.converge(); len(w.facts.Groups[0].Voters) != 3 {
		t.Errorf("the group has become %v", w.facts.Groups[0])
	}
}

// TestPlanKeepsLivingVoter: if one of two leaving voters has to stay, it is not the lost one.
func TestPlanKeepsLivingVoter(t *testing.T) {
	w := newPlanWorld(t, 1, 3)
	for range 6 {
		w.join("")
	}
	for _, id := range []uint64{2, 4, 5} {
		w.node(id).Draining = true
	}
	w.node(1).Lost = true
	w.facts.Groups = []*wire.PutReplicas{{Voters: []uint64{1, 2, 3}, Leaving: []uint64{1, 2}, Learners: []uint64{4, 5}}}
	w.calm = false
	if w.converge(); !slices.Equal(slices.Sorted(slices.Values(w.facts.Groups[0].Voters)), []uint64{2, 3, 6}) {
		t.Errorf("the group has become %v", w.facts.Groups[0])
	}
}

// TestPlanReplacement: a node loses its data and joins again as a new member, and only later is its old identity
// declared lost. The planner used to fill the new member from the living nodes first, and then moved as many replicas
// back to them.
func TestPlanReplacement(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		w := newPlanWorld(t, 1, 3)
		for range nodes {
			w.join("")
		}
		w.converge()
		before := slices.Clone(w.facts.Groups)
		const emptied = 2
		w.alive[emptied] = false
		w.join("")
		for _, lost := range []bool{false, true} {
			w.node(emptied).Lost = lost
			w.converge()
			moved := 0
			for i, g := range before {
				for _, v := range g.Voters {
					if v != emptied && !slices.Contains(w.facts.Groups[i].Voters, v) {
						moved++
					}
				}
			}
			if moved > 0 {
				t.Fatalf("%d nodes, declared lost: %v: %d replicas left living nodes", nodes, lost, moved)
			}
		}
		w.balance("after the replacement", 3)
	}
}

// TestPlanLostFirst: moves that take long, or never end, do not delay the replacement of lost replicas.
func TestPlanLostFirst(t *testing.T) {
	w := newPlanWorld(t, 1, 3)
	for range 4 {
		w.join("")
	}
	w.converge()
	w.join("")
	w.plan() // all moves that may run at once, for balance
	const lost = 3
	w.calm, w.alive[lost], w.node(lost).Lost = false, false, true
	for range 2 {
		w.plan()
		replacing := 0
		for _, g := range w.facts.Groups {
			if slices.Contains(g.Leaving, lost) {
				replacing++
			}
		}
		if replacing != w.moves {
			t.Fatalf("%d lost replicas are being replaced, want %d", replacing, w.moves)
		}
	}
}

// TestPlanFull: moves to a node without space are cancelled, and replicas that must move go elsewhere. If there is no
// other node, the move stays, so that it completes when space is freed.
func TestPlanFull(t *testing.T) {
	w := newPlanWorld(t, 1, 3)
	w.calm = false
	for range 5 {
		w.join("")
	}
	w.converge()
	small := w.join("")
	holds := func(g *wire.PutReplicas) bool { return slices.Contains(g.Voters, small) }
	for _, step := range []func(){
		func() {}, // balance
		func() { w.node(1).Draining = true },
		func() { w.alive[2], w.node(2).Lost = false, true },
	} {
		step()
		clear(w.full)
		w.plan()
		w.full[small] = true
		w.converge()
		if slices.ContainsFunc(w.facts.Groups, holds) {
			t.Fatal("the full node has a replica")
		}
	}
	if load, _ := w.counts(); load[1] != eggs.Groups {
		t.Fatalf("the three remaining nodes have up to %d replicas", load[1])
	}

	w.alive[3], w.node(3).Lost = false, true
	if w.plan() == 0 {
		t.Fatal("no replacement is tried on the only node that is left")
	}
	if n := w.plan(); n != 0 {
		t.Fatalf("%d records were changed again", n)
	}
	clear(w.full)
	w.converge()
	w.balance("space was freed", 3)
}

// TestPlanSpread: the replicas of a group are in as many failure domains as possible. That is more important than
// balance.
func TestPlanSpread(t *testing.T) {
	w := newPlanWorld(t, 1, 3)
	for _, d := range []string{"a", "a", "a", "b", "b", "b"} {
		w.join(d)
	}
	w.converge()
	w.balance("two domains", 3)
	w.join("c")
	w.converge()
	for _, g := range w.facts.Groups {
		if !slices.Contains(g.Voters, 7) {
			t.Fatalf("group %d: %v, want one in the third domain", g.Group, g.Voters)
		}
		if (g.Voters[0]-1)/3 == (g.Voters[1]-1)/3 {
			t.Fatalf("group %d: %v, two in one domain", g.Group, g.Voters)
		}
	}
}

// TestPlanRandom: random things happen while replicas move. No group shrinks, no lost node gets a replica, and in the
// end the cluster is balanced.
func TestPlanRandom(t *testing.T) {
	needs.Time(t)
	for seed := range seed.Runs(t, 12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newPlanWorld(t, seed, []uint32{3, 5}[seed%2])
			w.calm = false
			domains := w.rand.IntN(2) == 0
			join := func() {
				d := ""
				if domains {
					d = fmt.Sprint(len(w.facts.Nodes) % 3)
				}
				w.join(d)
			}
			for range 1 + w.rand.IntN(6) {
				join()
			}
			for range 60 {
				w.plan()
				w.execute(false)
				id := 1 + w.rand.Uint64N(uint64(len(w.facts.Nodes)))
				switch w.rand.IntN(8) {
				case 0:
					if len(w.facts.Nodes) < 9 {
						join()
					}
				case 1:
					w.node(id).Draining = !w.node(id).Draining
				case 2:
					w.alive[id] = !w.alive[id]
				case 3:
					if w.rand.IntN(6) == 0 {
						w.alive[id], w.node(id).Lost = false, true
					}
				}
			}
			for len(w.facts.Nodes) < 12 {
				join()
			}
			for _, n := range w.facts.Nodes {
				w.alive[n.Id] = !n.Lost
			}
			w.converge()
			if domains {
				return // spreading takes precedence over balance
			}
			w.balance("in the end", int(w.facts.Replicas))
		})
	}
}

// TestPlanUnrecorded: groups that are not in the facts yet are recorded with their present voters, and in a cluster
// of one node nothing else changes. They are not recorded before their node is. The CDC refused that, and each new
// cluster began with a warning.
func TestPlanUnrecorded(t *testing.T) {
	w := newPlanWorld(t, 1, 3)
	if n := w.plan(); n != 0 {
		t.Fatalf("%d groups recorded with a node that the facts do not name", n)
	}
	w.join("")
	if n := w.plan(); n != eggs.Groups {
		t.Fatalf("%d groups recorded", n)
	}
	for _, g := range w.facts.Groups {
		if !slices.Equal(g.Voters, []uint64{1}) || g.Leader != 1 || len(g.Learners)+len(g.Leaving) > 0 {
			t.Fatalf("group %d: %v", g.Group, g)
		}
	}
}
