package whole

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/gc"
)

// fullPercent is how full the disks of some seeds are when an incident begins.
const fullPercent = 90

func runsFull(seed uint64) bool { return seed%3 == 2 }

// fillScratch writes scratch files until the disks are so full, or refuse even small ones. From then on writes may be
// refused, until the cluster has recovered. The job ends, since none of its calls may fail.
func (y *years) fillScratch(percent int) {
	y.endJob()
	y.tight = true
	if y.scratch == nil {
		dir, err := y.client.Mkdir(y.ctx, eggs.Root, "scratch", client.CreateOptions{Mode: 0o755})
		y.must(err)
		y.scratch = &fileSet{name: "scratch", dir: dir.ID}
	}
	for size := largeFileBytes; size > smallSpanBytes && y.meanFill() < percent; {
		f, err := y.writeFile(y.scratch.dir, fmt.Sprint(len(y.scratch.files)), size)
		if errors.Is(err, eggs.NoSpace) {
			size /= 4
			continue
		}
		y.must(err)
		y.scratch.files = append(y.scratch.files, f)
	}
	y.event("%d scratch files; per cent used: %s", len(y.scratch.files), y.fills())
}

func (y *years) meanFill() int {
	sum := 0
	for _, d := range y.disks {
		sum += max(fillOf(d), 0)
	}
	return sum / len(y.disks)
}

// fillOf returns how full a disk is in per cent, or -1 if it is unplugged.
func fillOf(d *testDisk) int {
	space, err := disk.SpaceAt(d.path())
	if err != nil {
		return -1
	}
	return health.Fill(space.Free-min(space.Free, diskReserve), space.Capacity)
}

// purgeScratch deletes the scratch files, as `eggs rm` and `eggs gc --now` do. That must let users write again, also
// after repair has taken its share.
func (y *years) purgeScratch() {
	set := y.scratch
	if set == nil {
		return
	}
	y.checkNoLoss([]*fileSet{set})
	y.deleteSet(set)
	y.must(y.client.Rmdir(y.ctx, eggs.Root, set.name))
	report, err := gc.NewCollector(gc.Config{Client: y.client}).CollectNow(y.ctx, eggs.Root, set.name)
	y.holds(purgeHelps, err)
	y.scratch = nil
	time.Sleep(reactionTime)
	y.event("purged: %s; per cent used: %s", report, y.fills())
	_, err = y.writeFile(eggs.Root, "probe", outageFileBytes)
	y.holds(purgeHelps, err)
	y.must(y.client.Unlink(y.ctx, eggs.Root, "probe", 0))
}

func (y *years) fillDuringOutage() {
	y.nodeAway(pick(y.model, y.Servers))
	time.Sleep(reactionTime)
	y.fillScratch(100)
}

// hasUnavailableFiles asks the status. While other nodes are full, scratch files may be crowded on one, and can be read
// only after its return.
func (y *years) hasUnavailableFiles() bool {
	sent, err := y.notification()
	y.must(err)
	return slices.Contains(codesOf(sent), "files-unavailable")
}
