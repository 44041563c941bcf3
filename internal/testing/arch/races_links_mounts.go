package arch

// mountLinkRaces are those of hard links with the open files and the locks of mounts.
var mountLinkRaces = []Race{
	{
		"another mount links a log and removes its name", "internal/mount/vfs",
		"TestLinkAndUnlinkOfOpenFile/changeable=true",
		"findFile finds a file that has lost its name by its anchor",
		cut("internal/mount/vfs/locate.go", "at.inAnchor() || known == 0 {", "at.inAnchor() || known == 0 || OFF {"),
	},
	{
		"another mount links a file and removes its name between the two OPENs of an overwrite", "internal/mount/vfs",
		"TestLinkAndUnlinkDuringOpen",
		"findReplaced asks the overwritten version for its anchor",
		cut("internal/mount/vfs/succession.go", "if !failed && !at.inAnchor() && e.Target != last {",
			"if !OFF && !failed && !at.inAnchor() && e.Target != last {"),
	},
	{
		"an overwrite is published after the first link", "internal/mount/vfs", "TestFirstLinkDuringOverwrite",
		"the publish names the version that it replaces",
		cut("internal/mount/vfs/succession.go", "} else if isOwn && try >= maxSiblingRaces {",
			"} else if OFF || isOwn && try >= maxSiblingRaces {"),
	},
	{
		"a first link between the lookup and the unlink of an open file", "internal/mount/vfs",
		"TestFirstLinkBeforeUnlink",
		"recoverName looks for the anchor of a file whose name this mount has removed",
		cut("internal/mount/vfs/rehome.go", "if s.Standing != claim.Unlinked ||",
			"if OFF || s.Standing != claim.Unlinked ||"),
	},
	{
		"a first link between the lookup and the unlink of a file that is locked later", "internal/mount/vfs",
		"TestFirstLinkBeforeUnlink/changeable=false",
		"movedTo looks for the anchor of a file whose name this mount has removed",
		off("internal/mount/vfs/lock_identity.go", "to, err = fs.findHome(ctx, id)"),
	},
	{
		"a lock is won after the first link", "internal/mount/vfs", "TestLockWonAfterFirstLink",
		"acquire looks for the file's names again after each grant",
		cut("internal/mount/vfs/lock_share.go", "if err := t.catchUp(ctx, w); err != nil {\n\t\t\treturn nil, err",
			"if err := t.catchUp(ctx, w); err != nil || OFF {\n\t\t\treturn nil, err"),
	},
	{
		"a locked file gets a second name", "internal/mount/vfs", "TestLocksMoveBeforeSecondName",
		"anchorSource adds the linker's locks to the anchor before AddLink",
		cut("internal/mount/vfs/link.go", "if len(next.names) == 0 ||", "if OFF || len(next.names) == 0 ||"),
	},
	{
		"a file is locked while one request anchors and links it", "internal/mount/vfs", "TestLockDuringShortLink",
		"holdBack makes the lock wait",
		off("internal/mount/vfs/link_locks.go", "t.firstLinks.Store(l, nil)"),
	},
	{
		"the linker leases the new anchor between the steps of a first link", "client", "TestLookupDuringFirstLink",
		"the last step recalls the linker's own leases",
		cut("cdc/holders.go", "if stage == stageLast &&", "if !OFF && stage == stageLast &&"),
	},
	{
		"another mount links a file before its first linker has moved its locks", "internal/mount/vfs",
		"TestIndeterminateAnchor",
		"checkAnchored refuses a second name while locks are only at the first",
		cut("internal/mount/vfs/link.go", "if name.inAnchor() || t.areLocal() {",
			"if OFF || name.inAnchor() || t.areLocal() {"),
	},
	{
		"two versions of a linked file are opened by different names", "internal/mount/vfs",
		"TestVersionsOfLinkShareLocks",
		"attempt merges what is open at one home before it grants a lock",
		cut("internal/mount/vfs/locks.go", "if t.fs.inodes.twinOf(w.file) != nil {",
			"if t.fs.inodes.twinOf(w.file) != nil && !OFF {"),
	},
	{
		"the name of an open file becomes a link of another file before a lock", "internal/mount/vfs",
		"TestLockAfterNameBecameOtherLink",
		"findNewest accepts a linked file only if it is the same file",
		cut("internal/mount/vfs/rehome.go", "case home.inAnchor():", "case home.inAnchor() && !OFF:"),
	},
	{
		"a lock is won after the file was linked and its name replaced", "internal/mount/vfs",
		"TestLockWonAfterLinkAndReplacement",
		"findNewest asks the open version for its anchor",
		cut("internal/mount/vfs/rehome.go", "case own.inAnchor():", "case own.inAnchor() && !OFF:"),
	},
	{
		"the name of a new changeable file becomes a link", "internal/mount/vfs", "TestNewFileMeetsLink",
		"mayJoin lets a new file only append to a linked one",
		cut("internal/mount/vfs/rehome.go", "if theirs.Anchor == 0 {", "if theirs.Anchor == 0 || OFF {"),
	},
	{
		"a link is replaced between the two OPENs of an overwrite", "internal/mount/vfs", "TestOTruncOfReplacedLink",
		"the draft is found by its via, too",
		off("internal/mount/nodes/retry.go", "t.anonymous.Put(o.Via, a)"),
	},
	{
		"a linked file is published after a lock beside it was evicted", "internal/mount/vfs",
		"TestEvictedLockBesideLink",
		"send checks the locks in the directory of the via",
		cut("internal/mount/vfs/publish.go", "if err := f.checkViaLocks(); err != nil {",
			"if err := f.checkViaLocks(); err != nil && !OFF {"),
	},
}
