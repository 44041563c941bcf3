package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/datadir"
	"eggsfs/wire"
)

// addDisk answers AddDisk. When it succeeds, the disk is served, remembered in node.json and recorded in the facts.
func (n *Node) addDisk(ctx context.Context, r *wire.AddDisk) (wire.Message, error) {
	reply := &wire.AddDiskReply{}
	if err := n.tryAddDisk(ctx, r, reply); err != nil {
		return &wire.AddDiskReply{Error: wire.ErrorOf(err)}, nil
	}
	return reply, nil
}

func (n *Node) tryAddDisk(ctx context.Context, r *wire.AddDisk, reply *wire.AddDiskReply) error {
	if n.dir.Identity().Lineage.IsDrill() {
		return addDiskError(r.Path, eggs.Invalid, "a restore drill has no disks")
	}
	if !filepath.IsAbs(r.Path) || r.Class > uint32(eggs.ClassFlash) {
		return addDiskError(r.Path, eggs.Invalid, "expected an absolute path, and a known class")
	}
	path := filepath.Clean(r.Path)
	if err := datadir.CheckDiskPath(n.cfg.Data, path); err != nil {
		return err
	}
	facts, err := n.queryFacts(ctx) // without a majority, fail before anything is changed
	if err != nil {
		return err
	}
	if text := datadir.CreationWarning(n.cfg.Data, path); text != "" {
		reply.Warnings = append(reply.Warnings, text)
	}
	id, err := n.attachDisk(datadir.Disk{Path: path, Class: uint8(r.Class), Added: true})
	if err != nil {
		return err
	}
	n.announceDisk(id, path)
	for _, d := range n.blocks.Disks() {
		if d.Path == path {
			reply.Disk = d
		}
	}
	for _, shared := range n.dir.Identity().SharedDevices() {
		if slices.Contains(shared.Paths, path) {
			reply.Warnings = append(reply.Warnings, shared.String())
		}
	}
	switch {
	case reply.Disk.Error != "":
		return addDiskError(path, eggs.BadDisk, "the disk was added, but accepts no blocks: "+reply.Disk.Error)
	case reply.Disk.ReadOnly != "":
		return cmp.Or(n.enrolDisk(ctx, facts, reply.Disk), addDiskError(path, eggs.BadDisk,
			"the disk was added and can be read, but accepts no blocks: "+reply.Disk.ReadOnly))
	case clusterfacts.Disk(facts, uint64(id)).GetRetired():
		reply.Warnings = append(reply.Warnings, fmt.Sprintf("disk %s is retired: its blocks can be read, but it "+
			"gets no new ones", id))
	}
	return n.enrolDisk(ctx, facts, reply.Disk)
}

func addDiskError(path string, kind eggs.Kind, text string) error {
	return &eggs.Error{Op: "node.AddDisk", Name: path, Kind: kind, Err: errors.New(text)}
}

// attachDisk opens a disk at a new path, or at a configured path that could not be opened so far, and remembers it.
func (n *Node) attachDisk(d datadir.Disk) (eggs.DiskID, error) {
	n.disksMu.Lock()
	defer n.disksMu.Unlock()
	d, err := n.recordOfAdded(d)
	if err != nil {
		return 0, err
	}
	found := n.dir.Identity().ReadDiskIDs([]string{d.Path})
	if err := n.findCopies(n.ownView(), found)[d.Path]; err != nil {
		return 0, addDiskError(d.Path, eggs.InUse, err.Error())
	}
	delete(n.copies, d.Path)
	wanted := d
	if wanted.Copy = ""; d.Copy != "" && found[d.Path] == d.Copy { // the operator puts it in place of its original
		wanted.ID = d.Copy
	}
	id, err := n.blocks.Attach(n.diskConfig(wanted))
	if err != nil {
		return 0, err
	}
	d.Copy = ""
	if err := n.dir.Update(func(record *datadir.Identity) bool {
		if i := slices.IndexFunc(record.Disks, func(x datadir.Disk) bool { return x.Path == d.Path }); i >= 0 {
			record.Disks[i] = d
		} else {
			record.Disks = append(record.Disks, d)
		}
		record.MatchDisks(map[string]string{d.Path: id.String()}, n.events.add)
		return true
	}); err != nil {
		n.blocks.Withdraw(id, err) // it must get no blocks, since the next start would not know it
		return 0, err
	}
	return id, nil
}

// recordOfAdded returns the record with which to open an added disk. A path that expects a disk keeps expecting it,
// unless that disk is retired.
func (n *Node) recordOfAdded(d datadir.Disk) (datadir.Disk, error) {
	disks := n.dir.Identity().Disks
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
	if known.Retired || known.Vacated {
		known.ID, known.Retired, known.Vacated = "", false, false
	}
	return known, nil
}
