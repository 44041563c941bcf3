package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/testing/memnet"
)

// target is the cluster that faults are applied to.
type target struct {
	*Cluster
	ctx        context.Context
	client     *client.Client // finds the leaders; no fault touches its host
	clients    []string       // hosts of the other clients
	restarting chan struct{}  // holds a token while nodes are started or stopped
}

// fault begins a fault. It returns a description and the function that ends the fault.
type fault func(t *target, rng *rand.Rand) (what string, end func() error)

// faults are all kinds. Schedules draw them by their place, so append new ones at the end.
var faults = []struct {
	name string
	do   fault
}{
	{"kill", func(t *target, rng *rand.Rand) (string, func() error) { return t.down(t.someNodes(rng), t.Kill) }},
	{"kill-leader", func(t *target, rng *rand.Rand) (string, func() error) {
		return t.down([]*Server{t.leader(rng)}, t.Kill)
	}},
	{"kill-all", func(t *target, _ *rand.Rand) (string, func() error) { return t.down(t.Servers, t.Kill) }},
	{"stop", func(t *target, rng *rand.Rand) (string, func() error) { return t.down(t.someNodes(rng), t.Stop) }},
	{"isolate", func(t *target, rng *rand.Rand) (string, func() error) {
		s := t.leader(rng)
		return t.paths(s.String(), memnet.Path{Cut: true}, func(from, to string) bool {
			return from == s.host.IP || to == s.host.IP
		})
	}},
	{"deaf", func(t *target, rng *rand.Rand) (string, func() error) {
		s := t.leader(rng)
		return t.paths(s.String(), memnet.Path{Cut: true}, func(_, to string) bool { return to == s.host.IP })
	}},
	{"mute", func(t *target, rng *rand.Rand) (string, func() error) {
		s := t.leader(rng)
		return t.paths(s.String(), memnet.Path{Cut: true}, func(from, _ string) bool { return from == s.host.IP })
	}},
	{"strangers", func(t *target, rng *rand.Rand) (string, func() error) { // two nodes that do not reach each other
		two := rng.Perm(len(t.Servers))
		a, b := t.Servers[two[0]], t.Servers[two[1]]
		return t.paths(fmt.Sprint(a, " and ", b), memnet.Path{Cut: true}, func(from, to string) bool {
			return from == a.host.IP && to == b.host.IP || from == b.host.IP && to == a.host.IP
		})
	}},
	{"halves", func(t *target, rng *rand.Rand) (string, func() error) {
		side := map[string]bool{}
		for _, s := range t.Servers {
			side[s.host.IP] = rng.IntN(2) == 0
		}
		for _, c := range t.clients {
			side[c] = rng.IntN(2) == 0
		}
		apart := func(from, to string) bool { return side[from] != side[to] }
		return t.paths(fmt.Sprint(side), memnet.Path{Cut: true}, apart)
	}},
	{"slow", func(t *target, rng *rand.Rand) (string, func() error) {
		s, p := t.leader(rng), memnet.Path{Delay: time.Duration(10+rng.IntN(400)) * time.Millisecond}
		return t.paths(fmt.Sprint(s, " by ", p.Delay), p, func(from, to string) bool {
			return from == s.host.IP || to == s.host.IP
		})
	}},
	{"lossy", func(t *target, _ *rand.Rand) (string, func() error) {
		return t.paths("everything", memnet.Path{Lossy: true}, func(string, string) bool { return true })
	}},
	{"reset", (*target).resets},
	{"drain", (*target).drain},
	{"clock", func(t *target, rng *rand.Rand) (string, func() error) {
		s := t.leader(rng)
		by := time.Duration(rng.Int64N(int64(2*time.Hour))) - time.Hour
		if rng.IntN(2) == 0 { // too little for the node to notice
			by /= 600
		}
		return fmt.Sprint(s, " by ", by), endUnless(s.Shift(by), func() error { return s.Shift(0) })
	}},
}

// endUnless returns end, or a function that returns err if the fault could not begin.
func endUnless(err error, end func() error) func() error {
	if err != nil {
		return func() error { return err }
	}
	return end
}

// someNodes draws one node or more, up to one more than the cluster can lose.
func (t *target) someNodes(rng *rand.Rand) []*Server {
	n := 1 + rng.IntN(len(t.Servers)/2+1)
	var some []*Server
	for _, i := range rng.Perm(len(t.Servers))[:n] {
		some = append(some, t.Servers[i])
	}
	return some
}

// leader returns the leader of the coordinator or, as often, of some shard.
func (t *target) leader(rng *rand.Rand) *Server {
	g := eggs.GroupID(rng.IntN(eggs.Groups))
	if rng.IntN(2) == 0 {
		g = eggs.CDCGroup
	}
	r := t.client.Routes()
	if int(g) < len(r.Leaders) {
		for _, n := range r.Nodes {
			for _, s := range t.Servers {
				if n.Id == r.Leaders[g] && n.Address == s.host.IP+ownPort {
					return s
				}
			}
		}
	}
	return t.Servers[rng.IntN(len(t.Servers))]
}

// down stops nodes at once. The end of the fault starts them again.
func (t *target) down(some []*Server, how func([]*Server) error) (string, func() error) {
	t.restarting <- struct{}{}
	defer func() { <-t.restarting }()
	err := how(some)
	return fmt.Sprint(some), endUnless(err, func() error {
		t.restarting <- struct{}{}
		defer func() { <-t.restarting }()
		return inParallel(some, func(s *Server) error {
			if s.running() != nil {
				return nil // another fault has started it
			}
			return s.Start()
		})
	})
}

// paths changes all paths between nodes and clients for which is returns true, until the fault ends.
func (t *target) paths(what string, p memnet.Path, is func(from, to string) bool) (string, func() error) {
	all := append([]string(nil), t.clients...)
	for _, s := range t.Servers {
		all = append(all, s.host.IP)
	}
	set := func(p memnet.Path) {
		for _, from := range all {
			for _, to := range all {
				if from != to && is(from, to) {
					t.Net.Set(from, to, p)
				}
			}
		}
	}
	set(p)
	return what, func() error {
		set(memnet.Path{})
		return nil
	}
}

// resets breaks all connections of a node, repeatedly.
func (t *target) resets(rng *rand.Rand) (string, func() error) {
	s := t.leader(rng)
	ctx, cancel := context.WithCancel(t.ctx)
	pause := time.Duration(20+rng.IntN(1000)) * time.Millisecond
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			t.Net.Down(s.host.IP)
			backoff.Sleep(ctx, pause)
		}
	}()
	return fmt.Sprint(s, " every ", pause), func() error {
		cancel()
		<-done
		return nil
	}
}
