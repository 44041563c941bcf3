package controller

import (
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/internal/backoff"
)

// lockCheckInterval is how soon work stops when its lock is in doubt. Another controller can take it 10 s later.
const lockCheckInterval = time.Second

// lock gives a call the exclusive use of a volume. It returns a context that also ends if the lock may be lost.
func (c *Controller) lock(ctx context.Context, id, activity string) (held context.Context, unlock func(), err error) {
	return c.lockFor(ctx, ctx, id, activity)
}

// lockFor is lock for work whose context is not that of the call, which only limits the wait.
//
// It excludes this controller's other calls, and then other controllers, with a file lock on the volume's name. The old
// pod on a partitioned host would otherwise go on with a copy into a volume that is already in use.
func (c *Controller) lockFor(call, work context.Context, id, activity string) (context.Context, func(), error) {
	unlock, err := c.lockLocally(call, id, activity)
	if err != nil || !dnsLabel.MatchString(id) { // no volume has such an id
		return work, unlock, err
	}
	other, err := c.client.SetLocks(call, c.records.dir, id, client.Flock, []client.LockRange{{Write: true}})
	if other != nil {
		err = plugin.InProgress("an operation of another controller, on " + other.Host + ",")
	}
	if err != nil {
		unlock()
		return nil, nil, err
	}
	held, cancel := context.WithCancel(work)
	go c.watchLocks(held, cancel)
	return held, func() {
		// The client completes a release by itself if this wait ends.
		_, _ = c.client.SetLocks(held, c.records.dir, id, client.Flock, nil)
		cancel()
		unlock()
	}, nil
}

// lockLocally precedes every use of the cluster by a call.
func (c *Controller) lockLocally(ctx context.Context, name, activity string) (unlock func(), err error) {
	if err := c.Ready(ctx); err != nil {
		return nil, err
	}
	return c.locks.Lock(ctx, name, activity)
}

// watchLocks calls lost as soon as the cluster has not confirmed the controller's locks in time.
func (c *Controller) watchLocks(held context.Context, lost func()) {
	noWait, cancel := context.WithCancel(held)
	cancel()
	for c.client.CheckLocks(noWait, c.records.dir) == nil {
		if !backoff.Sleep(held, lockCheckInterval) {
			return
		}
	}
	lost()
}
