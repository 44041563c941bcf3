package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/blockd"
	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/datadir"
	"eggsfs/wire"
)

// watchDisksEvery is how soon a disk that is mounted late or again is opened, and a copy of a disk is noticed.
const watchDisksEvery = 2 * time.Second

// diskSet decides which of the configured paths this node serves: at the start, when a disk appears later, and when
// another node serves a copy of one.
type diskSet struct {
	id        eggs.NodeID
	dir       *datadir.Dir
	peers     *peers
	enrolment *enrolment
	log       *slog.Logger
	event     func(level, text string)

	blocks *blockd.Server // set by open
	drives driveLabels

	// Set when gossip is open. find and open come before that.
	gossip *gossip.Gossip
	facts  func() *wire.Facts

	mu     sync.Mutex // held while disks are opened after the start; guards the following
	pings  diskPings
	copies map[string]error // by path: disks that another node serves
}

// find records which disk is at which path, and which of them another node serves.
func (s *diskSet) find(ctx context.Context) error {
	id := s.dir.Identity()
	s.pings = pingDisks(ctx, id.DiskPaths(), disk.PingAt)
	found := id.ReadDiskIDs(s.pings.answering(id.DiskPaths()))
	view := s.peers.atStart
	if view == nil && !id.LogExists && len(found) > 0 {
		view = s.peers.askView(ctx)
	}
	s.copies = s.findCopies(ctx, view, found)
	s.peers.atStart = nil
	for _, d := range id.Disks {
		if err := s.copies[d.Path]; err != nil && !id.LogExists {
			return &eggs.Error{Op: "node.Start", Name: d.Path, Kind: eggs.InUse, Err: &CloneError{fmt.Sprintf(
				"%v; a new node needs disks of its own", err)}}
		}
	}
	return s.dir.Update(func(id *datadir.Identity) bool {
		changed := id.ExcludeCopies(found, s.copies)
		changed = id.MatchDisks(found, s.event) || changed
		id.ReplaceRetiredDisks(s.event)
		return changed
	})
}

// configOf returns how to open a disk.
func (s *diskSet) configOf(d datadir.Disk) blockd.DiskConfig {
	want, _ := eggs.ParseNodeID(d.ID)
	if s.pings.hangs(d.Path) {
		return blockd.DiskConfig{Path: d.Path, Class: d.Class, Want: eggs.DiskID(want), Refuse: errHangsAtStart}
	}
	c := blockd.DiskConfig{
		Path: d.Path, Class: d.Class, Device: datadir.DeviceOf(s.dir.Path(), d.Path), Refuse: s.copies[d.Path],
	}
	if id := s.dir.Identity(); c.Refuse == nil && !id.Displaced(d) {
		c.Want, c.Refuse = eggs.DiskID(want), cmp.Or(id.CheckAwaited(d), d.Refusal(s.dir.Path()))
	}
	return c
}

// open opens the block services of all configured disks, with the other settings of conf.
func (s *diskSet) open(conf blockd.Config) (_ *blockd.Server, err error) {
	for _, d := range s.dir.Identity().Disks {
		conf.Disks = append(conf.Disks, s.configOf(d))
	}
	s.blocks, err = blockd.Open(conf)
	return s.blocks, err
}

// rememberIDs writes the ids of formatted and adopted disks, and the mount points of all, into the identity.
func (s *diskSet) rememberIDs() error {
	served := s.blocks.Disks()
	return s.dir.Update(func(id *datadir.Identity) (changed bool) {
		for _, st := range served {
			i := slices.IndexFunc(id.Disks, func(d datadir.Disk) bool { return d.Path == st.Path })
			if i < 0 || st.Id == 0 || st.Error != "" {
				continue
			}
			if at := s.blocks.Backing(eggs.DiskID(st.Id)).MountPoint; at != id.Disks[i].MountPoint {
				id.Disks[i].MountPoint, changed = at, true
			}
			if id.Disks[i].ID == "" {
				id.Disks[i].ID, id.Disks[i].Vacated, changed = eggs.DiskID(st.Id).String(), false, true
			}
			if adopted := eggs.DiskID(st.Id).String(); id.Lineage != nil && adopted != id.Disks[i].ID {
				changed = id.MatchDisks(map[string]string{st.Path: adopted}, s.event) || changed
			}
		}
		return changed
	})
}

// watch opens disks that appear after the start, divides the space of shared file systems, and resolves conflicts
// about a disk with other nodes.
func (s *diskSet) watch(ctx context.Context) {
	tick := time.NewTicker(watchDisksEvery)
	defer tick.Stop()
	reported := map[uint64]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.blocks.Changed():
			s.gossip.Update()
		case <-tick.C:
		}
		if err := s.openLate(ctx); err != nil {
			s.log.Warn("cannot record a disk that appeared", "err", err)
		}
		s.shareSpace()
		s.resolveConflicts(ctx, reported)
	}
}

// shareSpace divides the space of shared file systems among the disks that are known now.
func (s *diskSet) shareSpace() { shareSpace(s.blocks, s.id, s.gossip.View(), s.facts()) }

// openLate tries again to open the configured disks that are missing or have failed. It leaves copies alone, which
// must not replace their originals just because those are down.
func (s *diskSet) openLate(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	paths := slices.DeleteFunc(s.blocks.Unopened(), func(path string) bool { return s.copies[path] != nil })
	maps.Copy(s.pings, pingDisks(ctx, s.pings.answering(slices.Clone(paths)), disk.PingAt))
	if paths = s.pings.answering(paths); len(paths) == 0 {
		return nil
	}
	disks, err := s.identify(ctx, paths)
	if err != nil {
		return err
	}
	for _, d := range disks {
		if id, err := s.blocks.Attach(s.configOf(d)); err == nil { // the status shows the error
			s.announce(id, d.Path)
		}
	}
	return s.rememberIDs()
}

// identify is find for some unopened paths of a running node. It returns their records. s.mu is held.
func (s *diskSet) identify(ctx context.Context, paths []string) (disks []datadir.Disk, err error) {
	found := s.dir.Identity().ReadDiskIDs(paths)
	for path, why := range s.findCopies(ctx, s.ownView(), found) {
		s.copies[path] = why
		s.event("error", fmt.Sprintf("disk at %s is not served: %v", path, why))
	}
	err = s.dir.Update(func(id *datadir.Identity) bool {
		changed := id.ExcludeCopies(found, s.copies)
		for _, d := range id.Disks {
			if !slices.Contains(paths, d.Path) {
				found[d.Path] = d.ID
			}
		}
		changed = id.MatchDisks(found, s.event) || changed
		for _, d := range id.Disks {
			if slices.Contains(paths, d.Path) {
				disks = append(disks, d)
			}
		}
		return changed
	})
	return disks, err
}

// announce tells the cluster about a disk that was opened after the start.
func (s *diskSet) announce(id eggs.DiskID, path string) {
	s.event("info", fmt.Sprintf("disk %s at %s is now served", id, path))
	s.gossip.Update()
	s.enrolment.request()
}

// attach opens a disk at a new path, or at a configured path whose disk is not served, and remembers it.
func (s *diskSet) attach(ctx context.Context, d datadir.Disk) (eggs.DiskID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d, err := s.recordOfAdded(d)
	if err != nil {
		return 0, err
	}
	found := s.dir.Identity().ReadDiskIDs([]string{d.Path})
	if err := s.findCopies(ctx, s.ownView(), found)[d.Path]; err != nil {
		return 0, addDiskError(d.Path, eggs.InUse, err.Error())
	}
	delete(s.copies, d.Path)
	delete(s.pings, d.Path) // it has just answered, even if its predecessor still hangs
	wanted := d
	if wanted.Copy = ""; d.Copy != "" && found[d.Path] == d.Copy { // the operator puts it in place of its original
		wanted.ID = d.Copy
	}
	id, err := s.blocks.Attach(s.configOf(wanted))
	if eggs.KindOf(err) == eggs.NotExist && wanted.ID != "" {
		return 0, addDiskError(d.Path, eggs.NotExist, fmt.Sprintf("disk %s should be here: mount it, or run "+
			"'eggs disk retire --lost %[1]s' before you replace it", wanted.ID))
	}
	if err != nil {
		return 0, err
	}
	d.Copy = ""
	d.MountPoint = s.blocks.Backing(id).MountPoint
	if err := s.dir.Update(func(record *datadir.Identity) bool {
		if i := slices.IndexFunc(record.Disks, func(x datadir.Disk) bool { return x.Path == d.Path }); i >= 0 {
			record.Disks[i] = d
		} else {
			record.Disks = append(record.Disks, d)
		}
		record.MatchDisks(map[string]string{d.Path: id.String()}, s.event)
		return true
	}); err != nil {
		s.blocks.Withdraw(id, err) // it must get no blocks, since the next start would not know it
		return 0, err
	}
	return id, nil
}

// recordOfAdded returns the record with which to open an added disk. A path that expects a disk keeps expecting it,
// unless that disk is retired or absent.
func (s *diskSet) recordOfAdded(d datadir.Disk) (datadir.Disk, error) {
	disks := s.dir.Identity().Disks
	i := slices.IndexFunc(disks, func(x datadir.Disk) bool { return x.Path == d.Path })
	if i < 0 {
		if len(disks) >= config.MaxBlockServices {
			return d, addDiskError(d.Path, eggs.TooLarge,
				fmt.Sprintf("a node has at most %d disks", config.MaxBlockServices))
		}
		return d, nil
	}
	known := disks[i]
	if d.Class != eggs.ClassAny && d.Class != known.Class {
		return d, addDiskError(d.Path, eggs.Conflict, "the node has this path with another class; change its settings")
	}
	if known.Replaceable() || known.Vacated {
		known.ID, known.Retired, known.Absent, known.Vacated = "", false, false, false
	}
	return known, nil
}
