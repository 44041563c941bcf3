package whole

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/node"
	"eggsfs/wire"
)

// Replicas that a bug has stopped. With one, all work goes on, and its node asks for a restart. With a majority, the
// collector and repair run beside the stopped group, and then the nodes ask for their restarts in turn.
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
	m.awaitRecovery([]*Server{s})
}

// awaitRecovery does for the nodes with stopped replicas what their program does, until each has asked for its restart.
// They must do that one at a time.
func (m *model) awaitRecovery(stopped []*Server) {
	for left := slices.Clone(stopped); len(left) > 0; {
		var next *Server
		m.await("a node asks for its restart", func() error {
			asking := slices.DeleteFunc(slices.Clone(left), func(s *Server) bool { return len(s.running().Failed()) == 0 })
			if len(asking) > 1 {
				m.failf("%v restart together", asking)
			} else if len(asking) == 0 {
				return errors.New("all go on")
			}
			next = asking[0]
			return nil
		})
		if err := <-next.running().Failed(); !errors.Is(err, node.ErrRetry) {
			m.failf("%s must stop: %v", next, err)
		}
		m.note("%s restarts itself", next)
		m.must(m.Stop([]*Server{next}))
		m.must(os.Remove(filepath.Join(next.data, "outages.json"))) // longer pauses would cost much real time
		next.resumed = true
		m.must(next.Start())
		next.resumed = false
		left = slices.DeleteFunc(left, func(s *Server) bool { return s == next })
	}
	m.must(m.Ready())
}

func (m *model) stopGroup() {
	g, voters := m.someGroup()
	spare := voters[len(voters)-1]
	id := m.nodeOf(spare)
	majority := voters[:len(voters)/2+1]
	for _, s := range majority {
		s.broken.Store(true) // so that the group stays stopped for a while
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
	for _, s := range majority {
		s.broken.Store(false)
	}
	m.awaitRecovery(majority)
}
