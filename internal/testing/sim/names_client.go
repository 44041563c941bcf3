package sim

import (
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/wire"
)

// namesClient contends with others for a few names in one directory, and records every response. Report.CheckHistory
// then checks linearizability, which a lost response, a change applied twice or a reappearing name violates.
func (c *actor) namesClient(dir eggs.InodeID, changes int) {
	for range changes {
		if !c.think() {
			return
		}
		c.operation(dir, c.nameOperation)
		if !c.holds {
			continue
		}
		for range c.to(6) {
			backoff.Sleep(c.w.ctx, time.Duration(c.next()%uint64(4*time.Millisecond)))
			c.w.awake(c.id, c.next())
			c.operation(dir, c.lookName)
		}
	}
}

// operation does an operation on some name, and records it.
func (c *actor) operation(dir eggs.InodeID, do func(eggs.InodeID, *history.Event) error) {
	e := history.Event{
		Workload: "names", Process: int(c.id), Key: dir.String(), Name: pick(c.stream, check.Names),
		Value: c.token(), Begin: int64(c.w.now()),
	}
	token := e.Value
	err := do(dir, &e)
	c.noteCreate(token, err)
	if e.Op == "" {
		return // nothing was done that can be checked
	}
	c.checkError(e.Op, err)
	e.End = int64(c.w.now())
	switch k := eggs.KindOf(err); {
	case err == nil:
		e.Outcome = history.OK
	case k == eggs.Indeterminate:
		e.Outcome = history.Unknown
	default:
		e.Outcome, e.Kind = history.Fail, k.String()
	}
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	c.w.history = append(c.w.history, e)
	if c.holds && e.Op == "lookup" {
		c.w.lookups.all++
		if e.End == e.Begin {
			c.w.lookups.known++
		}
	}
}

// nameOperation does one operation and records which it was.
func (c *actor) nameOperation(dir eggs.InodeID, e *history.Event) error {
	ctx, o := c.w.ctx, client.CreateOptions{UID: uint32(e.Value)}
	switch c.to(16) {
	case 0, 1, 2, 3:
		e.Op = "create"
		replaced, err := c.create(dir, e.Name, e.Value, false)
		e.Flag = replaced != 0
		return err
	case 4:
		e.Op = "excl"
		if err := c.change(dir, &wire.Verb{Verb: &wire.Verb_Reserve{
			Reserve: &wire.Reserve{Dir: uint64(dir), Name: e.Name},
		}}); err != nil {
			return err
		}
		if c.to(4) > 0 {
			_, err := c.create(dir, e.Name, e.Value, true)
			return err
		}
		if err := c.change(dir, &wire.Verb{Verb: &wire.Verb_Release{
			Release: &wire.Release{Dir: uint64(dir), Name: e.Name},
		}}); err != nil {
			return err
		}
		return eggs.Canceled
	case 5:
		e.Op = "symlink"
		_, err := c.Symlink(ctx, dir, e.Name, "elsewhere", o)
		return err
	case 6, 7:
		e.Op = "mkdir"
		_, err := c.Mkdir(ctx, dir, e.Name, o)
		return err
	case 8, 9:
		e.Op = "unlink"
		return c.Unlink(ctx, dir, e.Name, 0)
	case 10:
		e.Op = "rmdir"
		return c.Rmdir(ctx, dir, e.Name)
	case 11, 12:
		e.Op, e.Flag = "rename", c.to(3) == 0
		for e.To = e.Name; e.To == e.Name; {
			e.To = pick(c.stream, check.Names)
		}
		return c.Rename(ctx, dir, e.Name, dir, e.To, e.Flag)
	case 13:
		return c.list(dir, e)
	}
	return c.lookName(dir, e)
}

func (c *actor) lookName(dir eggs.InodeID, e *history.Event) error {
	e.Op, e.Value = "lookup", 0
	found, err := c.Lookup(c.w.ctx, dir, e.Name)
	switch {
	case eggs.KindOf(err) == eggs.NotExist:
		return nil
	case err == nil:
		e.Value = uint64(found.Attr.UID)
	}
	return err
}

func (c *actor) list(dir eggs.InodeID, e *history.Event) error {
	entries, _, _, err := c.ReadDir(c.w.ctx, dir, 0, 100, true)
	e.List = map[string]uint64{}
	for _, x := range entries {
		if x.Attr == nil {
			return nil // the entry was removed while the list was read
		}
		e.List[x.Name] = uint64(x.Attr.UID)
	}
	e.Op, e.Name = "list", ""
	return err
}
