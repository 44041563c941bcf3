package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/netns"
)

// linkKinds limit the rate of links, which the workloads then fill. Nothing is broken, so nothing may fail.
var linkKinds = []Kind{
	{"full-link", "every node's link has 20 to 30 Mbit/s, and a queue of 20 to 200 ms", Network, "cable", fullLink},
	{"slow-link", "one node or mount has such a link, with a round trip of 10 to 80 ms", Network, "cable", slowLink},
}

// drainTime lies between two of these faults, so that the second does not have to wait for the transfers of the first.
const drainTime = 3 * time.Second

// Overloads reports whether a fault only limits links.
func Overloads(kind string) bool {
	return slices.ContainsFunc(linkKinds, func(k Kind) bool { return k.Name == kind })
}

func randomShape(rng *rand.Rand) netns.Shape {
	return netns.Shape{Mbit: 20 + rng.IntN(11), Queue: time.Duration(20+rng.IntN(181)) * time.Millisecond}
}

func fullLink(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	return t.shape(ctx, "all nodes", randomShape(rng), t.aliveNodes(rng)...)
}

func slowLink(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	shape := randomShape(rng)
	shape.RoundTrip = time.Duration(10+rng.IntN(71)) * time.Millisecond
	if len(t.Mounts) > 0 && rng.IntN(2) == 0 {
		i := rng.IntN(len(t.Mounts))
		return t.shape(ctx, fmt.Sprint("mount ", i+1), shape, t.Mounts[i].Net)
	}
	n := t.alive(rng)[0]
	return t.shape(ctx, n.Name(), shape, n.Net)
}

// shape shapes the links of endpoints. Healing waits for t.AwaitProgress, so it cannot rescue a stuck transfer.
func (t *Target) shape(ctx context.Context, who string, shape netns.Shape, endpoints ...int) (*activeFault, error) {
	called := time.Now()
	backoff.Sleep(ctx, time.Until(t.linksRestored.Add(drainTime)))
	var links []*netns.Link
	var failed error
	restore := func() error {
		for _, l := range links {
			failed = errors.Join(failed, l.Close())
		}
		t.linksRestored = time.Now()
		return failed
	}
	for _, endpoint := range endpoints {
		l, err := t.Cluster.Network().Shape(endpoint, shape)
		if err != nil {
			return nil, errors.Join(err, restore())
		}
		links = append(links, l)
	}
	shaped := time.Now()
	return &activeFault{
		what: fmt.Sprintf("%s: %s", who, shape), delay: shaped.Sub(called), heal: restore,
		hold: func() {
			if t.AwaitProgress != nil {
				t.AwaitProgress(ctx, shaped)
			}
		},
		met: func() (throttled uint64) {
			for _, l := range links {
				traffic, err := l.Traffic()
				failed = errors.Join(failed, err)
				throttled += traffic.Throttled
			}
			return throttled
		},
	}, nil
}
