package raftgroup

import (
	"eggsfs/internal/bug"
)

// Stop says why a replica is stopped.
type Stop struct {
	Bug   *bug.Error
	Entry uint64 // at which the machine failed; 0: the bug was in a request or in the leader's work
}

// Stop ends this replica because of a bug in the code that serves it, until the node starts again. See "Stopped
// replicas" in doc.go.
func (g *Group) Stop(cause *bug.Error) { g.stopAt(0, cause) }

func (g *Group) stopAt(entry uint64, cause *bug.Error) {
	if !g.stop.CompareAndSwap(nil, &Stop{Bug: cause, Entry: entry}) {
		return
	}
	g.cancel()
	g.shutdown()
	g.requestRefresh()
	g.host.log.Error("a bug has stopped a replica", "group", g.id, "entry", entry, "function", cause.Func)
}

// Stopped returns why the replica is stopped, or nil.
func (g *Group) Stopped() *Stop { return g.stop.Load() }

// refuses reports whether the replica answers other nodes as if it did not exist.
func (g *Group) refuses() bool { return g.suspended.Load() || g.Stopped() != nil }

// Hangs reports whether the replica was stopped in a call of its machine that has still not returned. It can then be
// neither dropped nor awaited.
func (g *Group) Hangs() bool {
	s := g.Stopped()
	return s != nil && s.Bug.Hung && g.replica.state.Applying() != 0
}

// hang detects an entry that a machine does not finish.
type hang struct {
	entry  uint64
	rounds int
}

// check returns true each time that the same entry has been in the machine for limit more checks.
func (h *hang) check(applying uint64, limit int) bool {
	if applying != h.entry {
		*h = hang{entry: applying}
	}
	h.rounds++
	return applying != 0 && h.rounds%limit == 0
}

// stopIfHung stops the replica, and returns true, if one entry has been in its machine for about limit checks, and
// does not wait for the store.
func (g *Group) stopIfHung(limit int) bool {
	h := g.watch.hang
	if h.entry == 0 || h.rounds < limit-1 { // the stall's count may have begun a check earlier
		return false
	}
	cause := g.host.cfg.Bugs.Hung(g.applierLabel())
	if cause == nil || g.replica.state.Applying() != h.entry {
		return false
	}
	g.stopAt(h.entry, cause)
	return true
}

// applierLabel names the goroutine that applies the entries.
func (g *Group) applierLabel() string {
	return "apply group " + g.id.String() + " on " + g.host.cfg.Node.String()
}
