package placer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// Bounds of the placer.
const (
	placeEvery    = time.Second     // between rounds, when nothing changes
	placeAtOnce   = 32              // groups that change at the same time: each costs a few commits
	placeMoves    = 8               // see placement.Input.MaxMoves; each move costs a snapshot
	placeStep     = 5 * time.Minute // until a move is planned again; its snapshot or catch-up continues meanwhile
	placeAsk      = 4 * time.Second // for one request; it is repeated until placeStep is over
	placePause    = 100 * time.Millisecond
	placeCoalesce = 50 * time.Millisecond
	placeAudit    = 15 * time.Second // between comparisons of the facts with the groups
)

// Config is what the placer needs of its node.
type Config struct {
	Facts   Facts
	Groups  Groups
	Alive   func() map[uint64]bool // by node
	Members func() *gossip.View
	Record  func(context.Context, *wire.CdcRequest) error // changes a fact
	Call    CallFunc
	Logger  *slog.Logger
	Event   func(level, text string)
}

// Facts is the node's replica of the coordinator. A *cdc.Machine implements it.
type Facts interface {
	Facts() *wire.Facts
	FactsChanged() <-chan struct{}
}

// Groups is what the node knows of the Raft groups.
type Groups interface {
	// Leaders returns the leaders by group, with 0 for an unknown one.
	Leaders() []eggs.NodeID
	// Voters returns the voters of a group according to the node's replica, or nil if it has none.
	Voters(group uint32) []uint64
}

// CallFunc sends one request to a node, which may be the caller's own.
type CallFunc func(ctx context.Context, to eggs.NodeID, m wire.Method, req, reply wire.Message) error

// placer carries out the placement of replicas. It runs where the CDC leads. Package placement decides which nodes hold
// which replicas and which should lead. The placer records each decision, with the version of the record that it
// replaces, and then executes it:
//
//	host the replica; add it as a learner; promote it when it has caught up; record it as
//	a voter; remove leaving members from the group; record that; drop their replicas
//
// The next placer can repeat each step, and finds all that it needs in the record. A crash may leave a group with other
// members than recorded, or a replica that no record names. audit finds both, and voters without a replica.
type placer struct {
	Config
	ctx context.Context

	wake chan struct{} // holds a token when there may be something to do

	mu         sync.Mutex
	busy       map[uint32]bool          // groups whose record is being executed
	hosting    map[uint64]bool          // nodes that are being asked to host replicas
	hosts      map[hostedReplica]uint64 // version of the facts at which a node agreed to host a replica
	moved      int                      // replicas placed since the last event
	since      time.Time
	audited    time.Time
	mismatched map[uint32]string // what the last audit found, by group

	convergedFacts *wire.Facts     // of which a round left nothing to do
	convergedAlive map[uint64]bool // and who was alive then
	convergedFull  map[uint64]bool // and who was full
}

type hostedReplica struct {
	node  uint64
	group uint32
}

// Run places replicas until ctx ends. The caller ends it when the node no longer leads the coordinator.
func Run(ctx context.Context, cfg Config) {
	p := newPlacer(ctx, cfg)
	for ctx.Err() == nil {
		changed := p.Facts.FactsChanged()
		if err := p.round(); err != nil && ctx.Err() == nil {
			p.Logger.Warn("placing replicas", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(placeEvery):
		case <-p.wake:
		case <-changed:
			if len(p.Facts.Facts().Nodes) > 1 { // several nodes often join at the same time
				select {
				case <-ctx.Done():
				case <-time.After(placeCoalesce):
				}
			}
		}
	}
}

func newPlacer(ctx context.Context, cfg Config) *placer {
	return &placer{
		Config: cfg, ctx: ctx, wake: make(chan struct{}, 1), busy: map[uint32]bool{}, hosting: map[uint64]bool{},
		hosts: map[hostedReplica]uint64{}, mismatched: map[uint32]string{}, audited: time.Now(),
	}
}

// round decides, records, and starts the execution of what is recorded. It waits for no node but the CDC's voters.
func (p *placer) round() error {
	facts := p.Facts.Facts()
	if facts.Cluster == 0 {
		return nil // the first node has not recorded the cluster yet
	}
	alive, full := p.Alive(), fullNodes(p.Members().Nodes)
	if facts == p.convergedFacts && maps.Equal(alive, p.convergedAlive) && maps.Equal(full, p.convergedFull) {
		return p.auditNow(facts, alive) // the planner would find nothing again
	}
	planned, busy := facts, p.busyGroups()
	plan := placement.PlanReplicas(placement.Input{
		Facts: facts, Alive: alive, Full: full, Busy: busy, MaxMoves: placeMoves, Voters: p.Groups.Voters,
	})
	if err := forEach(plan, func(r *wire.PutReplicas) error { return p.record(r) }); err != nil {
		return err
	}
	facts = p.Facts.Facts()
	p.start(facts, alive)
	if err := p.markPlaced(placedNodes(planned, facts, alive)); err != nil {
		return err
	}
	if err := p.removeLost(facts); err != nil {
		return err
	}
	if len(plan)+len(busy) == 0 && converged(planned) && planned == p.Facts.Facts() {
		p.convergedFacts, p.convergedAlive, p.convergedFull = planned, alive, full
	}
	return p.auditNow(facts, alive)
}

// converged reports whether all groups are recorded, none of them is changing, and no node waits to be removed.
func converged(f *wire.Facts) bool {
	return len(f.Groups) == eggs.Groups && !slices.ContainsFunc(f.Groups, func(g *wire.PutReplicas) bool {
		return len(g.Learners)+len(g.Leaving) > 0
	}) && !slices.ContainsFunc(f.Nodes, func(x *wire.NodeFact) bool { return x.Lost && !x.Removed })
}

// auditNow runs an audit if the last one is placeAudit ago.
func (p *placer) auditNow(facts *wire.Facts, alive map[uint64]bool) error {
	if time.Since(p.audited) <= placeAudit {
		return nil
	}
	p.audited = time.Now()
	return p.audit(facts, alive)
}

func (p *placer) busyGroups() map[uint32]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	busy := make(map[uint32]bool, len(p.busy))
	for g := range p.busy {
		busy[g] = true
	}
	return busy
}

// record replaces a group's record, if it is still the one from which the decision was made. If another decision came
// first, that is no error: the next round sees it.
func (p *placer) record(r *wire.PutReplicas) error {
	err := p.Record(p.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutReplicas{PutReplicas: r}})
	if eggs.KindOf(err) == eggs.Conflict {
		p.Logger.Debug("a placement was overtaken", "group", r.Group, "err", err)
		return nil
	}
	return err
}

// start executes the records of groups that change, placeAtOnce at a time, as soon as their new nodes host them.
func (p *placer) start(facts *wire.Facts, alive map[uint64]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ask, rest := map[uint64][]uint32{}, true
	for _, g := range facts.Groups {
		if len(g.Learners)+len(g.Leaving) == 0 {
			continue
		}
		if rest = false; p.since.IsZero() {
			p.since = time.Now()
		}
		if p.busy[g.Group] {
			continue
		}
		unhosted := p.unhosted(g)
		for _, l := range unhosted {
			if alive[l] && !p.hosting[l] {
				ask[l] = append(ask[l], g.Group)
			}
		}
		if len(unhosted) > 0 || len(p.busy) >= placeAtOnce {
			continue
		}
		p.busy[g.Group] = true
		go p.move(g)
	}
	if rest && p.moved > 0 {
		p.Event("info", fmt.Sprintf("placed %d replicas in %s", p.moved,
			time.Since(p.since).Round(time.Millisecond)))
		p.moved, p.since = 0, time.Time{}
	}
	for node, groups := range ask {
		p.hosting[node] = true
		go p.host(node, groups, facts.Version)
	}
}

// unhosted returns the learners of a record that must be asked to host their replica. An answer from before the record
// does not count: the node may have dropped the replica since. The caller holds mu.
func (p *placer) unhosted(g *wire.PutReplicas) []uint64 {
	return slices.DeleteFunc(slices.Clone(g.Learners), func(l uint64) bool {
		return p.hosts[hostedReplica{l, g.Group}] >= g.Version
	})
}

// host asks one node to host replicas.
func (p *placer) host(node uint64, groups []uint32, version uint64) {
	err := p.askHost(node, &wire.HostGroup{Groups: groups, Version: version})
	if err != nil && p.ctx.Err() == nil {
		p.Logger.Warn("a node does not host replicas", "node", eggs.NodeID(node), "err", err)
		time.Sleep(placePause)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.hosting, node)
	if err == nil {
		for _, g := range groups {
			p.hosts[hostedReplica{node, g}] = version
		}
		p.notify()
	}
}

// askHost asks a node to start or drop replicas.
func (p *placer) askHost(node uint64, req *wire.HostGroup) error {
	reply := &wire.HostGroupReply{}
	if err := p.Call(p.ctx, eggs.NodeID(node), wire.MethodHostGroup, req, reply); err != nil {
		return err
	}
	return reply.Error.AsError()
}

func (p *placer) notify() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// move executes one record. What it does not finish is still in the record.
func (p *placer) move(g *wire.PutReplicas) {
	ctx, cancel := context.WithTimeout(p.ctx, placeStep)
	defer cancel()
	err := p.execute(ctx, g)
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.busy, g.Group)
	for _, l := range g.Learners {
		delete(p.hosts, hostedReplica{l, g.Group})
	}
	if p.since.IsZero() {
		p.since = time.Now()
	}
	if err != nil && p.ctx.Err() == nil {
		p.Logger.Info("a group's replicas do not move", "group", eggs.GroupID(g.Group), "err", err)
		return // the next round starts it again
	}
	p.notify()
}

// execute makes the learners voters and removes the leaving members, and records both.
func (p *placer) execute(ctx context.Context, g *wire.PutReplicas) error {
	id := eggs.GroupID(g.Group)
	for _, change := range []wire.ChangeMembers_Change{wire.ChangeMembers_ADD_LEARNER, wire.ChangeMembers_PROMOTE} {
		for _, l := range g.Learners {
			if err := p.askLeader(ctx, g.Group, l, change, l); err != nil {
				return fmt.Errorf("group %s, %s of %s: %w", id, change, eggs.NodeID(l), err)
			}
		}
	}
	if len(g.Learners) > 0 {
		next := &wire.PutReplicas{
			Group: g.Group, Voters: slices.Concat(g.Voters, g.Learners), Leaving: g.Leaving, Leader: g.Leader,
			Version: g.Version,
		}
		if err := p.record(next); err != nil {
			return err
		}
		p.mu.Lock()
		p.moved += len(g.Learners)
		p.mu.Unlock()
		if g = p.recorded(next); g == nil {
			return nil // another decision replaced the record
		}
	}
	if len(g.Leaving) == 0 {
		return nil
	}
	next := &wire.PutReplicas{Group: g.Group, Leader: g.Leader, Version: g.Version}
	for _, v := range g.Voters {
		if !slices.Contains(g.Leaving, v) {
			next.Voters = append(next.Voters, v)
		}
	}
	if up := countAlive(p.Alive(), next.Voters); up <= len(next.Voters)/2 {
		return fmt.Errorf("group %s: %d of %d voters that would be left are up, so none is removed",
			id, up, len(next.Voters))
	}
	for _, l := range g.Leaving {
		if err := p.askLeader(ctx, g.Group, l, wire.ChangeMembers_REMOVE, 0); err != nil {
			return fmt.Errorf("group %s, removal of %s: %w", id, eggs.NodeID(l), err)
		}
	}
	if err := p.record(next); err != nil {
		return err
	}
	if now := p.recorded(next); now != nil {
		p.drop(g.Leaving, now)
	}
	return nil
}

func countAlive(alive map[uint64]bool, nodes []uint64) (up int) {
	for _, n := range nodes {
		if alive[n] {
			up++
		}
	}
	return up
}

// recorded returns the group's record, with its version, if it has the members that were wanted.
func (p *placer) recorded(want *wire.PutReplicas) *wire.PutReplicas {
	now := clusterfacts.Group(p.Facts.Facts(), want.Group)
	if now == nil || !slices.Equal(now.Voters, want.Voters) || !slices.Equal(now.Learners, want.Learners) ||
		!slices.Equal(now.Leaving, want.Leaving) {
		return nil
	}
	return now
}

// drop has nodes delete a replica that was removed from its group. If a node does not answer, a later audit asks it
// again.
func (p *placer) drop(nodes []uint64, g *wire.PutReplicas) {
	alive := p.Alive()
	for _, id := range nodes {
		if !alive[id] {
			continue
		}
		err := p.askHost(id, &wire.HostGroup{Groups: []uint32{g.Group}, Drop: true, Version: g.Version})
		if err != nil && p.ctx.Err() == nil {
			p.Logger.Info("a replica is not dropped yet", "node", eggs.NodeID(id), "group", eggs.GroupID(g.Group),
				"err", err)
		}
	}
}

// askLeader asks a group's leader for a change, and again while the leader changes or the member catches up. It gives
// up when the node needs is down.
func (p *placer) askLeader(ctx context.Context, group uint32, member uint64, change wire.ChangeMembers_Change,
	needs uint64,
) error {
	req := &wire.ChangeMembers{Group: group, Node: member, Change: change}
	for {
		if needs != 0 && !p.Alive()[needs] {
			return &eggs.Error{
				Op: "node.Place", Name: eggs.NodeID(needs).String(), Kind: eggs.Unavailable,
				Err: errors.New("it is down"),
			}
		}
		var leader eggs.NodeID
		if leaders := p.Groups.Leaders(); int(group) < len(leaders) {
			leader = leaders[group]
		}
		err := error(&eggs.Error{Op: "node.Place", Kind: eggs.Unavailable, Err: errors.New("nobody leads")})
		if leader != 0 {
			asking, cancel := context.WithTimeout(ctx, placeAsk)
			reply := &wire.ChangeMembersReply{}
			if err = p.Call(asking, leader, wire.MethodChangeMembers, req, reply); err == nil {
				err = reply.Error.AsError()
			}
			cancel()
		}
		switch eggs.KindOf(err) {
		case eggs.NotLeader, eggs.Unavailable, eggs.Indeterminate, eggs.Timeout:
		default:
			return err // nil included
		}
		if !backoff.Sleep(ctx, placePause) {
			return err
		}
	}
}

// placedNodes returns the nodes that have just received all their replicas. planned are the facts that the planner
// saw, and now those with its decisions. A node that enrolled in between has no learners yet, and is not placed.
func placedNodes(planned, now *wire.Facts, alive map[uint64]bool) (placed []uint64) {
	learns := map[uint64]bool{}
	for _, g := range now.Groups {
		for _, l := range g.Learners {
			learns[l] = true
		}
	}
	for _, x := range planned.Nodes {
		if !x.Placed && !x.Removed && !x.Lost && alive[x.Id] && !learns[x.Id] {
			placed = append(placed, x.Id)
		}
	}
	return placed
}

// markPlaced records that nodes have all their replicas. They are ready then.
func (p *placer) markPlaced(nodes []uint64) error {
	for _, id := range nodes {
		if err := p.Record(p.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{
			Node: &wire.NodeFact{Id: id, Placed: true}, Mask: 2,
		}}}); err != nil {
			return err
		}
	}
	return nil
}

// removeLost ends the membership of nodes that were declared lost, when no group's record names them any more.
func (p *placer) removeLost(facts *wire.Facts) error {
	for _, x := range facts.Nodes {
		if !x.Lost || x.Removed || clusterfacts.CountReplicas(facts, x.Id) > 0 {
			continue
		}
		err := p.Record(p.ctx, &wire.CdcRequest{
			Op: &wire.CdcRequest_RemoveNode{RemoveNode: &wire.RemoveNode{Id: x.Id}},
		})
		if eggs.KindOf(err) == eggs.Conflict {
			continue
		}
		if err != nil {
			return err
		}
		p.Event("info", fmt.Sprintf("node %s, declared lost, holds nothing any more and is removed",
			eggs.NodeID(x.Id)))
	}
	return nil
}

// forEach calls f for all of list, placeAtOnce at a time, and returns the first error.
func forEach[T any](list []T, f func(T) error) error {
	var group errgroup.Group
	group.SetLimit(placeAtOnce)
	for _, x := range list {
		group.Go(func() error { return f(x) })
	}
	return group.Wait()
}

// fullNodes returns the members that report by gossip that they have no space for another replica.
func fullNodes(members []gossip.NodeView) map[uint64]bool {
	full := map[uint64]bool{}
	for _, nv := range members {
		if nv.Short || nv.Full {
			full[uint64(nv.ID)] = true
		}
	}
	return full
}
