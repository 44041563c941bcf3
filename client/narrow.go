package client

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// Waits of a span that finds too few disks.
const (
	noSpaceWait = 500 * time.Millisecond // between requests for disks
	factsWait   = 2 * time.Second        // for the coordinator's facts about disks
)

// shortageLasts reports whether a short wait will not bring as many disks as the span needs.
func (u *spanUpload) shortageLasts(ctx context.Context) bool {
	c, need := u.file.c, u.enc.Layout.Parity.Blocks()
	if c.shortages.Persists(need) {
		return true
	}
	if u.disksSoon(ctx) >= need {
		return false
	}
	c.shortages.MarkPermanent(need)
	return true
}

// disksSoon counts the disks that may soon accept a block of the span: those that can now, and those of nodes that may
// be restarting, which the coordinator has not marked as silent yet.
func (u *spanUpload) disksSoon(ctx context.Context) (n int) {
	ctx, cancel := context.WithTimeout(ctx, factsWait)
	defer cancel()
	facts, err := u.file.c.Facts(ctx)
	if err != nil {
		return 2 * eggs.MaxParity // unknown
	}
	cluster := u.file.c.rpc.Map()
	gone := make(map[uint64]bool)
	for _, d := range facts.GetDisks() {
		gone[d.Id] = d.Retired || d.NoWrite || d.Draining || d.SilentSince != 0
		if !gone[d.Id] && cluster.Disk(eggs.DiskID(d.Id)) == nil {
			n++
		}
	}
	for _, d := range cluster.Routes.Disks {
		if !gone[d.Id] && (!cluster.Reachable(eggs.DiskID(d.Id)) || u.fits(d)) {
			n++
		}
	}
	return n
}

// fits reports whether a disk can take a block of the span, as far as the cluster map tells.
func (u *spanUpload) fits(d *wire.RouteDisk) bool {
	return d.Writable && d.Free >= uint64(u.enc.Layout.BlockSize()) &&
		(u.class.Class == eggs.ClassAny || uint8(d.Class) == u.class.Class)
}

// usableDisks counts the disks that can take a block of the span now, without those to avoid.
func (u *spanUpload) usableDisks(avoid []eggs.DiskID) (n int) {
	cluster := u.file.c.rpc.Map()
	for _, d := range cluster.Routes.Disks {
		id := eggs.DiskID(d.Id)
		if cluster.Reachable(id) && u.fits(d) && !slices.Contains(avoid, id) {
			n++
		}
	}
	return n
}

// narrow re-encodes the span for fewer disks. It returns false if the span cannot become narrower.
func (u *spanUpload) narrow(failed []eggs.DiskID) (ok bool, err error) {
	most := u.enc.Layout.Parity.Blocks() - 1 // the leader has just refused that many
	p, ok := u.class.Parity.Fit(min(most, u.usableDisks(u.file.c.blocks.Unwritable())))
	if !ok {
		p, ok = u.class.Parity.Fit(min(most, u.usableDisks(failed)))
	}
	if !ok {
		return false, nil
	}
	l, err := erasure.Plan(u.size, p, u.file.content.cell())
	if err != nil {
		return false, err
	}
	enc, err := u.encode(l)
	if err != nil {
		return false, err
	}
	u.enc.Release()
	u.enc = enc
	u.file.c.log.Debug("a span is written narrower than its policy", "file", u.file.ID(), "offset", u.off, "parity", p,
		"policy", u.class.Parity)
	return true, nil
}
