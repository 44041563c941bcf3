package clock

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
)

// Now returns the time that this node writes into entries, and by which it decides what has expired. That is the time
// of its steady clock, or the agreed time if the two are more than clockLimit apart.
func (c *Clock) Now() eggs.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.read()
	own := c.steady.now(r)
	if agreed := c.agreedAt(r); c.hasAgreed && time.Duration(own-agreed).Abs() > clockLimit {
		return agreed
	}
	return own
}

// agreedAt returns the agreed time at a reading. The caller holds c.mu.
func (c *Clock) agreedAt(r reading) eggs.Time { return c.agreed + eggs.Time(r.running+c.steady.slept) }

// Meet compares the clock with that of a metadata node, unless any node has answered lately. A node calls it before
// each connection on which it may ask for votes, so it cannot be elected with a clock that was never compared.
func (c *Clock) Meet(ctx context.Context, cluster Cluster, node eggs.NodeID) error {
	c.mu.Lock()
	compared := c.hasAgreed && time.Since(c.agreedWhen) <= clockOld
	c.mu.Unlock()
	if compared {
		return nil
	}
	if err := c.sample(ctx, cluster, node, true); err != nil {
		return err
	}
	c.agree(cluster.Stored(), false)
	return nil
}

// agree chooses the agreed time among the steady clocks. Without answers the last choice stays, unless the node is
// alone in its cluster. stored is the result of Cluster.Stored.
func (c *Clock) agree(stored eggs.Time, alone bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.offsets) == 0 {
		c.hasAgreed = c.hasAgreed && !alone
		return
	}
	r := c.read()
	times := []eggs.Time{c.steady.now(r)}
	for _, o := range c.offsets {
		times = append(times, o.origin+eggs.Time(r.running))
	}
	var previous eggs.Time
	if c.hasAgreed {
		previous = c.agreedAt(r)
	}
	c.agreed += chooseTime(times, previous, stored) - c.agreedAt(r)
	c.hasAgreed, c.agreedWhen = true, time.Now()
}

// chooseTime returns the median of times. Of two medians it returns the one that is nearer to the latest time that the
// cluster is known to have reached. So the later one wins only against a clock that has gone back. previous is the
// agreed time so far, and stored the time of the newest entry; each is 0 if there is none.
func chooseTime(times []eggs.Time, previous, stored eggs.Time) eggs.Time {
	slices.Sort(times)
	earlier, later := times[(len(times)-1)/2], times[len(times)/2]
	reached := previous
	if stored <= later+eggs.Time(clockLimit) { // otherwise a wrong clock has written it
		reached = max(reached, stored)
	}
	if later-earlier > eggs.Time(clockLimit) && later-reached < reached-earlier {
		return later
	}
	return earlier
}
