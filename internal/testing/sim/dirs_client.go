package sim

import (
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// dirsClient creates directories, moves them into each other, removes and restores them, under names that others use
// too. The invariants check the tree.
func (c *actor) dirsClient(changes int) {
	ctx := c.w.ctx
	for range changes {
		if !c.think() {
			return
		}
		dir, name := c.anyDir(), string(rune('p'+c.to(5)))
		what, err := "", error(nil)
		switch n := c.to(16); {
		case n < 5:
			what = "mkdir"
			var a client.Attr
			token := c.token()
			a, err = c.Mkdir(ctx, dir, name, client.CreateOptions{UID: uint32(token)})
			if c.noteCreate(token, err); err == nil {
				c.w.mu.Lock()
				c.w.volumes.dirs[c.home] = append(c.w.volumes.dirs[c.home], a.ID)
				c.w.mu.Unlock()
			}
		case n < 9:
			what = "move"
			err = c.Rename(ctx, dir, c.dirIn(dir, name), c.strayDir(), string(rune('p'+c.to(5))), c.to(4) == 0)
		case n < 12:
			what = "rmdir"
			err = c.removeDir(dir, c.dirIn(dir, name))
		case n < 14:
			if target := c.strayDir(); target != eggs.Root {
				what = "resurrect"
				err = c.ResurrectDir(ctx, target, dir, name)
			}
		case n < 15 && dir == c.home: // the policies of a volume's root stay as they are
			c.makeOrRemoveVolume()
		case n < 15:
			what = "set policy"
			err = c.setSomePolicy(dir)
		default:
			what = "move within"
			err = c.Exchange(ctx, dir, c.dirIn(dir, name), name)
		}
		c.checkError(what, err)
	}
}

// removeDir usually names its target, as a mount does. Within one shard it is then one verb, or else a transaction of
// one step, as for a client of release 0.10.
func (c *actor) removeDir(dir eggs.InodeID, name string) error {
	way := c.to(5)
	if way == 0 {
		return c.Rmdir(c.w.ctx, dir, name)
	}
	e, err := c.Lookup(c.w.ctx, dir, name)
	switch {
	case err != nil:
	case way > 1 && e.Target.IsDir() && e.Target.Shard() == dir.Shard():
		_, err = c.Shard(c.w.ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Unlink{
			Unlink: &wire.Unlink{Dir: uint64(dir), Name: name, Target: uint64(e.Target), Directory: true},
		}})
	default:
		_, err = c.CDC(c.w.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_Rmdir{
			Rmdir: &wire.Rmdir{Dir: uint64(dir), Name: name, Target: uint64(e.Target)},
		}})
	}
	return err
}

// dirIn returns the name of a directory in dir, or the given name if there is none.
func (c *actor) dirIn(dir eggs.InodeID, name string) string {
	entries, _, _, err := c.ReadDir(c.w.ctx, dir, 0, 100, false)
	c.checkError("list", err)
	var dirs []string
	for _, e := range entries {
		if e.Target.IsDir() && len(e.Name) == 1 { // longer names are those of other clients
			dirs = append(dirs, e.Name)
		}
	}
	if len(dirs) == 0 {
		return name
	}
	return pick(c.stream, dirs)
}

// setSomePolicy changes a directory's snapshot retention, unless the run retains everything, or its span policy, which
// the simulation ignores. It never changes the root's snapshot policy, whose default retains everything for a day.
func (c *actor) setSomePolicy(dir eggs.InodeID) error {
	p := pick(c.stream, []*wire.Policies{
		{Inline: &wire.InlinePolicy{MaxSize: uint32(c.to(eggs.MaxInline))}},
		{Stripe: &wire.StripePolicy{CellSize: uint32(1+c.to(9)) * eggs.CellAlign}},
		{Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: uint64(1 + c.to(eggs.MaxSpan)), D: 2, P: 1}}}},
	})
	if !c.w.keepsAll && dir != eggs.Root && c.to(2) == 0 {
		p = &wire.Policies{Snapshot: &wire.SnapshotPolicy{
			KeepForNs: int64(c.next() % 5e9), KeepVersions: uint32(c.to(3)),
		}}
		if c.to(3) == 0 {
			return c.SetPolicy(c.w.ctx, dir, nil, 1)
		}
	}
	return c.SetPolicy(c.w.ctx, dir, p, 0)
}
