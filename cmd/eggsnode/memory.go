package main

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"eggsfs/internal/node"
)

// gcPercent trades memory for time. Most of a node's memory is outside of Go's heap, in the state store. With Go's
// default the garbage of the log's entries would start a collection several times a second.
const gcPercent = 300

// tuneMemory sets what the environment does not. target is --memory-target, in bytes. It becomes the runtime's soft
// limit, by which the state store sizes its cache too.
func tuneMemory(target uint64) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	if target == 0 {
		target = node.DefaultMemoryTarget()
	}
	if target == 0 || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	debug.SetMemoryLimit(softLimit(target, 0))
	go func() {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for range time.Tick(time.Second) {
			metrics.Read(live)
			debug.SetMemoryLimit(softLimit(target, live[0].Value.Uint64()))
		}
	}()
}

// softLimit returns the target, unless the live heap needs more. Without room for garbage of half its size, the
// collector would hardly pause, and the node would miss heartbeats.
func softLimit(target, live uint64) int64 { return int64(min(max(target, live+live/2), math.MaxInt64)) }
