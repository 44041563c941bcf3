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
	if err := n.dir.Update(func(id *datadir.Identity) bool {
		released := id.StopAwaiting(path, facts)
		return id.MarkRetired(facts) || released
	}); err != nil {
		return err
	}
	if text := datadir.CreationWarning(n.cfg.Data, path); text != "" {
		reply.Warnings = append(reply.Warnings, text)
	}
	// With the request's context, a canceled request would miss that the disk is a copy.
	id, err := n.disks.attach(n.ctx, datadir.Disk{Path: path, Class: uint8(r.Class), Added: true})
	if err != nil {
		return err
	}
	n.disks.announce(id, path)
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
	case reply.Disk == nil:
		return addDiskError(path, eggs.BadDisk, "the disk is retired, and no file needs it; empty it to use it again")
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
