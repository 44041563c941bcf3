package whole

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/wire"
)

// Replicas that a bug has stopped. With one, all work goes on, and its node asks for a restart. With a majority, the
// collector and repair run beside the stopped group, and the nodes can be restarted one by one.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "stop-replica", by: operator, cost: 2, do: (*model).stopReplica},
		{name: "stop-group", by: operator, cost: 3, do: (*model).stopGroup},
	}})
}

// someGroup returns the coordinator or the shard of a file, and the nodes of its voters.
func (m *model) someGroup() (g eggs.GroupID, voters []*Server) {
	g = eggs.CDCGroup
	if files := m.all(isCurrent); len(files) > 0 && m.rng.IntN(3) > 0 {
		g = pick(m, files).id.Shard().Group()
	}
	ids := clusterfacts.Group(m.facts(), uint32(g)).Voters
	for _, i := range m.rng.Perm(len(m.Servers)) {
		if s := m.Servers[i]; slices.Contains(ids, m.nodeOf(s)) {
			voters = append(voters, s)
		}
	}
	m.note("group %s, on %v", g, voters)
	return g, voters
}

func (m *model) awaitProblem(code string) {
	m.await("the status has "+code, func() error {
		st, err := m.client.ClusterStatus(m.ctx)
		if err == nil && !slices.ContainsFunc(st.Problems, func(p *wire.Problem) bool { return p.Code == code }) {
			return fmt.Errorf("problems: %v", st.Problems)
		}
		return err
	})
}

func (m *model) stopReplica() {
	g, voters := m.someGroup()
	s := voters[0]
	s.running().StopReplica(g, &bug.Error{Func: "planted"})
	m.awaitProblem("replica-stopped")
	m.meanwhile()
	if !s.exited { // the next exit may have to wait for an hour
		m.await("the node exits", func() error {
			select {
			case <-s.running().Failed():
				return nil
			default:
				return errors.New("it goes on")
			}
		})
	}
	s.exited = true
	m.restart([]*Server{s}, func() {})
}

func (m *model) stopGroup() {
	g, voters := m.someGroup()
	spare := voters[len(voters)-1]
	id := m.nodeOf(spare)
	for _, s := range voters[:len(voters)/2+1] {
		s.running().StopReplica(g, &bug.Error{Func: "planted"})
	}
	m.awaitProblem("group-stopped")
	time.Sleep(2 * gcInterval)
	m.await("ok-to-stop ignores the group", func() error {
		view, err := membership.Read(m.ctx, m.client)
		m.must(err)
		r, err := view.CheckStop(m.ctx, []uint64{id}, true)
		m.must(err)
		if r.Checks[0].Verdict != membership.OK || r.Unreadable == nil {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	m.restart([]*Server{spare}, func() {}) // it becomes ready without the group
	for _, s := range voters[:len(voters)/2+1] {
		s.exited = true // perhaps, once the group goes on
		m.restart([]*Server{s}, func() {})
	}
}
