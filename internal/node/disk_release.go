package node

import (
	"context"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/repair"
)

// releaseDisks closes each disk that an operator has retired, once no file has a block on it. Until then it may hold
// the only copy. A disk that an earlier version retired by itself stays in the status, which announces it.
func (n *Node) releaseDisks(ctx context.Context) {
	vacancies := repair.Vacancies{}
	for backoff.Sleep(ctx, watchDisksEvery) {
		facts := n.router.Facts()
		n.blocks.Release(func(id eggs.DiskID) bool {
			f := clusterfacts.Disk(facts, uint64(id))
			return f.GetRetired() && strings.HasPrefix(f.Why, "asked for") && vacancies.Vacant(ctx, n.client, id)
		})
	}
}
