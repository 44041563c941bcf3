package client

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// diagnosis finds the problems of a cluster in what its nodes say.
type diagnosis struct {
	*ClusterStatus
	callErrors map[uint64]error // why a node did not answer
	rootSpans  eggs.SpanPolicy  // of the root; nil: the default for the cluster's disks

	diskShortage string // why too few disks have room for files, in words; "" when there are enough

	facts   *wire.Facts // the newest that a node has
	answers map[uint64]*wire.NodeStatus
	servers map[uint64]uint64             // by disk: the node that serves it
	gossip  map[uint64]*wire.MemberStatus // silent nodes, as the others see them
	lacking map[uint32][]uint64           // by group: the voters that answer and have no replica
}

// run fills in Problems, Health and the actual leaders. It is the only place that decides what is a problem. Each
// problem is reported once, by its cause, with what to do about it.
func (e *diagnosis) run() {
	e.index()
	e.Routes = e.actualRoutes()
	e.Problems = nil
	needed := e.stuckGroups()
	e.missingReplicas()
	e.silentNodes(needed)
	e.blockedUDP()
	e.leavingNodes()
	e.missingDisks()
	if len(needed) == 0 { // else nothing can be written for another reason
		e.diskSpace()
		e.narrowSpans()
	}
	e.nodeProblems()
	e.fileSafety()
	slices.SortStableFunc(e.Problems, func(a, b *wire.Problem) int {
		switch {
		case a.Unavailable == b.Unavailable:
			return 0
		case a.Unavailable:
			return -1
		}
		return 1
	})
	e.Health = Healthy
	for _, p := range e.Problems {
		if p.Unavailable {
			e.Health = Unavailable
			return
		}
		e.Health = Degraded
	}
}

// index sorts what the nodes said, for the other methods.
func (e *diagnosis) index() {
	e.facts = &wire.Facts{}
	e.answers = make(map[uint64]*wire.NodeStatus, len(e.Nodes))
	e.gossip = make(map[uint64]*wire.MemberStatus)
	e.servers = make(map[uint64]uint64)
	for _, n := range e.Nodes {
		for _, d := range n.Disks {
			if d.Error == "" && e.servers[d.Id] == 0 {
				e.servers[d.Id] = n.Id
			}
		}
		e.answers[n.Id] = n
		if n.Facts.GetVersion() > e.facts.Version {
			e.facts = n.Facts
		}
	}
	for _, n := range e.Nodes {
		for _, m := range n.Members {
			if was := e.gossip[m.Id]; e.answers[m.Id] == nil && (was == nil || was.State == "alive") {
				e.gossip[m.Id] = m // it counts as alive if no node thinks otherwise
			}
		}
	}
	e.lacking = e.votersWithoutReplica()
}

// replicas says who votes in which group. It goes by the facts, or by the replicas themselves where a node that has
// just started has no facts.
func (e *diagnosis) replicas() []*wire.PutReplicas {
	if len(e.facts.Groups) > 0 {
		return e.facts.Groups
	}
	var all []*wire.PutReplicas
	seen := make(map[uint32]bool)
	for _, n := range e.Nodes {
		for _, g := range n.Groups {
			if !seen[g.Group] {
				seen[g.Group] = true
				all = append(all, &wire.PutReplicas{Group: g.Group, Voters: g.Voters})
			}
		}
	}
	return all
}

// up reports whether a node takes part: it answers, or the nodes that do answer hear it. One whose machine refuses
// connections is down, though the others may not have noticed yet.
func (e *diagnosis) up(node uint64) bool {
	return e.answers[node] != nil || e.gossip[node].GetState() == "alive" &&
		!errors.Is(e.callErrors[node], syscall.ECONNREFUSED)
}

func (e *diagnosis) problem(unavailable bool, doing, what string, a ...any) {
	e.Problems = append(e.Problems, &wire.Problem{
		What: fmt.Sprintf(what, a...), Doing: doing, Unavailable: unavailable,
	})
}

// actualRoutes returns the routes with the leaders that there are. A node that is down leads nothing.
func (e *diagnosis) actualRoutes() *wire.Routes {
	r := &wire.Routes{
		Version: e.Routes.GetVersion(), Cluster: e.Routes.GetCluster(), Nodes: e.Routes.GetNodes(),
		Disks: e.Routes.GetDisks(), Terms: e.Routes.GetTerms(), Leaders: make([]uint64, eggs.Groups),
	}
	terms := make([]uint64, eggs.Groups)
	for _, n := range e.Nodes {
		for _, g := range n.Groups {
			leader := g.Leader
			if g.State == "leader" {
				leader = n.Id
			}
			if int(g.Group) >= eggs.Groups || leader == 0 || g.Term < terms[g.Group] {
				continue
			}
			// A node that answers knows best whether it leads.
			if leader == n.Id || e.answers[leader] == nil && e.up(leader) {
				r.Leaders[g.Group], terms[g.Group] = leader, g.Term
			}
		}
	}
	return r
}

// leaderless counts the groups that no node leads.
func (s *ClusterStatus) leaderless() int {
	n := eggs.Groups
	for _, l := range s.Routes.GetLeaders() {
		if l != 0 {
			n--
		}
	}
	return n
}

// stuckGroups reports groups that can't work, and returns the nodes that they need.
func (e *diagnosis) stuckGroups() (needed map[uint64]bool) {
	needed = make(map[uint64]bool)
	e.stuck = 0
	lost := 0 // groups that no start of a node helps; missingReplicas reports them
	for _, g := range e.replicas() {
		up := 0
		for _, v := range g.Voters {
			if e.up(v) && !slices.Contains(e.lacking[g.Group], v) {
				up++
			}
		}
		if up > len(g.Voters)/2 || len(g.Voters) == 0 {
			continue
		}
		e.stuck++
		e.Routes.Leaders[g.Group%eggs.Groups] = 0 // it may not know yet that it leads no more
		if e.lostMajority(g) {
			lost++
			continue
		}
		for _, v := range g.Voters {
			if !e.up(v) {
				needed[v] = true
			}
		}
	}
	if e.stuck > lost {
		e.problem(true, "they serve again when enough of their nodes do: start "+e.nodeNames(needed)+
			"; what no majority has can't be replaced, so declare none of them lost",
			"%d of %d groups have no majority of their replicas up, and can't be read or written",
			e.stuck-lost, eggs.Groups)
	} else if n := e.leaderless() - lost; n > 0 {
		e.problem(true, "their replicas elect one within seconds", "%d of %d groups have no leader", n, eggs.Groups)
	}
	return needed
}

// nodeNames lists nodes in words.
func (e *diagnosis) nodeNames(ids map[uint64]bool) string {
	var all []string
	for id := range ids {
		name := "node " + shortID(id)
		if at := e.address(id); at != "" { // one that has just started may not know it yet
			name += " at " + at
		}
		all = append(all, name)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

func shortID(id uint64) string { return eggs.NodeID(id).String()[:8] }

func (e *diagnosis) node(id uint64) *wire.NodeFact {
	for _, n := range e.facts.Nodes {
		if n.Id == id {
			return n
		}
	}
	return nil
}

// silentNodes reports members that do not answer, with everything that follows from it.
func (e *diagnosis) silentNodes(needed map[uint64]bool) {
	for _, id := range e.Silent {
		f := e.node(uint64(id))
		if f.GetRemoved() || f.GetLost() {
			continue
		}
		what := fmt.Sprintf("node %s at %s does not answer", shortID(uint64(id)), e.address(uint64(id)))
		if why := causeOf(e.callErrors[uint64(id)]); why != "" {
			what += ": " + why
		}
		m := e.gossip[uint64(id)]
		switch {
		case e.up(uint64(id)):
			e.problem(false, "the other nodes hear it: look at the network between here and there", "%s", what)
			continue
		case m.GetState() != "alive" && m.GetSince() != 0:
			what += "; it is down since " + eggs.Time(m.Since).Std().Local().Format(time.DateTime)
		}
		e.problem(false, e.remedy(uint64(id), needed), "%s", what)
	}
}

func (e *diagnosis) address(id uint64) string {
	for _, n := range e.Routes.GetNodes() {
		if n.Id == id {
			return n.Address
		}
	}
	return e.node(id).GetAddress()
}

// remedy says what to do about a node that is down, and what happens meanwhile.
func (e *diagnosis) remedy(id uint64, needed map[uint64]bool) string {
	if needed[id] {
		return "start it: groups wait for it"
	}
	at := e.address(id)
	for _, n := range e.Nodes { // of two nodes with the same address, the one that answers is the newer one
		if n.Address == at {
			return fmt.Sprintf("node %s answers at its address now: if its data is gone, 'eggs node remove --lost %s'",
				shortID(n.Id), shortID(id))
		}
	}
	text := "start it again, or 'eggs node remove --lost " + shortID(id) + "' if it is gone for good; the others " +
		"lead its groups meanwhile"
	var silent int64
	disks := 0
	for _, d := range e.facts.Disks {
		if d.Node == id && !d.Retired && e.server(d.Id) == 0 {
			disks++
			silent = max(silent, d.SilentSince)
		}
	}
	if disks > 0 {
		text += fmt.Sprintf(", and what is on its %s is rebuilt when it is read%s", count(disks, "disk"),
			e.retires(silent))
	}
	return text
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// retires says when disks are retired that nobody has served since then. It is "" when they are not, or when nobody
// knows yet. The coordinator keeps them as long as the others are too few for a span.
func (e *diagnosis) retires(since int64) string {
	after := time.Duration(e.facts.RetireAfterNs)
	switch {
	case since == 0 || after < 0 || !e.enoughWithout():
		return ""
	case after == 0:
		after = time.Hour
	}
	return ", and retired for ever after " + eggs.Time(since).Std().Add(after).Local().Format(time.DateTime)
}

// leavingNodes reports nodes whose replicas have nowhere to go, or are on their way.
func (e *diagnosis) leavingNodes() {
	const meta = 1 // role
	fit, voters := 0, 0
	held := make(map[uint64]int)
	for _, n := range e.facts.Nodes {
		if n.Roles&meta != 0 && !n.Draining && !n.Lost && !n.Removed {
			fit++
		}
	}
	for _, g := range e.facts.Groups {
		voters = max(voters, len(g.Voters)-len(g.Leaving))
		for _, m := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(g.Voters, g.Learners, g.Leaving)))) {
			held[m]++
		}
	}
	for _, n := range e.facts.Nodes {
		left := held[n.Id]
		switch {
		case n.Removed || left == 0:
		case n.Lost && fit < voters:
			e.problem(false, "join another node", "node %s is lost, and its %s can't be replaced: a group has %d "+
				"voters, and only %d other nodes hold replicas", shortID(n.Id), count(left, "replica"), voters, fit)
		case n.Lost:
			e.problem(false, "other nodes take them over, a few groups at a time",
				"node %s is lost: %d of its replicas are not replaced yet", shortID(n.Id), left)
		case n.Draining && fit < voters:
			e.problem(false,
				"join another node, or take the drain back with 'eggs node drain --undo "+shortID(n.Id)+"'",
				"node %s can't drain: a group has %d voters, and only %d other nodes hold replicas",
				shortID(n.Id), voters, fit)
		}
	}
}

// derivedProblems are the sentences of nodes that this package finds itself. Nodes say them for /api/node and for older
// commands.
var derivedProblems = regexp.MustCompile(`^node \S+ \(\S*\) is down since|^\d+ groups .*(no majority|fewer replicas)|` +
	`^node \S+ (is lost|can't drain)|^disk .* of node \S+ (does not serve|was retired)|` +
	`^node \S+ is not ready: group \S+ (has this node as a voter, but|is not open yet)|` +
	`^the shards that node \S+ leads have \w+ files`)

// nodeProblems adds what only a node itself can tell, such as that it is not ready.
func (e *diagnosis) nodeProblems() {
	seen := make(map[string]bool)
	for _, n := range e.Nodes {
		for _, p := range n.Problems {
			if waits := e.leaderless() > 0 && strings.Contains(p.What, "is not ready"); waits {
				continue // it waits for groups without a leader, which are reported
			}
			if !seen[p.What] && !derivedProblems.MatchString(p.What) {
				seen[p.What] = true
				e.Problems = append(e.Problems, p)
			}
		}
	}
}

// causeOf says in a few words why a node does not answer.
func causeOf(err error) string {
	var errno syscall.Errno
	switch {
	case err == nil:
		return ""
	case errors.As(err, &errno):
		return errno.Error()
	}
	switch k := eggs.KindOf(err); k {
	case eggs.Timeout, eggs.Canceled, eggs.Indeterminate:
		return "it took too long"
	case eggs.WrongCluster, eggs.Permission, eggs.Version:
		return k.String()
	}
	for next := err; next != nil; next = errors.Unwrap(next) {
		err = next
	}
	return err.Error()
}

// operation is the beginning of an error that names a function, which says nothing to an operator.
var operation = regexp.MustCompile(`^[a-z]+\.[A-Z]\w*( |$)`)

// PlainCause leaves the functions out of an error's text.
func PlainCause(text string) string {
	parts := strings.Split(text, ": ")
	kept := slices.DeleteFunc(slices.Clone(parts), operation.MatchString)
	if len(kept) == 0 {
		return text
	}
	return strings.Join(slices.Compact(kept), ": ")
}
