package sim

import (
	"fmt"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// empty removes everything, waits until no policy keeps any of it, and fails if something is left (41).
func (w *World) empty() {
	c := w.client(900)
	defer c.Close()
	c.clear(eggs.Root, true)
	for _, n := range w.nodes {
		n.startMaintenanceEvery(emptyInterval, false)
	}
	w.awaitCollection(c, w.left)
}

// emptyInterval is how often the background work runs while the simulation waits for hours.
const emptyInterval = 20 * time.Minute

// awaitCollection fails unless list is empty within a day.
func (w *World) awaitCollection(c *actor, list func() []string) {
	for range 24 {
		if !backoff.Sleep(w.ctx, time.Hour) {
			return
		}
		for _, g := range w.all() { // a group's time advances only with entries
			if g.id != eggs.CDCGroup {
				_, err := c.Shard(w.ctx, eggs.ShardID(g.id))
				c.checkError("nothing", err)
			}
		}
		if len(list()) == 0 {
			w.inspect()
			return
		}
	}
	if w.over() {
		return
	}
	left := list()
	w.fault(41, "%d things are left, such as %s", len(left), strings.Join(left[:min(len(left), 8)], ", "))
}

// clear removes the content of a directory, and makes it keep nothing. A root, also of a volume, cannot inherit that.
func (c *actor) clear(dir eggs.InodeID, isRoot bool) {
	if isRoot {
		c.checkError("set policy", c.SetPolicy(c.w.ctx, dir, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	} else {
		c.checkError("set policy", c.SetPolicy(c.w.ctx, dir, nil, 1))
	}
	entries, _, _, err := c.ReadDir(c.w.ctx, dir, 0, 10_000, false)
	c.checkError("list", err)
	for _, e := range entries {
		switch {
		case strings.HasPrefix(e.Name, volumePrefix):
			c.clear(e.Target, true)
			err = c.RemoveVolume(c.w.ctx, dir, e.Name)
			if eggs.KindOf(err) == eggs.Conflict && strings.Contains(err.Error(), "has the snapshot") {
				continue // until the call after its removal
			}
		case e.Target.IsDir():
			c.clear(e.Target, false)
			err = c.Rmdir(c.w.ctx, dir, e.Name)
		default:
			err = c.Unlink(c.w.ctx, dir, e.Name, e.Target)
		}
		if err != nil && !c.w.over() {
			c.w.fault(41, "%v %q can't be removed: %v", dir, e.Name, err)
		}
	}
}

// left lists what still exists, except the root.
func (w *World) left() (all []string) {
	for _, g := range w.all() {
		tables := "despftzjrhBlvwgbunRCGNEKU"
		if g.id == eggs.CDCGroup {
			tables = "\x02\x03\x08\x0a\x0b\x0c"
		}
		r := g.now()
		if g.id != eggs.CDCGroup {
			all = append(all, surplusOfEpochs(g.id, r, nil)...)
		}
		for _, table := range []byte(tables) {
			each(r, table, func(k, v []byte) {
				switch text := fmt.Sprintf("%s in group %v", printKey(k), g.id); {
				case table != 'd':
					all = append(all, text)
				case u64(k[1:]) != uint64(eggs.Root):
					d := record[raftshard.DirectoryRecord](v)
					all = append(all, fmt.Sprintf("%s (%v; %v)", text, d, record[wire.Policies](d.Policies)))
				}
			})
		}
	}
	for _, d := range w.disks {
		if w.retired(d.id) {
			continue
		}
		d.mu.Lock()
		for id := range d.blocks {
			all = append(all, fmt.Sprintf("block %v on disk %v", id, d.id))
		}
		d.mu.Unlock()
	}
	return all
}
