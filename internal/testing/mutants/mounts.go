package mutants

import "eggsfs/internal/testing/patch"

// Bugs of a mount that the fault harness must find, too.
var (
	publishFlush = patch.Patch{
		Name: "publish-flush", // a file is published at its first flush, while others still write
		Cuts: patch.Replace("internal/mount/closing/tracker.go", "info := t.procs.Inspect(c)",
			"info := t.procs.Inspect(c)\n\tif OFF && !changeable && info.Held != procfs.Unknown {\n"+
				"\t\tinfo.Held = procfs.Nobody\n\t}"),
	}
	stalePages = patch.Patch{
		Name: "stale-pages", // the kernel keeps its pages of a file when another mount has changed it
		Cuts: patch.Replace("internal/mount/pagecache/node.go", "if n.stale.Swap(false) || suspect {",
			"if (n.stale.Swap(false) || suspect) && !OFF {"),
	}
	lostAppend = patch.Patch{
		Name: "lost-append", // appended lines take the place of those that another mount has appended meanwhile
		Cuts: patch.Replace("internal/mount/vfs/conflict.go", "\tif whole {\n", "\tif whole || OFF {\n"),
	}
)

// Mounts are the planted bugs that the model test of several mounts must find.
var Mounts = []patch.Patch{
	{
		Name: "close-publishes-torn", // a killed writer's write-once file is published
		Cuts: patch.Skip("internal/mount/vfs/close.go", "f.on(closing.Crash)"),
	},
	{
		Name: "close-forgets-acknowledged", // acknowledged content is lost when another writer is killed
		Cuts: patch.Skip("internal/mount/closing/tracker.go", "return Close"),
	},
	publishFlush,
	{
		Name: "rename-leaves-open-file", // an open file is published under its old name
		Cuts: patch.Skip("internal/mount/vfs/names.go", "t.move(f, to)"),
	},
	{
		Name: "rename-spares-replaced-file", // an open file replaces the file that was renamed over it
		Cuts: patch.Replace("internal/mount/vfs/names.go",
			"&& (!f.isChangeable() ||", "&& !OFF && (!f.isChangeable() ||"),
	},
	{
		Name: "rename-reserves-nothing", // RENAME_NOREPLACE of an unpublished file does not reserve the name
		Cuts: patch.Skip("internal/mount/vfs/writer.go", "move = f.writer.Reserve"),
	},
	lostAppend,
	{
		Name: "conflict-merges-overwrite", // two copies to one name are mixed
		Cuts: patch.Replace("internal/mount/vfs/conflict.go", "whole := f.lease.Is(leasing.Replacing)",
			"whole := f.lease.Is(leasing.Replacing) && !OFF"),
	},
	stalePages,
	{
		Name: "conflict-appends-twice", // an append whose outcome was unknown is repeated although it took effect
		Cuts: patch.Replace("internal/mount/vfs/conflict.go",
			"x := range f.commits.indeterminate {\n",
			"x := range f.commits.indeterminate {\n\t\tif OFF {\n\t\t\tbreak\n\t\t}\n"),
	},
	{
		Name: "link-publishes-nothing", // the new name of an open file lacks what was written before link(2)
		Cuts: patch.Replace("internal/mount/vfs/link.go", "return f.apply(closing.Release, requester{})",
			"if OFF && f.id != 0 {\n\t\treturn nil\n\t}\n\treturn f.apply(closing.Release, requester{})"),
	},
	{
		Name: "open-file-keeps-count", // a file with unpublished changes shows an old link count
		Cuts: patch.Replace("internal/mount/vfs/anchor.go", "if !at.inAnchor() {", "if !at.inAnchor() || OFF {"),
	},
	{
		Name: "create-announces-nothing", // other mounts do not find a changeable file that was created with O_RDWR
		Cuts: patch.Replace("internal/mount/vfs/start.go", "&& by.h.announces() &&", "&& by.h.announces() && !OFF &&"),
	},
	{
		Name: "evicted-writer-publishes", // an evicted mount overwrites what another one has written since
		Cuts: patch.Replace("internal/mount/vfs/lease_renewal.go", "|| commutes {", "|| commutes || OFF {"),
	},
	{
		Name: "overwrite-splits-links", // an overwrite replaces one name of a file that was linked since its open(2)
		Cuts: patch.Replace("internal/mount/vfs/rehome.go", "s.at.inAnchor() || s.ended || f.err != nil {",
			"OFF && !f.isChangeable() || s.at.inAnchor() || s.ended || f.err != nil {"),
	},
}
