package repair

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// RunRounds is Run without verification in the background, balancing and widening.
func (m *Migrator) RunRounds(ctx context.Context) { m.runRounds(ctx) }

// Move moves one block of a span to a disk.
func (m *Migrator) Move(ctx context.Context, s *client.BlockSpan, at int, to eggs.DiskID) error {
	return m.replace(ctx, s, replacement{at: []int{at}, to: []eggs.DiskID{to}})
}

// SetMaxDeferred replaces maxDeferred.
func (r *Rewriter) SetMaxDeferred(extents int) { r.maxDeferred = extents }

// SpansOn is spansOn.
var SpansOn = spansOn
