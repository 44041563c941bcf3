package datadir

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/wire"
)

// Limits of the free space for log and state. Blocks leave the reserve free. So when less than half of the reserve is
// left, names, small files or other programs have taken it.
const (
	shortPart = 20 // at most one part in so many of the file system is kept for removals
	warnPart  = 15 // per cent free below which the status warns, where log and state have a file system of their own
)

// Space is the space on the data directory's file system, in bytes.
type Space struct {
	Free, Capacity uint64
	own            bool // no disk for blocks shares it; only determined while the space is low

	Oversized []eggs.GroupID // their snapshots did not fit lately
}

// MinFree returns the bytes that are kept for removals.
func (s Space) MinFree(reserve uint64) uint64 { return min(reserve/2, s.Capacity/shortPart) }

// Short reports whether the log takes only removals from now on. Removals need the log too, and so does a start.
func (s Space) Short(reserve uint64) bool {
	return s.Capacity > 0 && s.Free < s.MinFree(reserve)
}

// Low reports whether the space is below the warning level, and no disk for blocks shares it.
func (s Space) Low() bool { return s.own && s.low() }

func (s Space) low() bool { return s.Free*100 < s.Capacity*warnPart }

// Problem reports that the space for log and state runs out. It is nil while there is enough.
func (s Space) Problem(me, data string, reserve uint64) *wire.Problem {
	left := fmt.Sprintf("%s of %s are left for log and state of node %s, in %s",
		humanize.IBytes(s.Free), humanize.IBytes(s.Capacity), me, data)
	switch {
	case s.Short(reserve):
		return &wire.Problem{
			Code: "data-full", Subject: me,
			What: "only " + left,
			Doing: "free up space there, or enlarge the file system; when most replicas of a group are low on " +
				"space, it accepts only removals",
		}
	case len(s.Oversized) > 0:
		return &wire.Problem{
			Code: "replica-too-large", Subject: me,
			What: fmt.Sprintf("a replica of group %s did not fit: %s", s.Oversized[0], left),
			Doing: "free up space there, or enlarge the file system; for an hour, or until the node restarts, " +
				"it gets only replicas that no other node can take",
		}
	case s.Low():
		return &wire.Problem{
			Code: "data-low-space", Subject: me,
			What:  left,
			Doing: "free up space there, or enlarge the file system, before metadata and small files run out of space",
		}
	}
	return nil
}

// Space reads the space on the data directory's file system. The zero value means that it can't be read.
func (d *Dir) Space() Space {
	space, err := disk.SpaceAt(d.path)
	if err != nil {
		return Space{}
	}
	s := Space{Free: space.Free, Capacity: space.Capacity}
	if s.low() {
		pool := disk.BackingOf(d.path).Pool
		inPool := func(x Disk) bool { return disk.BackingOf(x.Path).Pool == pool }
		s.own = !slices.ContainsFunc(d.Identity().Disks, inPool)
	}
	return s
}
