package gc

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// blockErase is the erase of one block, and its result.
type blockErase struct {
	cert  *wire.Certificate
	proof *wire.Proof
	err   error
}

// eraseSpans erases the blocks of the condemned spans of some files, disk by disk.
func (g *Collector) eraseSpans(ctx context.Context, files []*destruction) {
	byDisk := map[uint64][]*blockErase{}
	for _, d := range files {
		for i, e := range d.erases {
			byDisk[e.cert.Disk] = append(byDisk[e.cert.Disk], &d.erases[i])
		}
	}
	var wg sync.WaitGroup
	for _, erases := range byDisk {
		wg.Go(func() { g.eraseOnDisk(ctx, erases) })
	}
	wg.Wait()
}

// eraseOnDisk erases blocks of one disk, a group at a time. It gives up on a disk that does not answer, since the
// whole batch would wait for each timeout.
func (g *Collector) eraseOnDisk(ctx context.Context, erases []*blockErase) {
	var err error
	for group := range slices.Chunk(erases, erasesPerDisk) {
		if err == nil {
			err = g.eraseTogether(ctx, group)
		}
		if err != nil {
			for _, e := range group {
				e.err = err
			}
		}
	}
}

// eraseTogether sends erases at the same time, so that their disk syncs once. It fails if none was answered.
func (g *Collector) eraseTogether(ctx context.Context, group []*blockErase) error {
	if err := g.erasing.Acquire(ctx, int64(len(group))); err != nil {
		return err
	}
	defer g.erasing.Release(int64(len(group)))
	var wg sync.WaitGroup
	for _, e := range group {
		wg.Go(func() { e.proof, e.err = g.c.EraseBlock(ctx, e.cert) })
	}
	wg.Wait()
	if slices.ContainsFunc(group, func(e *blockErase) bool { return eggs.KindOf(e.err) != eggs.Unavailable }) {
		return nil
	}
	return group[0].err
}

// proofsOf returns the proofs of a span's erases in order. When some blocks could not be erased it fails with Kind
// BadDisk and the names of their disks.
func (g *Collector) proofsOf(ctx context.Context, erases []blockErase) ([]*wire.Proof, error) {
	var proofs []*wire.Proof
	var bad []eggs.DiskID
	var cause error
	for _, e := range erases {
		switch disk := eggs.DiskID(e.cert.Disk); {
		case e.err == nil:
			proofs = append(proofs, e.proof)
		case ctx.Err() != nil:
			return nil, &eggs.Error{Op: "gc.Erase", Kind: eggs.Canceled, Err: ctx.Err()}
		case g.isRetired(ctx, disk): // the shard wants no proof of such a disk
			proofs = append(proofs, &wire.Proof{Disk: e.cert.Disk, Block: e.cert.Block})
		default:
			bad = append(bad, disk)
			cause = e.err
		}
	}
	if bad == nil {
		return proofs, nil
	}
	slices.Sort(bad) // so that files with the same disks have the same reason
	return nil, &eggs.Error{
		Op: "gc.Erase", Kind: eggs.BadDisk, Disks: bad,
		Err: fmt.Errorf("blocks could not be erased: %s", eggs.KindOf(cause)),
	}
}

// isRetired reports whether a disk is permanently retired, so that its blocks need no erasing.
func (g *Collector) isRetired(ctx context.Context, d eggs.DiskID) bool {
	f, err := g.facts.Get(ctx)
	return err == nil && clusterfacts.LeavingDisks(f)[d] == clusterfacts.Retired
}
