package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/wire"
)

// Bits of PutNode.mask and PutDisk.mask.
const (
	maskDraining     = 1
	maskLost         = 4
	maskDiskDraining = 2
)

const memberLimit = 2 * time.Minute // for one change of the facts, during other faults

// retryCDC sends a request to the coordinator until it succeeds.
func retryCDC(ctx context.Context, c *client.Client, r *wire.CdcRequest) error {
	ctx, cancel := context.WithTimeout(ctx, memberLimit)
	defer cancel()
	for {
		_, err := c.CDC(ctx, r)
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func putNode(n *wire.NodeFact, mask uint32) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{Node: n, Mask: mask}}}
}

func putDisk(d *wire.DiskFact, mask uint32) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{Disk: d, Mask: mask}}}
}

// drain drains a node for a while, or a disk if there are too few nodes.
func (t *target) drain(rng *rand.Rand) (string, func() error) {
	routes := t.client.Routes()
	var what string
	var put func(on bool) *wire.CdcRequest
	if len(t.Servers) > 3 {
		n := routes.Nodes[rng.IntN(len(routes.Nodes))]
		what = "node at " + n.Address
		put = func(on bool) *wire.CdcRequest { return putNode(&wire.NodeFact{Id: n.Id, Draining: on}, maskDraining) }
	} else {
		d := routes.Disks[rng.IntN(len(routes.Disks))]
		what = "disk " + eggs.DiskID(d.Id).String()
		put = func(on bool) *wire.CdcRequest {
			return putDisk(&wire.DiskFact{Id: d.Id, Draining: on}, maskDiskDraining)
		}
	}
	err := retryCDC(t.ctx, t.client, put(true))
	return what, endUnless(err, func() error { return retryCDC(t.ctx, t.client, put(false)) })
}

// idAt returns the id of the member at a server's address, or 0. It ignores the member with id other.
func (r *run) idAt(ctx context.Context, s *Server, other uint64) (uint64, error) {
	a, err := r.client.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
	if err != nil {
		return 0, err
	}
	for _, n := range a.Facts.Nodes {
		if n.Address == s.host.IP+ownPort && n.Id != other && !n.Removed {
			return n.Id, nil
		}
	}
	return 0, nil
}

// replace has one node lose all its data and come back as a new member, in one of three runs.
func (r *run) replace(ctx context.Context) error {
	rng := rand.New(rand.NewPCG(r.o.Seed, 6))
	if rng.IntN(3) != 0 {
		return nil
	}
	// What was written while a node was away has too many blocks on the others. None of them can be lost before those
	// blocks are spread again.
	if err := r.fsckUntil(ctx, func(f *fsck.Report) error {
		if notes := strings.Join(f.Notes, "; "); strings.Contains(notes, "crowd") {
			return fmt.Errorf("no node can be done without: %s", notes)
		}
		return nil
	}); err != nil {
		return err
	}
	s := r.cluster.Servers[rng.IntN(len(r.cluster.Servers))]
	old, err := r.idAt(ctx, s, 0)
	if err != nil {
		return err
	}
	r.logf("%s loses everything, and was %s", s, eggs.NodeID(old))
	if err := r.cluster.Kill([]*Server{s}); err != nil {
		return err
	}
	if err := os.RemoveAll(s.data); err != nil {
		return err
	}
	if err := s.Start(); err != nil {
		return err
	}
	for end := time.Now().Add(memberLimit); ; time.Sleep(100 * time.Millisecond) {
		id, err := r.idAt(ctx, s, old)
		if id != 0 {
			r.logf("%s is %s", s, eggs.NodeID(id))
			break
		}
		if time.Now().After(end) {
			return fmt.Errorf("%s is no member again after %s: %w", s, memberLimit, err)
		}
	}
	if err := retryCDC(ctx, r.client, putNode(&wire.NodeFact{Id: old, Lost: true}, maskLost)); err != nil {
		return err
	}
	if err := r.cluster.Ready(); err != nil {
		return err
	}
	return r.fsck(ctx)
}
