package client

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// NameHold says how clients keep a name, which need not have a file yet.
type NameHold struct{ Reserved, Locked bool }

// NameHold returns what the directory's shard has recorded for a name. It omits what a delegate has decided by itself,
// and the registrations that are overdue, which the next exclusive operation evicts. It is zero unless SharesLocks.
func (c *Client) NameHold(ctx context.Context, dir eggs.InodeID, name string) (hold NameHold, err error) {
	if !c.SharesLocks() {
		return hold, nil
	}
	locksName := func(l *wire.NameLocks) bool { return l.Name == name }
	all, err := c.registrations.List(ctx, dir, 0)
	for _, r := range all {
		if time.Duration(r.SilentSeconds)*time.Second >= wire.RegistrationOverdue {
			continue
		}
		hold.Reserved = hold.Reserved || slices.Contains(r.Reserved, name) || slices.Contains(r.Writing, name)
		hold.Locked = hold.Locked || slices.ContainsFunc(r.Locks, locksName)
	}
	return hold, fail("NameHold", dir, name, err)
}

// NameHold returns zero: nobody keeps a name of a snapshot.
func (readOnlyView) NameHold(context.Context, eggs.InodeID, string) (NameHold, error) {
	return NameHold{}, nil
}
