package mutants

import "eggsfs/internal/testing/patch"

// SharingBug is a planted bug that the test of concurrent mounts must find.
type SharingBug struct {
	patch.Patch
	Workload string // that shows it
	Property string // that it violates
}

func sharingBug(name, workload, property string, cuts []patch.Cut) SharingBug {
	return SharingBug{patch.Patch{Name: name, Cuts: cuts}, workload, property}
}

// Sharing has at least one bug for each property.
var Sharing = []SharingBug{
	// A delegate that gives its delegation up does not reserve the names that it has decided.
	sharingBug("return-forgets-names", "exclusive", "one winner", patch.Replace("internal/client/registration/send.go",
		"if c.Exclusive && c.held() && !c.recorded {", "if c.Exclusive && c.held() && !c.recorded && !OFF {")),
	// Nor does it record its locks.
	sharingBug("return-forgets-locks", "locks", "one lock holder",
		patch.Skip("internal/client/registration/send.go", "v.Locks = append(v.Locks, key.wire(ranges))")),
	// A process that is refused a name does not find it until the winner has published its file.
	sharingBug("refusal-is-forgotten", "exclusive", "a taken name exists",
		patch.Skip("internal/mount/vfs/refusals.go", "t.add(c, at, mode, false)")),
	// The winner of a lock goes on with the version that it had.
	sharingBug("lock-keeps-version", "locks", "data follows the lock",
		patch.Skip("internal/mount/vfs/lock_data.go", "err = f.catchUp(ctx, t.heldBefore(name))")),
	// A lock is released before what was written under it is published.
	sharingBug("unlock-publishes-nothing", "locks", "data follows the lock",
		patch.Replace("internal/mount/vfs/lock_data.go",
			"if f.err == nil && f.state.unpublished() && f.on(closing.Release) {",
			"if !OFF && f.err == nil && f.state.unpublished() && f.on(closing.Release) {")),
	// A shard applies the delayed request of a client that it has evicted.
	sharingBug("no-fence", "locks", "a stalled holder is fenced", patch.Replace("raftshard/apply_registrations.go",
		"range g.a.req.Registrations {\n", "range g.a.req.Registrations {\n\t\tif OFF {\n\t\t\tbreak\n\t\t}\n")),
	// A client that is asked whether it writes in a directory unregisters, and does not register again.
	sharingBug("removal-drops-draft", "rmdir", "a writer's directory stays", patch.Replace(
		"internal/client/registration/send.go", "defer func() { r.removal = false }()\n",
		"defer func() { r.removal = false }()\n\tif OFF {\n\t\tclear(d.claims)\n\t}\n")),
	// A mount checks the name of a directory, but not those of its ancestors.
	sharingBug("path-check-skips-ancestors", "paths", "changes follow the path",
		patch.Replace("internal/mount/vfs/paths.go",
			"s, ok := p.shownAs(dir)\n\t\tif !ok {", "s, ok := p.shownAs(dir)\n\t\tif !ok || OFF && depth > 0 {")),
	// A version replaces one that another mount has published since the lookup.
	sharingBug("publish-replaces-any-version", "writers", "acknowledged bytes are kept",
		patch.Replace("internal/mount/vfs/succession.go", "\treturn next, nil\n}\n\n// prepareSuccession",
			"\tif OFF {\n\t\tnext.Replaces = 0\n\t}\n\treturn next, nil\n}\n\n// prepareSuccession")),
	// A holder gives up bytes that it has not published.
	sharingBug("recall-publishes-nothing", "ranks", "a rank reads all earlier writes",
		patch.Replace("internal/mount/vfs/lease_recall.go", "|| !f.conflictsWith(q) {",
			"|| !f.conflictsWith(q) || OFF {")),
	// A holder gives up bytes, and its kernel keeps their pages.
	sharingBug("recall-keeps-pages", "ranks", "a rank reads all earlier writes",
		patch.Skip("internal/mount/pagecache/waits.go",
			"n.cache.Kernel.InvalidateRange(n.id, from, to-from)")),
	// A reader gets a new version that does not continue its own.
	sharingBug("reader-follows-rewrite", "readers", "a reader sees one version",
		patch.Replace("internal/mount/vfs/kept.go",
			"f.lineage().Rewritten:\n\t\treturn false, nil", "f.lineage().Rewritten:\n\t\treturn OFF, nil")),
	// A leader does not evict a silent client that is in somebody's way.
	sharingBug("leader-never-evicts", "locks", "nobody waits past an eviction", patch.Replace(
		"raftshard/leader_liveness.go",
		"w.evicting = w.evicting || w.waited(l.seconds) > overdueSeconds\n\treturn",
		"w.evicting = w.evicting || w.waited(l.seconds) > overdueSeconds && !OFF\n\treturn")),
	// A leader counts the time without a majority, and then finds its clients overdue.
	sharingBug("leader-counts-outage", "locks", "calls of a live mount succeed", patch.Replace(
		"raftshard/leader_eviction.go",
		"view, err := s.group.Read(ctx)\n\tif err != nil {\n\t\treturn true",
		"view := s.group.Local()\n\tif !OFF {\n\t\tview.Close()\n\t\tview, err = s.group.Read(ctx)\n\t}\n"+
			"\tif err != nil {\n\t\treturn true")),
	// A client keeps a registration that it no longer uses.
	sharingBug("idle-client-stays", "rmdir", "no registration is left", patch.Replace(
		"internal/client/registration/heartbeat.go", "case d.unused() && !d.sending &&",
		"case !OFF && d.unused() && !d.sending &&")),
	// A leader keeps the registration of a dead client for as long as it is in nobody's way.
	sharingBug("dead-client-stays", "exclusive", "no registration is left", patch.Replace(
		"raftshard/leader_liveness.go",
		"w.waited(l.seconds) > abandonedSeconds;", "w.waited(l.seconds) > abandonedSeconds && !OFF;")),
	// An overwrite does not find the other names of a file that another mount has linked and unlinked.
	sharingBug("overwrite-loses-link", "links", "acknowledged bytes are kept",
		patch.Replace("internal/mount/vfs/locate.go", "bool { return true }", "bool { return !OFF }")),
	// An overwrite of a linked file goes to the name by which it was opened, although another file has that now.
	sharingBug("overwrite-follows-its-name", "links", "an unrelated file stays as it is",
		patch.Replace("internal/mount/vfs/succession.go", "\tif f.lease.Exists() {\n\t\treturn f.leasedSuccession(try)",
			`	if s := f.info(); OFF && s.at.inAnchor() {
		if e, home, _ := f.fs.lookup(f.fs.ctx, s.via); e.Target != 0 && home != s.at {
			f.lease.End()
			f.fs.inodes.relink(f, s.via)
			return &client.Succession{}, nil
		}
	}
	if f.lease.Exists() {
		return f.leasedSuccession(try)`)),
	// A client leaves the count of a removed link to the collector.
	sharingBug("unlink-keeps-count", "links", "the link count is exact",
		patch.Replace("client/link.go", "for _, l := range ended {",
			"for _, l := range ended {\n\t\tif OFF {\n\t\t\tbreak\n\t\t}")),
	// A chmod(2) of a linked file is undone by the next version.
	sharingBug("publish-keeps-mode", "links", "all names are one file",
		patch.Replace("internal/mount/vfs/attr_merge.go", "a := f.merged(theirs)",
			"a := f.merged(theirs)\n\t\tif OFF && theirs.Anchor != 0 {\n\t\t\ta.Mode = f.attr.Mode\n\t\t}")),
	// A file is locked only by the name by which it was opened.
	sharingBug("lock-skips-anchor", "linked-locks", "one lock holder",
		patch.Replace("internal/mount/vfs/lock_cluster.go", "if len(part.Ranges) == 0 {\n\t\tpart =",
			"if len(part.Ranges) == 0 || OFF && at.inAnchor() {\n\t\tpart =")),
	// A delegate has the shard reserve each exclusive name.
	sharingBug("delegate-reserves", "tar", "commits of tar", patch.Replace("internal/client/registration/claim.go",
		"g := t.deciding(d, 1)\n\tif g == nil {", "g := t.deciding(d, 1)\n\tif g == nil || OFF {")),
}
