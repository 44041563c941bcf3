package node

import (
	"maps"
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// A node restarts only in its turn, and beside a node that is down only if that can cure a group.
func TestTurn(t *testing.T) {
	const start, pause, never = eggs.Time(time.Hour), 10, -1
	at := func(second int) eggs.Time { return start + eggs.Time(second)*eggs.Time(time.Second) }
	leading := &wire.NodeStatus{Id: 1, Groups: []*wire.GroupStatus{{Group: 7, State: "leader"}}}
	other := &wire.NodeStatus{Id: 1}
	type nodes = map[uint64]*wire.NodeStatus // nil: silent
	for _, c := range []struct {
		name          string
		before, after nodes // the other nodes until second 60, and from then on
		want          int   // the second of the restart
	}{
		{"a single node", nil, nil, pause},
		{"all are up", nodes{1: leading}, nil, pause},
		{"another is due later", nodes{1: {Id: 1, RetryDue: int64(at(pause + 1))}}, nil, pause},
		{"another is due earlier", nodes{1: {Id: 1, RetryDue: int64(at(pause - 1))}}, nodes{1: other}, 60},
		{"a lower id is due with it", nodes{1: {Id: 1, RetryDue: int64(at(pause))}}, nodes{1: other}, 60},
		{"a higher id is due with it", nodes{3: {Id: 3, RetryDue: int64(at(pause))}}, nil, pause},
		{"another has begun", nodes{3: {Id: 3, RetryDue: restartBegun}}, nodes{1: other}, 60},
		{"one is silent, and the group has no leader", nodes{1: other, 3: nil}, nil, 30},
		{"one is unready, and the group has no leader", nodes{3: {Id: 3, Unready: true}}, nil, 30},
		{"an unready one restarts first", nodes{3: {Id: 3, Unready: true, RetryDue: restartBegun}}, nodes{3: nil}, 90},
		{"one is silent, and the group has a leader", nodes{1: leading, 3: nil}, nodes{1: leading, 3: nil}, never},
		{"it returns, and the restart is announced again", nodes{1: leading, 3: nil}, nodes{1: leading, 3: {Id: 3}}, 74},
	} {
		turn, got := turn{me: 2, due: at(pause)}, never
		for second := 0; second < 200 && got == never; second++ {
			others := c.before
			if second >= 60 {
				others = c.after
			}
			answers := slices.DeleteFunc(slices.Collect(maps.Values(others)), func(st *wire.NodeStatus) bool { return st == nil })
			if turn.advance(at(second), []uint32{7}, slices.Collect(maps.Keys(others)), answers) {
				got = second
			}
		}
		if got != c.want {
			t.Errorf("%s: it restarts in second %d, want %d", c.name, got, c.want)
		}
		if got == never && turn.announced != 0 {
			t.Errorf("%s: it keeps announcing a restart", c.name)
		}
	}
}
