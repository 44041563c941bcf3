// Package quota is a client's view of the quotas under which it writes: the usage that their directories last reported,
// plus what the client has linked since, plus the growth of its open files.
//
// It sends no requests of its own, and knows no names. A check waits for the cluster only before it fails.
package quota

import (
	"context"
	"fmt"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
)

// MaxAge is the age from which a check refreshes a quota's usage in the background. It costs each writing client one
// query per second and quota.
const MaxAge = time.Second

// Usage is what something is charged in a quota.
type Usage struct{ Bytes, Files int64 }

// Plus returns the sum.
func (u Usage) Plus(o Usage) Usage { return Usage{u.Bytes + o.Bytes, u.Files + o.Files} }

// Minus returns the difference.
func (u Usage) Minus(o Usage) Usage { return Usage{u.Bytes - o.Bytes, u.Files - o.Files} }

// Report is the limit and the usage of a directory's subtree. A limit of 0 is none.
type Report struct {
	Dir      eggs.InodeID
	MaxBytes int64
	MaxFiles int64
	Used     eggs.Usage

	MaxStored int64
	Stored    int64
	IsVolume  bool // then Stored includes files under construction
}

// Source is the cluster.
type Source struct {
	// Fetch asks a directory's shard. Kind NotExist.
	Fetch func(ctx context.Context, dir eggs.InodeID) (Report, error)
	// Go starts a function, unless the client is closed. Its context ends with the client.
	Go func(func(context.Context)) bool
}

// Caches holds a Cache for each directory with a quota that the client has used.
type Caches struct {
	source Source
	mu     sync.Mutex
	all    lru.Cache[eggs.InodeID, *Cache] // open files keep their references to evicted ones
}

// NewCaches returns caches for at most size directories, which must be positive.
func NewCaches(source Source, size int) *Caches {
	return &Caches{source: source, all: lru.New[eggs.InodeID, *Cache](size)}
}

// Linked returns what the client has linked under a directory's quota so far.
func (cs *Caches) Linked(dir eggs.InodeID) Usage {
	if c, ok := cs.all.Peek(dir); ok {
		return c.linkedNow()
	}
	return Usage{}
}

// Update records a report, and returns the directory's cache, or nil if it has no quota. linked is the result of Linked
// before the report was requested.
func (cs *Caches) Update(r Report, linked Usage) *Cache {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c, _ := cs.all.Get(r.Dir)
	limited := r.MaxBytes > 0 || r.MaxFiles > 0 || r.MaxStored > 0
	if c == nil && limited {
		c = &Cache{Dir: r.Dir, source: cs.source, linked: linked}
		cs.all.Add(r.Dir, c)
	}
	if c != nil {
		c.update(r, linked)
	}
	if !limited {
		return nil
	}
	return c
}

// Cache is the client's view of one directory's quota.
type Cache struct {
	Dir    eggs.InodeID
	source Source

	mu         sync.Mutex
	report     Report
	refreshed  time.Time
	refreshing bool
	seemedFull time.Time // when the client's own count last reached the quota
	linked     Usage     // by this client, ever
	reported   Usage     // the part of linked that the report includes: what it was when the report was requested
	open       Usage     // of files that are being written
	stored     storedCount
}

func (c *Cache) linkedNow() Usage {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.linked
}

func (c *Cache) update(r Report, linked Usage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rebaseStored(r)
	c.report, c.refreshed, c.reported = r, time.Now(), linked
}

// Report returns the last report, after a refresh if that is due.
func (c *Cache) Report(ctx context.Context) Report {
	if c.beginRefresh() {
		c.refresh(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report
}

// beginRefresh reports whether the cache is out of date. The caller must refresh it then.
func (c *Cache) beginRefresh() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refreshing || time.Since(c.refreshed) < MaxAge {
		return false
	}
	c.refreshing = true
	return true
}

// refresh fetches a report. After a failure the last one stays in effect.
func (c *Cache) refresh(ctx context.Context) {
	linked := c.linkedNow()
	switch r, err := c.source.Fetch(ctx, c.Dir); {
	case err == nil:
		c.update(r, linked)
	case eggs.KindOf(err) == eggs.NotExist:
		c.update(Report{Dir: c.Dir}, linked)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshing = false
}

// includeUsageOf raises the last report to the usage of a directory below the quota, whose files take seconds to show
// in its ancestors. It does nothing for 0, or if the request fails.
func (c *Cache) includeUsageOf(ctx context.Context, below eggs.InodeID) {
	if below == 0 || below == c.Dir {
		return
	}
	c.mu.Lock()
	linked := c.linked
	c.seemedFull = time.Now()
	c.mu.Unlock()
	r, err := c.source.Fetch(ctx, below)
	if err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	used := &c.report.Used
	if r.Used.Bytes > used.Bytes {
		used.Bytes, c.reported.Bytes = r.Used.Bytes, linked.Bytes
	}
	if r.Used.Files > used.Files {
		used.Files, c.reported.Files = r.Used.Files, linked.Files
	}
}

// check fails if adding all would exceed the quota. held is the part of it that is already counted as open.
func (c *Cache) check(all, held Usage) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.report
	used := Usage{r.Used.Bytes, r.Used.Files + r.Used.Directories}.Plus(c.linked).Minus(c.reported)
	used = used.Plus(c.open).Minus(held)
	switch {
	case r.MaxBytes > 0 && all.Bytes > max(0, r.MaxBytes-used.Bytes):
		return c.exceeded(fmt.Sprintf("%d of %d bytes are used", used.Bytes, r.MaxBytes))
	case r.MaxFiles > 0 && all.Files > max(0, r.MaxFiles-used.Files):
		return c.exceeded(fmt.Sprintf("%d of %d files are used", used.Files, r.MaxFiles))
	}
	return nil
}

func (c *Cache) exceeded(text string) error {
	e := eggs.E("client.Quota", eggs.Quota, text)
	e.Inode = c.Dir
	return e
}

var errClosed = eggs.E("client.Quota", eggs.Canceled, "the client is closed")

// Check fails with Kind Quota if adding all would exceed one of the quotas. It refreshes a quota before it fails. Only
// then does it call net, which returns all without what it replaces.
func Check(ctx context.Context, quotas []*Cache, all Usage, net func() Usage) error {
	return check(ctx, quotas, 0, all, Usage{}, net)
}

// check is Check for a file of which held is counted already. below is for includeUsageOf.
func check(ctx context.Context, quotas []*Cache, below eggs.InodeID, all, held Usage, net func() Usage) error {
	for _, c := range quotas {
		if c.beginRefresh() && !c.source.Go(c.refresh) {
			return errClosed
		}
		if c.check(all, held) == nil {
			continue
		}
		c.refresh(ctx)
		c.includeUsageOf(ctx, below)
		all = net()
		if err := c.check(all, held); err != nil {
			return err
		}
	}
	return nil
}
