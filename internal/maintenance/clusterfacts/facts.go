// Package clusterfacts gives background work read-only access to the cluster's durable facts: whether a disk keeps its
// blocks, which protocol all nodes speak, whether a policy was set. The coordinator (package cdc) owns the facts.
package clusterfacts

import (
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxAge is how long the coordinator's response is cached. What callers rely on, that a disk is retired or draining,
// still holds a few seconds later.
const maxAge = 5 * time.Second

// Cache returns its node's copy of the facts, or fetches them from the coordinator. It is safe for concurrent use.
type Cache struct {
	c     client.Operator
	local func() *wire.Facts

	turn  chan struct{} // holds a token while the next two are used. Unlike a mutex, a caller can give up waiting
	known *wire.Facts
	asked time.Time
}

// NewCache returns a cache that reads from local or, when that is nil, from the coordinator.
func NewCache(c client.Operator, local func() *wire.Facts) *Cache {
	return &Cache{c: c, local: local, turn: make(chan struct{}, 1)}
}

// Get returns the facts, which the caller must not modify.
func (c *Cache) Get(ctx context.Context) (*wire.Facts, error) {
	if c.local != nil {
		return c.local(), nil
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, &eggs.Error{Op: "clusterfacts.Get", Kind: eggs.Canceled, Err: ctx.Err()}
	}
	if c.known != nil && time.Since(c.asked) < maxAge {
		return c.known, nil
	}
	facts, err := Fetch(ctx, c.c)
	if err == nil {
		c.known, c.asked = facts, time.Now()
	}
	return facts, err
}

// Fetch reads the facts from the coordinator.
func Fetch(ctx context.Context, c client.Operator) (*wire.Facts, error) {
	ans, err := c.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
	return ans.GetFacts(), err
}

// Leaving says why blocks leave a disk.
type Leaving int

// A disk stays, is emptied while it can be read, is rebuilt until it returns, or is permanently retired.
const (
	Stays Leaving = iota
	Draining
	Absent
	Retired
)

// String returns the reason as one word.
func (l Leaving) String() string { return [...]string{"in use", "draining", "absent", "retired"}[l] }

// Dead reports whether the disk's blocks no longer count towards the redundancy of their spans.
func (l Leaving) Dead() bool { return l >= Absent }

// LeavingDisks returns the disks that blocks leave, and why. A disk of a draining node is draining.
func LeavingDisks(f *wire.Facts) map[eggs.DiskID]Leaving {
	drained := make(map[uint64]bool)
	for _, n := range f.GetNodes() {
		drained[n.Id] = n.Draining
	}
	out := make(map[eggs.DiskID]Leaving)
	for _, d := range f.GetDisks() {
		switch {
		case d.Retired:
			out[eggs.DiskID(d.Id)] = Retired
		case d.Absent:
			out[eggs.DiskID(d.Id)] = Absent
		case d.Draining || drained[d.Node]:
			out[eggs.DiskID(d.Id)] = Draining
		}
	}
	return out
}
