package web

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/problems"
	"eggsfs/internal/maintenance/repair"
)

// task is something that the cluster does by itself and that ends, such as a drain.
type task struct {
	What  string
	Until string // when it ends, as far as that is known
	key   string // what is done, without how much is left; taskKey if the task can be a problem too
	left  uint64
}

// taskKey identifies the task that belongs to a problem.
func taskKey(code, subject string) string { return code + " " + subject }

// maxLeaving is how many disks that blocks leave are listed; the others are summed.
const maxLeaving = 8

// tasks lists the tasks in progress. left is what the shards have on leaving disks, as far as it is known.
func (m *members) tasks(st *client.ClusterStatus, left map[eggs.DiskID]repair.Left) (all []task) {
	for _, f := range m.facts.GetNodes() {
		replicas := uint64(m.holds[f.Id])
		blocks, _ := m.blocks(f.Id)
		switch {
		case f.Removed:
		case f.Lost && replicas > 0:
			all = append(all, task{
				key: taskKey("node-lost", display.ShortID(f.Id)), left: replicas,
				What: fmt.Sprintf("node %s is lost: %s not replaced yet", display.ShortID(f.Id),
					display.Count(replicas, "replica")),
			})
		case f.Draining && !f.Lost && m.reports[f.Id] != nil && replicas+blocks > 0:
			all = append(all, task{
				key: "node " + display.ShortID(f.Id), left: replicas + blocks,
				What: fmt.Sprintf("node %s is draining: %s", display.ShortID(f.Id), leftText(replicas, blocks)),
			})
		}
	}
	all = append(all, m.leavingDisks(left)...)
	narrow := uint64(0)
	for _, n := range st.Nodes {
		narrow += n.NarrowSpans
	}
	if narrow > 0 {
		all = append(all, task{
			key: taskKey("spans-narrow", ""), left: narrow,
			What: display.Count(narrow, "span") + " with fewer blocks than the policy asks for",
		})
	}
	return all
}

// leavingDisks lists the disks that blocks leave, but for those of draining nodes. Those with most blocks come first.
func (m *members) leavingDisks(left map[eggs.DiskID]repair.Left) (all []task) {
	for _, f := range m.facts.GetDisks() {
		t := task{key: taskKey("disk-leaving", eggs.DiskID(f.Id).String())}
		switch on := left[eggs.DiskID(f.Id)]; {
		case (f.Retired || f.Absent) && on.Blocks > 0:
			t.left = on.Blocks
			t.What = problems.LeftText(f, on)
		case !f.Retired && f.Draining && !m.nodes[f.Node].GetDraining():
			t.left = m.served[f.Id].GetBlocks()
			t.What = fmt.Sprintf("disk %s is leaving and still has %s", eggs.DiskID(f.Id),
				display.Count(t.left, "block"))
		}
		if t.left > 0 {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b task) int { return cmp.Compare(b.left, a.left) })
	if len(all) > maxLeaving+1 {
		rest := task{key: "other disks"}
		for _, t := range all[maxLeaving:] {
			rest.left += t.left
		}
		rest.What = fmt.Sprintf("%d more disks are leaving and still have %s blocks", len(all)-maxLeaving,
			humanize.Comma(int64(rest.left)))
		all = append(all[:maxLeaving], rest)
	}
	return all
}

const (
	rateWindow    = 10 * time.Minute // the window over which a rate is measured
	sampleEvery   = 5 * time.Second  // between two stored samples
	minRateWindow = 30 * time.Second // a rate over a shorter time is too noisy
	stuckAfter    = 2 * time.Minute  // without any progress, the page says so
)

// estimator samples the remaining work of each task at each page view, to estimate when it ends.
type estimator struct {
	mu      sync.Mutex
	samples map[string][]sample // by the task's key, oldest first
}

type sample struct {
	at   time.Time
	left uint64
}

// update records the remaining work, and estimates the end of each task.
func (p *estimator) update(now time.Time, tasks []task) {
	p.mu.Lock()
	defer p.mu.Unlock()
	samples := make(map[string][]sample, len(tasks)) // what has ended is forgotten
	for i := range tasks {
		t := &tasks[i]
		all := slices.DeleteFunc(p.samples[t.key], func(l sample) bool { return now.Sub(l.at) > rateWindow })
		if len(all) == 0 || now.Sub(all[len(all)-1].at) >= sampleEvery {
			all = append(all, sample{now, t.left})
		}
		samples[t.key] = all
		t.Until = until(all[0], sample{now, t.left})
	}
	p.samples = samples
}

// until estimates the end of a task from two samples.
func until(was, is sample) string {
	took := is.at.Sub(was.at)
	switch {
	case took < minRateWindow, is.left >= was.left && took < stuckAfter:
		return ""
	case is.left >= was.left:
		return "nothing has moved for " + display.Age(took)
	}
	return health.EndText(is.at, took.Seconds()*float64(is.left)/float64(was.left-is.left))
}
