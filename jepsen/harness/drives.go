package harness

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/slowdisk"
)

func (r *run) hasDrives() bool { return r.needs&nemesis.Drives != 0 }

// checkDrives refuses options that don't work on emulated disks.
func (r *run) checkDrives() error {
	if !r.hasDrives() {
		return nil
	}
	if !r.o.Brief || r.o.Keep {
		return errors.New("harness: emulated disks are neither inspected nor kept: use --brief, and not --keep")
	}
	for _, kind := range r.o.Nemeses {
		if nemesis.Want([]string{kind})&nemesis.Drives == 0 {
			return fmt.Errorf("harness: faults of emulated disks check reactions that %s would change", kind)
		}
	}
	return nil
}

// startDrives puts each data directory and each disk on an emulated device. Every third seed declares no class.
func (r *run) startDrives(ctx context.Context, dir string) (byNode []nemesis.NodeDrives, err error) {
	if !r.hasDrives() {
		return nil, nil
	}
	each, class := 1+r.disksPerNode(), ",class=hdd"
	if r.o.Seed%3 == 0 {
		class = ""
	}
	if r.drives, err = slowdisk.Start(ctx, slowdisk.Config{Dir: dir, Disks: each * r.o.Nodes}); err != nil {
		return nil, err
	}
	for i, n := range r.cluster.Nodes() {
		own := r.drives.Disks[i*each:][:each]
		drives := nemesis.NodeDrives{Data: own[0], Blocks: own[1:]}
		n.Data = filepath.Join(drives.Data.Dir, "data")
		for _, d := range drives.Blocks {
			n.Args = append(n.Args, "--disk", d.Dir+class)
			err = errors.Join(err, d.Dilate(1))
		}
		byNode = append(byNode, drives)
	}
	return byNode, err
}
