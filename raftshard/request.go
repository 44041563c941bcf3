package raftshard

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Limits of a request. An entry is held in memory by every replica, and a
// batch of them is one frame between them.
const (
	MaxVerbs        = 1024    // verbs
	MaxRequestBytes = 2 << 20 // bytes: a batch of small files, or 32 inline spans
	MaxSteps        = 256     // steps of the CDC; each takes tens of µs to apply
)

// checkRequest refuses what makes no sense whatever the state.
func checkRequest(shard eggs.ShardID, r *wire.ShardRequest) error {
	const op = "raftshard.Do"
	switch {
	case r.Shard != uint32(shard):
		return eggs.E(op, eggs.Invalid, fmt.Sprintf("this is shard %d, not %d", shard, r.Shard))
	case len(r.Verbs) > MaxVerbs:
		return eggs.E(op, eggs.TooLarge, fmt.Sprintf(
			"%d verbs; the limit is %d", len(r.Verbs), MaxVerbs))
	case len(r.Registrations) > MaxVerbs:
		return eggs.E(op, eggs.TooLarge, fmt.Sprintf(
			"%d registrations; the limit is %d", len(r.Registrations), MaxVerbs))
	case r.Session == 0 && r.Fence == nil && len(r.Verbs) > 1:
		return eggs.E(op, eggs.BadSession, "only OpenSession, alone, needs none")
	case len(r.Steps) > MaxSteps:
		return eggs.E(op, eggs.TooLarge, fmt.Sprintf(
			"%d steps; the limit is %d", len(r.Steps), MaxSteps))
	case len(r.Steps) > 0 && (r.Session != 0 || r.Fence != nil || len(r.Verbs) > 0),
		slices.ContainsFunc(r.Steps, func(s *wire.ShardRequest) bool {
			return s.GetFence() == nil || len(s.Steps) > 0
		}):
		return eggs.E(op, eggs.Invalid, "steps stand alone, and each has a fence")
	}
	return nil
}

// maxListed is the number of items of one answer, and what limit 0 stands for.
const maxListed = 10_000

func listLimit(limit uint32) int {
	if limit == 0 || limit > maxListed {
		return maxListed
	}
	return int(limit)
}

func isNoteReads(v *wire.Verb) bool { return v.GetNoteReads() != nil }
