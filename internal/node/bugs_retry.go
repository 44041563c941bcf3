package node

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// ErrRetry is what Failed gets when the node should be stopped and started again, for the sake of a stopped replica.
var ErrRetry = errors.New("a bug has stopped a replica of this node: start the node again")

const (
	retryEvery = time.Second
	// retryNotice is how long before its restart a node announces that. An operator has that long to stop another
	// node after ok-to-stop has agreed.
	retryNotice = 15 * time.Second
	// retryDownAfter is when a node that is silent or unready counts as down. Until then it may be restarting.
	retryDownAfter = 30 * time.Second
	// retryRefused is the pause after the node has found that it can't restart. It also limits that check.
	retryRefused = time.Minute

	// restartBegun is the announcement of a node that has taken its turn. It precedes all others.
	restartBegun = 1
)

// retries is what the status says about the restart for a stopped replica.
type retries struct {
	due      atomic.Int64           // see wire.NodeStatus.RetryDue
	obstacle atomic.Pointer[string] // why the restart is put off
}

// retryStopped has the node restart, in its turn, while it has a stopped replica.
func (n *Node) retryStopped(ctx context.Context) {
	var t turn
	backoff.Every(ctx, retryEvery, func(ctx context.Context) {
		own, now := n.replicas.stopped(), n.clock.Now()
		if len(own) == 0 || n.failure.happened.Load() {
			return
		}
		if t.due == 0 {
			t = turn{me: uint64(n.id), due: now + eggs.Time(n.stats.outages.Pause(now))}
		}
		if time.Duration(t.due-now) > retryNotice+retryDownAfter {
			return
		}
		var groups []uint32
		for _, g := range own {
			groups = append(groups, uint32(g.ID()))
		}
		others := n.aliveNodes()
		maps.DeleteFunc(others, func(id uint64, _ bool) bool {
			return id == t.me || clusterfacts.Node(n.router.Facts(), eggs.NodeID(id)).GetLost()
		})
		mine := t.advance(now, groups, slices.Collect(maps.Keys(others)), n.askGroups(ctx, others))
		n.tasks.retries.due.Store(int64(t.announced))
		if t.waitsFor != 0 {
			n.tasks.retries.obstacle.Store(new("node " + display.ShortID(t.waitsFor) + " is down or not ready"))
		} else if t.announced != 0 {
			n.tasks.retries.obstacle.Store(nil)
		}
		if !mine {
			return
		}
		if err := n.prepareRestart(ctx, own[0].Stopped().Bug.Func); err != nil {
			n.log.Warn("the node does not restart for its stopped replica", "err", err)
			t = turn{me: t.me, due: n.clock.Now() + eggs.Time(retryRefused)}
			n.tasks.retries.due.Store(0)
			n.tasks.retries.obstacle.Store(new(display.ErrorText(err)))
			return
		}
		n.fail(ErrRetry)
	})
}

// prepareRestart fails if the node would not start again, or would not remember to double its pause.
func (n *Node) prepareRestart(ctx context.Context, function string) error {
	if check := n.cfg.Process.CheckRestart; check != nil {
		ctx, cancel := context.WithTimeout(ctx, retryRefused)
		defer cancel()
		if err := check(ctx, n.dir.Identity().Describe(n.key)); err != nil {
			return err
		}
	}
	return n.stats.outages.Retry(function, n.replicas.stoppedGroups(), n.clock.Now())
}

// turn decides when a node may restart. The node announces when that is due, and then asks the others. So of two
// nodes that reach each other, one sees that the other comes first.
type turn struct {
	me  uint64
	due eggs.Time

	announced eggs.Time            // due, restartBegun, or 0 while the restart is not imminent
	waitsFor  uint64               // a node that is down, if that puts the restart off
	absent    map[uint64]eggs.Time // since when the other nodes have been silent or unready
	answered  map[uint64]bool      // in the last round
}

// advance takes the answers of the other nodes, and reports whether the node restarts now. stopped has the groups of
// its stopped replicas.
func (t *turn) advance(now eggs.Time, stopped []uint32, others []uint64, answers []*wire.NodeStatus) bool {
	answered, isReady, first := map[uint64]bool{}, map[uint64]bool{}, true
	for _, st := range answers {
		answered[st.Id] = true
		isReady[st.Id] = !st.Unready
		theirs := eggs.Time(st.RetryDue)
		precedes := theirs < t.due || theirs == t.due && st.Id < t.me
		first = first && (theirs == 0 || !precedes)
		for _, g := range st.Groups {
			if g.State == "leader" {
				stopped = slices.DeleteFunc(stopped, func(group uint32) bool { return group == g.Group })
			}
		}
	}
	curesGroup, wasAnnounced := len(stopped) > 0, t.announced != 0
	absent, mayReturn := map[uint64]eggs.Time{}, false
	t.waitsFor = 0
	for _, id := range others {
		if isReady[id] {
			continue
		}
		absent[id] = cmp.Or(t.absent[id], now)
		if t.answered[id] && !answered[id] { // an unready node still votes, and may have begun its restart
			absent[id] = now
		}
		if time.Duration(now-absent[id]) < retryDownAfter {
			mayReturn = true
		} else if !curesGroup {
			t.waitsFor = max(t.waitsFor, id)
		}
	}
	t.absent, t.answered, t.announced = absent, answered, 0
	if t.waitsFor != 0 { // it must hold up neither a node whose restart can cure a group, nor an operator
		t.due = max(t.due, now+eggs.Time(retryNotice))
		return false
	}
	if time.Duration(t.due-now) <= retryNotice {
		t.announced = t.due
	}
	if !wasAnnounced || !first || mayReturn || now < t.due {
		return false
	}
	t.announced = restartBegun
	return true
}
