package treesync

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// find looks up a directory of the destination. It returns nil if there is none, or if it is skipped.
func (a *applier) find(ctx context.Context, d *directory) *client.Attr {
	var have *client.Attr
	var err error
	if !d.parent.empty {
		have, err = a.lookup(ctx, d.parent.id, d.name)
	}
	if have != nil && !have.ID.IsDir() {
		have = nil
	}
	if err == nil {
		err = a.checkVolume(d, have)
	}
	if err != nil {
		a.skip(ctx, d, err)
		return nil
	}
	if have != nil {
		d.id = have.ID
	}
	return have
}

func (a *applier) skip(ctx context.Context, d *directory, why error) {
	d.skipped = true
	d.parent.occupied.Store(true)
	a.report(ctx, Keep, &d.Change, why)
}

// checkVolume refuses to mix up volumes: their keys would reach other tenants' files. The caller chooses the root.
func (a *applier) checkVolume(d *directory, have *client.Attr) error {
	switch {
	case d.stays:
	case have != nil && d.source != nil && (d.Path == "" || a.isOriginal(have, d.source)):
	case have != nil && have.IsVolume():
		return refusal(eggs.Permission, "it is a volume that the source does not have here, and is left as it is")
	case d.source != nil && d.source.IsVolume() && !a.FlattenVolumes && !a.Mirror:
		return errWasVolume
	}
	return nil
}

var errWasVolume = refusal(eggs.Permission, "it was a volume: create that again, and restore it by itself")

// findOrCreate is the enter of writeEntries.
func (a *applier) findOrCreate(ctx context.Context, d *directory) {
	a.noteDir(d)
	if a.postpone(&d.Change, d.parent.refusal) {
		d.refusal = d.parent.refusal
		return
	}
	if have := a.find(ctx, d); have != nil {
		changed, err := a.setCommonTags(ctx, d, have)
		if listedLater := a.DryRun && !hasAttrs(have, d.source); err != nil || changed && !listedLater {
			a.report(ctx, Update, &d.Change, err)
		}
		return
	}
	if d.skipped {
		return
	}
	if !a.DryRun {
		made, err := mkdir(ctx, a.Client, d.parent.id, d.name, a.createOptions(d.source), a.copiedTags(d.source))
		if a.postpone(&d.Change, err) {
			d.refusal = err
			return
		}
		if err != nil {
			a.skip(ctx, d, err)
			return
		}
		d.id, d.empty = made.ID, true
	}
	a.reportPolicies(UncopiedLimits(d.Path, a.copiedTags(d.source)))
	a.report(ctx, Create, &d.Change, nil)
}

// mkdir creates a directory with those of some tags that any client key may set.
func mkdir(
	ctx context.Context, c *client.Client, dir eggs.InodeID, name string, o client.CreateOptions, p *wire.Policies,
) (client.Attr, error) {
	made, err := c.Mkdir(ctx, dir, name, o)
	if err == nil {
		common, _ := policyChanges(nil, p, true)
		err = common.send(ctx, c, made.ID)
	}
	if shards := p.GetShards(); err == nil && shards != nil { // it must precede the subdirectories
		_ = c.SetPolicy(ctx, made.ID, &wire.Policies{Shards: shards}, 0) // tried again with the reserved tags
	}
	return made, err
}

// MakeDir creates an empty directory with the attributes and policies of another one, which must not be a volume. It is
// for the missing parents of a Destination.
func MakeDir(ctx context.Context, c *client.Client, dir eggs.InodeID, name string, like *client.Attr) (
	eggs.InodeID, error,
) {
	if like.IsVolume() {
		return 0, errWasVolume
	}
	made, err := mkdir(ctx, c, dir, name, createOptions(like), like.Policies)
	if _, reserved := policyChanges(nil, like.Policies, true); err == nil {
		err = reserved.send(ctx, c, made.ID)
	}
	if err != nil {
		return 0, err
	}
	return made.ID, setAttrs(ctx, c, &made, like)
}

// finishDirs sets the attributes and the quotas of directories, whose entries no longer change.
func (a *applier) finishDirs(ctx context.Context) {
	a.pass(ctx, visitor{
		wants: func(c *Change) bool { return c.New.ID.IsDir() },
		enter: func(ctx context.Context, d *directory) {
			have := a.find(ctx, d)
			if have == nil {
				if !d.skipped && !a.DryRun {
					a.skip(ctx, d, refusal(eggs.NotExist, "it was removed meanwhile"))
				}
				return
			}
			_, reserved := a.policiesFor(d, have)
			var err error
			wrongAttrs := !hasAttrs(have, d.source)
			if wrongAttrs && !a.DryRun {
				err = setAttrs(ctx, a.Client, have, d.source)
			}
			if err == nil && !a.DryRun {
				err = reserved.send(ctx, a.Client, d.id)
			}
			differs := wrongAttrs || !reserved.isEmpty()
			if err != nil || differs && d.Old.ID != 0 { // otherwise it has been reported as created
				a.report(ctx, Update, &d.Change, err)
			}
		},
	})
}

// removeEntries removes either the entries that are in the way of others, or the rest.
func (a *applier) removeEntries(ctx context.Context, displaced bool) {
	if a.keepsSurplus.Load() {
		return
	}
	a.pass(ctx, visitor{
		wants: func(c *Change) bool {
			if c.Kind == Removed {
				return c.displaced == displaced || displaced && c.IsDir()
			}
			return c.Old.ID.IsDir()
		},
		enter: func(ctx context.Context, d *directory) {
			a.find(ctx, d)
			d.skipped = d.skipped || a.keptDirs[d.Path]
		},
		file: a.unlink,
		leave: func(ctx context.Context, d *directory) {
			if d.Kind == Removed && d.displaced == displaced && d.id != 0 && !d.stays {
				a.rmdir(ctx, d)
			}
		},
	})
}

func (a *applier) unlink(ctx context.Context, e *entry) {
	if e.parent.id == 0 {
		return
	}
	var err error
	if !a.DryRun {
		err = a.Client.Unlink(ctx, e.parent.id, e.name, 0)
	}
	if kind := eggs.KindOf(err); kind == eggs.NotExist || kind == eggs.IsDir { // an earlier run has removed it
		return
	}
	if err != nil {
		e.parent.occupied.Store(true)
	}
	a.report(ctx, Remove, &e.Change, err)
}

func (a *applier) rmdir(ctx context.Context, d *directory) {
	if d.occupied.Load() { // the cause has been reported
		d.parent.occupied.Store(true)
		return
	}
	var err error
	if !a.DryRun {
		err = errkind.IgnoreNotExist(a.Client.Rmdir(ctx, d.parent.id, d.name))
	}
	if eggs.KindOf(err) == eggs.NotEmpty && a.Mirror { // nobody else can change a replica
		if err = a.removeGatewayEntries(ctx, d.id); err == nil {
			err = a.Client.Rmdir(ctx, d.parent.id, d.name)
		}
	}
	if eggs.KindOf(err) == eggs.NotEmpty {
		err = refusal(eggs.NotEmpty, "it has files that are new or still being written, or an entry "+
			fileattr.GatewayDir+" of the S3 gateway")
	}
	if err != nil {
		d.parent.occupied.Store(true)
	}
	a.report(ctx, Remove, &d.Change, err)
}

// removeGatewayEntries removes what an S3 gateway has left in a directory before that became part of a replica.
func (a *applier) removeGatewayEntries(ctx context.Context, dir eggs.InodeID) error {
	for e, err := range client.Entries(ctx, a.Client, dir) {
		switch {
		case err != nil || !fileattr.BelongsToGateway(e.Name):
		case e.Target.IsDir():
			if err = a.Client.RemoveAll(ctx, e.Target); err == nil {
				err = a.Client.Rmdir(ctx, dir, e.Name)
			}
		default:
			err = a.Client.Unlink(ctx, dir, e.Name, e.Target)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
