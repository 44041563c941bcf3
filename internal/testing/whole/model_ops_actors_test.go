package whole

import (
	"context"
	"sync/atomic"

	actors "eggsfs/internal/model/actor"
	"eggsfs/wire"
)

// Each step runs as another user, whom the names that it ends must show from then on.
func init() {
	features = append(features, feature{check: (&actorCheck{}).check})
}

type actorCheck struct {
	step atomic.Uint32
	seen map[endedEdge]actors.Actor
}

type endedEdge struct {
	path     string
	from, to int64
}

func (c *actorCheck) current() actors.Actor {
	return actors.Actor{UID: c.step.Load(), HasUID: true, Program: "model"}
}

func (c *actorCheck) check(m *model) {
	if c.seen == nil {
		c.seen = map[endedEdge]actors.Actor{}
		m.ctx = context.WithValue(m.ctx, actors.ContextKey{}, c.current)
	}
	for _, dir := range modelDirs {
		id := m.dirs[dir]
		answer, err := m.client.Query(m.ctx, &wire.ShardQuery{
			Shard: uint32(id.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{Dir: uint64(id), Actors: true}},
		})
		m.must(err)
		edges := answer.GetListSnapshots().Edges
		for i, e := range edges {
			if e.Target != 0 && !e.Current && i+1 < len(edges) && edges[i+1].Name == e.Name {
				c.checkEdge(m, endedEdge{dir + "/" + e.Name, e.Time, edges[i+1].Time}, e)
			}
		}
	}
	c.step.Add(1)
}

func (c *actorCheck) checkEdge(m *model, at endedEdge, e *wire.SnapshotEdge) {
	got := actors.FromWire(e.Actor)
	first, seen := c.seen[at]
	unfinished := at.to == at.from+1
	switch {
	case seen && got != first:
		m.failf("the actor of %v was %+v, and is %+v", at, first, got)
	case seen, c.outlivedNext(at, got):
	case e.Actor == nil && e.Owned && !e.Thin && !unfinished:
		m.failf("%v has no actor", at)
	case got.Program == c.current().Program && got.UID != c.step.Load():
		m.failf("step %d has ended %v, whose actor is %+v", c.step.Load(), at, got)
	}
	c.seen[at] = got
}

// outlivedNext reports whether an edge was seen with this actor before the edge after it was collected.
func (c *actorCheck) outlivedNext(at endedEdge, a actors.Actor) bool {
	for earlier, first := range c.seen {
		if earlier.path == at.path && earlier.from == at.from && first == a {
			return true
		}
	}
	return false
}
