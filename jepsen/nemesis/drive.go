package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"eggsfs/eggs"
	"eggsfs/jepsen/slowdisk"
)

// driveKinds are faults of emulated block devices. Unlike diskKinds they lie below the kernel's caches, which go on
// answering. Each lasts until the cluster's reaction is checked (drive_watch.go).
var driveKinds = []Kind{
	{
		"slow-disk", "one hard disk is 4 to 12 times slower; the status must not say that it hangs",
		Drives | Many, "drive", slowDisk,
	},
	{
		"hanging-disk", "one hard disk completes nothing; the status must name it, and writes must avoid it",
		Drives | Many, "drive", hangingDisk,
	},
	{
		"stalled-data-directory", "the device of a leader's data directory completes nothing; changes must go on",
		Drives | Many, "drive", stalledDataDirectory,
	},
}

// NodeDrives are the emulated devices of a node.
type NodeDrives struct {
	Data   *slowdisk.Disk // without delays, like flash
	Blocks []*slowdisk.Disk
}

func (t *Target) blockDrive(rng *rand.Rand) *slowdisk.Disk {
	disks := t.Drives[t.alive(rng)[0].Index].Blocks
	return disks[rng.IntN(len(disks))]
}

func slowDisk(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	d, factor := t.blockDrive(rng), float64(4+rng.IntN(9))
	return t.breakDrive(ctx, driveFault{
		disk: d, what: fmt.Sprintf("%s, %g times", d.Dir, factor), observe: driveWatch.slow,
		begin: func() error { return d.Dilate(factor) }, end: func() error { return d.Dilate(1) },
	})
}

func hangingDisk(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	d := t.blockDrive(rng)
	return t.breakDrive(ctx, driveFault{
		disk: d, what: d.Dir, begin: d.Hang, end: d.Resume,
		observe: func(w driveWatch, ctx context.Context) (string, error) { return w.hanging(ctx, d.Dir) },
	})
}

// stalledDataDirectory hits the leader of the coordinator or of the root's shard. The probe's changes need both.
func stalledDataDirectory(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	group := []eggs.GroupID{eggs.CDCGroup, eggs.GroupID(eggs.Root.Shard())}[rng.IntN(2)]
	n, err := t.leader(group)
	if err != nil {
		return nil, err
	}
	d := t.Drives[n.Index].Data
	return t.breakDrive(ctx, driveFault{
		disk: d, what: fmt.Sprintf("%s, the leader of group %s", n.Name(), group), begin: d.Hang, end: d.Resume,
		observe: driveWatch.stalled,
	})
}

type driveFault struct {
	disk       *slowdisk.Disk
	what       string
	begin, end func() error
	observe    func(driveWatch, context.Context) (string, error)
}

func (t *Target) breakDrive(ctx context.Context, f driveFault) (*activeFault, error) {
	called := time.Now()
	p, err := newProbe(ctx, t.Cluster)
	if err != nil {
		return nil, err
	}
	w := driveWatch{observer: p, timed: !t.Untimed}
	_, err = f.disk.TakeCounters()
	if err := errors.Join(err, f.begin()); err != nil {
		return nil, errors.Join(err, p.close())
	}
	var counted error
	return &activeFault{
		what: f.what, delay: time.Since(called),
		observe: func() (string, error) { return f.observe(w, ctx) },
		met: func() uint64 {
			var c slowdisk.Counters
			c, counted = f.disk.TakeCounters()
			return uint64(c.Requests + c.Held)
		},
		heal: func() error { return errors.Join(counted, f.end(), w.recovered(ctx), p.close()) },
	}, nil
}
