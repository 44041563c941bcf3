package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"eggsfs/blockd"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/node/datadir"
	"eggsfs/wire"
)

// watchDisksEvery is how soon a disk that is mounted late is opened, and a copy of a disk is noticed.
const watchDisksEvery = 2 * time.Second

// findDisks records which disk is at which path, and which of them another node serves.
func (n *Node) findDisks() error {
	id := n.dir.Identity()
	found := id.ReadDiskIDs(id.DiskPaths())
	if n.peerView == nil && !id.LogExists && len(found) > 0 {
		n.peerView = n.askPeers()
	}
	n.copies = n.findCopies(n.peerView, found)
	n.peerView = nil
	for _, d := range id.Disks {
		if err := n.copies[d.Path]; err != nil && !id.LogExists {
			return &eggs.Error{Op: "node.Start", Name: d.Path, Kind: eggs.InUse, Err: &CloneError{fmt.Sprintf(
				"%v; a new node needs disks of its own", err)}}
		}
	}
	return n.dir.Update(func(id *datadir.Identity) bool {
		changed := id.ExcludeCopies(found, n.copies)
		changed = id.MatchDisks(found, n.events.add) || changed
		id.ReplaceRetiredDisks(n.events.add)
		return changed
	})
}

// diskConfig returns how to open a disk.
func (n *Node) diskConfig(d datadir.Disk) blockd.DiskConfig {
	c := blockd.DiskConfig{
		Path: d.Path, Class: d.Class, Device: datadir.DeviceOf(n.cfg.Data, d.Path), Refuse: n.copies[d.Path],
	}
	if c.Refuse == nil {
		want, _ := eggs.ParseNodeID(d.ID)
		c.Want, c.Refuse = eggs.DiskID(want), d.Refusal(n.cfg.Data)
	}
	return c
}

// openDisks opens the block services. A disk that fails is shown in the status, and the others serve.
func (n *Node) openDisks() error {
	conf := blockd.Config{
		Auth: n.key.Blocks(), Node: n.id, Cluster: n.dir.Identity().ClusterID(), Reserve: n.cfg.Reserve,
		Adopt: n.diskAdopter(), Ancestor: n.dir.Identity().Lineage.First(),
		RepairRate: n.cfg.RepairRate, Scrub: scrubConfig(n),
		// Below this version a node may go back to a binary that refuses disks with segments.
		Segments: func() bool { return n.writes() >= wire.SmallFilesVersion && !n.cfg.TestBlockFiles },
		Logger:   n.log, Event: n.events.add, Admits: func(c net.Conn) bool { return n.outdated(c) == nil },
	}
	for _, d := range n.dir.Identity().Disks {
		conf.Disks = append(conf.Disks, n.diskConfig(d))
	}
	blocks, err := blockd.Open(conf)
	n.blocks = blocks
	return err
}

// rememberIDs writes the ids of newly formatted disks into the identity.
func (n *Node) rememberIDs() error {
	served := n.blocks.Disks()
	return n.dir.Update(func(id *datadir.Identity) (changed bool) {
		for _, st := range served {
			i := slices.IndexFunc(id.Disks, func(d datadir.Disk) bool { return d.Path == st.Path })
			if i >= 0 && id.Disks[i].ID == "" && st.Id != 0 && st.Error == "" {
				id.Disks[i].ID, id.Disks[i].Vacated, changed = eggs.DiskID(st.Id).String(), false, true
			}
		}
		return changed
	})
}

// watchDisks opens disks that appear after the start, divides the space of shared file systems, and resolves conflicts
// about a disk with other nodes.
func (n *Node) watchDisks(ctx context.Context) {
	tick := time.NewTicker(watchDisksEvery)
	defer tick.Stop()
	reported := map[uint64]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := n.openLateDisks(); err != nil {
			n.log.Warn("cannot record a disk that appeared", "err", err)
		}
		shareSpace(n.blocks, n.id, n.gossip.View(), n.router.Facts())
		n.resolveDiskConflicts(ctx, reported)
	}
}

// openLateDisks tries again to open the configured disks that could not be opened so far. It leaves copies alone, which
// must not replace their originals just because those are down.
func (n *Node) openLateDisks() error {
	n.disksMu.Lock()
	defer n.disksMu.Unlock()
	paths := slices.DeleteFunc(n.blocks.Unopened(), func(path string) bool { return n.copies[path] != nil })
	if len(paths) == 0 {
		return nil
	}
	disks, err := n.identifyDisks(paths)
	if err != nil {
		return err
	}
	for _, d := range disks {
		if id, err := n.blocks.Attach(n.diskConfig(d)); err == nil { // the status shows the error
			n.announceDisk(id, d.Path)
		}
	}
	return n.rememberIDs()
}

// identifyDisks is findDisks for some unopened paths of a running node. It returns their records. n.disksMu is held.
func (n *Node) identifyDisks(paths []string) (disks []datadir.Disk, err error) {
	found := n.dir.Identity().ReadDiskIDs(paths)
	for path, why := range n.findCopies(n.ownView(), found) {
		n.copies[path] = why
		n.events.add("error", fmt.Sprintf("disk at %s is not served: %v", path, why))
	}
	err = n.dir.Update(func(id *datadir.Identity) bool {
		changed := id.ExcludeCopies(found, n.copies)
		for _, d := range id.Disks {
			if !slices.Contains(paths, d.Path) {
				found[d.Path] = d.ID
			}
		}
		changed = id.MatchDisks(found, n.events.add) || changed
		for _, d := range id.Disks {
			if slices.Contains(paths, d.Path) {
				disks = append(disks, d)
			}
		}
		return changed
	})
	return disks, err
}

// announceDisk tells the cluster about a disk that was opened after the start.
func (n *Node) announceDisk(id eggs.DiskID, path string) {
	n.events.add("info", fmt.Sprintf("disk %s at %s is now served", id, path))
	n.gossip.Update()
	n.enrolAgain()
}

// readOnlyProblems reports the read-only disks that are not retired.
func readOnlyProblems(me string, st *wire.NodeStatus) (all []*wire.Problem) {
	for _, d := range st.Disks {
		if d.ReadOnly == "" || d.Error != "" || clusterfacts.Disk(st.Facts, d.Id).GetRetired() {
			continue
		}
		id, why := display.ShortID(d.Id), client.PlainCause(d.ReadOnly)
		all = append(all, &wire.Problem{
			What: fmt.Sprintf("disk %s (%s) of node %s is read-only: %s", d.Path, id, me, why),
			Doing: "its blocks are still read, but it takes no new ones and erases none; repair it and restart the " +
				"node, or run 'eggs disk drain " + id + "' and then 'eggs disk retire " + id + "'",
		})
	}
	return all
}

// inodeProblems reports the disks that have no free inodes, for which 'df' still shows free space.
func inodeProblems(me string, disks []*wire.DiskStatus) (all []*wire.Problem) {
	for _, d := range disks {
		if d.NoInodes {
			all = append(all, &wire.Problem{
				What:  fmt.Sprintf("disk %s of node %s is full: its file system has no free inodes", d.Path, me),
				Doing: "each large block needs an inode ('df -i'); enlarge the file system, remove files, or add disks",
			})
		}
	}
	return all
}
