package node

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
)

// startPingLimit is how long a starting node waits for a disk to read one page. A drive spins up in that time.
const startPingLimit = 20 * time.Second

var errHangsAtStart = eggs.E("node.Start", eggs.Unavailable, "it hangs, and is opened when it answers")

// diskPings keeps a disk that hangs from holding up the start of its node. It has a channel for each path, which is
// closed when the disk has answered.
type diskPings map[string]chan struct{}

// pingDisks returns when all disks have answered, or after startPingLimit.
func pingDisks(ctx context.Context, paths []string, ping func(path string)) diskPings {
	ctx, cancel := context.WithTimeout(ctx, startPingLimit)
	defer cancel()
	p := diskPings{}
	for _, path := range paths {
		answered := make(chan struct{})
		p[path] = answered
		go func() {
			defer close(answered)
			ping(path)
		}()
	}
	for _, answered := range p {
		select {
		case <-answered:
		case <-ctx.Done():
		}
	}
	return p
}

// hangs reports whether a disk had not answered at the last call of answering.
func (p diskPings) hangs(path string) bool { return p[path] != nil }

// answering removes the disks that still hang from paths.
func (p diskPings) answering(paths []string) []string {
	for _, path := range paths {
		select {
		case <-p[path]:
			delete(p, path)
		default:
		}
	}
	return slices.DeleteFunc(paths, p.hangs)
}
