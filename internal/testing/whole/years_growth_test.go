package whole

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/membership"
)

// checkGrowth lets a node join that is three times as large, and drains an old one. Users first write most of what df
// offers. The drain is refused then or leaves no file at risk, and it succeeds after a purge.
func (y *years) checkGrowth() {
	y.event("---- growth")
	old := pick(y.model, y.Servers)
	s, err := y.add()
	y.must(errors.Join(err, s.Shift(y.skipped)))
	s.disks, s.backups = 0, y.Servers[1].backups
	y.diskSize *= 3
	for range y.disksEach {
		y.newDisk(s, eggs.ClassAny)
	}
	y.diskSize /= 3
	y.must(y.Ready())
	y.awaitAllDisks()
	y.fillSafeSpace()
	if !y.drain(old) {
		y.purgeScratch()
		if !y.drain(old) {
			y.holds(drainIsSafe, errors.New("it is refused although the disks that stay have space"))
		}
	}
	y.awaitNoRisk(drainIsSafe)
	y.checkRedundancy()
	y.checkNoLoss(y.sets)
}

// fillSafeSpace writes scratch files until df offers less than a few of them.
func (y *years) fillSafeSpace() {
	const margin = 8 * largeFileBytes // disks count as full when less than a block is free
	y.fillScratch(0)
	for {
		time.Sleep(reactionTime) // for the cluster map
		space, err := y.client.StatFS(y.ctx)
		y.must(err)
		y.event("df offers %d bytes; per cent used: %s", space.Available(), y.fills())
		if space.Available() < margin {
			break
		}
		for range space.Available() / 2 / largeFileBytes {
			f, err := y.writeFile(y.scratch.dir, fmt.Sprint(len(y.scratch.files)), largeFileBytes)
			y.holds(dfIsSafe, err)
			y.scratch.files = append(y.scratch.files, f)
		}
	}
	y.awaitNoRisk(dfIsSafe)
	sent, err := y.notification()
	y.must(err)
	if !slices.Contains(codesOf(sent), health.CodeLowSpace) {
		y.holds(isAnnounced, fmt.Errorf("the safe space ends, and the notification has %v", codesOf(sent)))
	}
}

func (y *years) awaitNoRisk(property string) {
	y.await(property, func() error {
		sent, err := y.notification()
		if codes := codesOf(sent); slices.Contains(codes, "files-at-risk") || slices.Contains(codes, "files-uncounted") {
			return fmt.Errorf("the notification has %v", codes)
		}
		return err
	})
}

// drain does what `eggs node drain` does, and reports false if that is refused.
func (y *years) drain(s *Server) bool {
	v, err := membership.Read(y.ctx, y.client)
	y.must(err)
	f, err := v.FindNode(eggs.NodeID(y.nodeOf(s)).String())
	y.must(err)
	err = v.DrainNode(y.ctx, f, false)
	y.event("drain of %s: %v", s, err)
	if r, ok := errors.AsType[*membership.Refusal](err); ok && r.Reason == membership.PutsFilesAtRisk {
		return false
	}
	y.must(err)
	var disks []uint64
	for _, d := range v.DisksOf(f.Id) {
		disks = append(disks, uint64(d))
	}
	y.awaitEmpty(disks...)
	y.event("drained; per cent used: %s", y.fills())
	return true
}
