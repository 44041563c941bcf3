package web

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// maxLag is how many entries a replica may lag. The nodes are not queried at the same instant, so a small lag means
// nothing.
const maxLag = 100

// groupRow is one of the 256 shards, or the cross-directory coordinator.
type groupRow struct {
	Name, Leader, Link string // Leader is "" when there is no leader
	Responding         int    // replicas that respond
	Lag                uint64 // entries that the slowest of them is behind
	Slow               bool
}

// groupsSum is what the first page says of them.
type groupsSum struct {
	Text        string
	Unhealthy   []groupRow // without a leader, or with a replica that is far behind
	More        int        // of them that are not shown
	Coordinator string
}

// maxUnhealthy is how many groups the first page lists.
const maxUnhealthy = 8

func (l *model) led() (n int) {
	for _, leader := range l.st.Routes.GetLeaders() {
		if leader != 0 {
			n++
		}
	}
	return n
}

// groups lists all groups, with how many entries the slowest replica of each is behind.
func (l *model) groups() []groupRow {
	most, least, held := make([]uint64, eggs.Groups), make([]uint64, eggs.Groups), make([]int, eggs.Groups)
	for _, n := range l.st.Nodes {
		for _, g := range n.Groups {
			if int(g.Group) >= eggs.Groups {
				continue
			}
			if held[g.Group] == 0 || g.Applied < least[g.Group] {
				least[g.Group] = g.Applied
			}
			most[g.Group] = max(most[g.Group], g.Applied, g.Committed)
			held[g.Group]++
		}
	}
	leaders := l.st.Routes.GetLeaders()
	rows := make([]groupRow, eggs.Groups)
	for g := range rows {
		row := groupRow{Name: eggs.GroupID(g).String(), Responding: held[g], Lag: most[g] - least[g]}
		row.Slow = row.Lag > maxLag
		if g < len(leaders) && leaders[g] != 0 {
			row.Leader, row.Link = display.ShortID(leaders[g]), l.Top+"node/"+eggs.NodeID(leaders[g]).String()
		}
		rows[g] = row
	}
	return rows
}

func (l *model) groupsSum() groupsSum {
	s := groupsSum{Text: fmt.Sprintf("%d of %d groups have a leader", l.led(), eggs.Groups)}
	for _, g := range l.groups() {
		switch {
		case g.Leader != "" && !g.Slow:
		case len(s.Unhealthy) < maxUnhealthy:
			s.Unhealthy = append(s.Unhealthy, g)
		default:
			s.More++
		}
	}
	for _, n := range l.st.Nodes {
		if n.Cdc != nil {
			s.Coordinator = fmt.Sprintf("%d running, %d queued, %s", n.Cdc.Running, n.Cdc.Queued,
				display.Count(n.Cdc.Directories, "directory"))
		}
	}
	return s
}
