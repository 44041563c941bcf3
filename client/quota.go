package client

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"eggsfs/eggs"
)

// quotaMaxAge is the maximum age of the usage against which a writer is checked. It costs each writing client one query
// per second and quota.
const quotaMaxAge = time.Second

// Quota is the limit and the usage of a directory's subtree.
type Quota struct {
	Dir      eggs.InodeID
	MaxBytes int64 // 0: no limit
	MaxFiles int64 // files, symlinks and directories together; 0: no limit
	Used     eggs.Usage
}

// usage is what something is charged in a quota.
type usage struct{ bytes, files int64 }

func (l usage) plus(o usage) usage { return usage{l.bytes + o.bytes, l.files + o.files} }

func (l usage) minus(o usage) usage { return usage{l.bytes - o.bytes, l.files - o.files} }

// quotaCache is this client's view of one directory's quota: the last reported usage, plus this client's later writes,
// which that may not include yet.
type quotaCache struct {
	dir eggs.InodeID

	mu         sync.Mutex
	quota      Quota
	refreshed  time.Time
	refreshing bool
	linked     usage // by this client, ever
	reported   usage // the part of linked that quota.Used includes: what it was when that was requested
	open       usage // of files that are being written
}

// quotaCaches holds a quotaCache for each directory with a quota that this client has used.
type quotaCaches struct {
	mu  sync.Mutex
	all *lru.Cache[eggs.InodeID, *quotaCache] // open writers keep their references to evicted ones
}

// linked returns what this client has linked under a directory's quota so far.
func (ms *quotaCaches) linked(dir eggs.InodeID) usage {
	if m, ok := ms.all.Peek(dir); ok {
		return m.linkedNow()
	}
	return usage{}
}

// update records a directory's quota and returns its cache, or nil if it has no quota. linked is from before a was
// requested.
func (ms *quotaCaches) update(a *Attr, linked usage) *quotaCache {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	m, _ := ms.all.Get(a.ID)
	q := a.Policies.GetQuota()
	if q == nil && m == nil {
		return nil
	}
	if m == nil {
		m = &quotaCache{dir: a.ID, linked: linked}
		ms.all.Add(a.ID, m)
	}
	m.update(a, linked)
	if q == nil {
		return nil
	}
	return m
}

func (m *quotaCache) linkedNow() usage {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.linked
}

func (m *quotaCache) update(a *Attr, linked usage) {
	q := a.Policies.GetQuota()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.quota = Quota{
		Dir: m.dir, MaxBytes: int64(q.GetMaxBytes()), MaxFiles: int64(q.GetMaxFiles()), Used: a.Usage,
	}
	m.refreshed, m.reported = time.Now(), linked
}

// beginRefresh reports whether the cache is out of date. The caller must refresh it then.
func (m *quotaCache) beginRefresh() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.refreshing || time.Since(m.refreshed) < quotaMaxAge {
		return false
	}
	m.refreshing = true
	return true
}

// refreshQuota fetches a quota and its usage. After a failure the cached values stay in effect.
func (c *Client) refreshQuota(ctx context.Context, m *quotaCache) {
	linked := m.linkedNow()
	a, err := c.direct.stat(ctx, m.dir)
	if err == nil {
		m.update(&a, linked)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refreshing = false
	if eggs.KindOf(err) == eggs.NotExist {
		m.quota = Quota{Dir: m.dir}
	}
}

// check fails if adding all would exceed the quota. charged is the part of it that is already counted as open.
func (m *quotaCache) check(all, charged usage) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	q := m.quota
	used := usage{q.Used.Bytes, q.Used.Files + q.Used.Directories}.plus(m.linked).minus(m.reported)
	used = used.plus(m.open).minus(charged)
	switch {
	case q.MaxBytes > 0 && all.bytes > max(0, q.MaxBytes-used.bytes):
		return quotaError(m.dir, fmt.Sprintf("%d of %d bytes are used", used.bytes, q.MaxBytes))
	case q.MaxFiles > 0 && all.files > max(0, q.MaxFiles-used.files):
		return quotaError(m.dir, fmt.Sprintf("%d of %d files are used", used.files, q.MaxFiles))
	}
	return nil
}

func quotaError(dir eggs.InodeID, text string) error {
	e := eggs.E("client.Quota", eggs.Quota, text)
	e.Inode = dir
	return e
}

// checkQuotas fails if one of the quotas would be exceeded. It uses the caches, but refreshes one before it fails. Only
// then does it call net, which returns all without what it replaces.
func (c *Client) checkQuotas(ctx context.Context, quotas []*quotaCache, all, charged usage, net func() usage) error {
	for _, m := range quotas {
		if m.beginRefresh() && !c.spawn(func() {
			ctx, cancel := c.limit(c.ctx)
			defer cancel()
			c.refreshQuota(ctx, m)
		}) {
			return eggs.E("client.Quota", eggs.Canceled, "the client is closed")
		}
		if m.check(all, charged) == nil {
			continue
		}
		c.refreshQuota(ctx, m)
		all = net()
		if err := m.check(all, charged); err != nil {
			return err
		}
	}
	return nil
}

// Quotas returns all quotas that apply in dir: its own and those of its ancestors, nearest first.
func (c *Client) Quotas(ctx context.Context, dir eggs.InodeID) ([]Quota, error) {
	f, err := c.effective(ctx, dir)
	if err != nil {
		return nil, fail("Quotas", dir, "", err)
	}
	var all []Quota
	for _, m := range f.quotas {
		if m.beginRefresh() {
			c.refreshQuota(ctx, m)
		}
		m.mu.Lock()
		all = append(all, m.quota)
		m.mu.Unlock()
	}
	return all, nil
}

// admit checks the quotas of dir's ancestors for a new entry. The shard checks dir's own quota, and those in counted
// already include the entry. name is the entry that it may replace, or "".
func (c *Client) admit(ctx context.Context, dir eggs.InodeID, name string, all usage, counted []*quotaCache) error {
	f, err := c.effective(ctx, dir)
	if err != nil {
		return err
	}
	above := slices.DeleteFunc(slices.Clone(f.quotas), func(m *quotaCache) bool {
		return m.dir == dir || slices.Contains(counted, m)
	})
	return c.checkQuotas(ctx, above, all, usage{}, func() usage {
		return all.minus(c.replacedUsage(ctx, dir, name, usage{}))
	})
}

// replacedUsage returns what is freed when a name's target is replaced, or known if the lookup fails.
func (c *Client) replacedUsage(ctx context.Context, dir eggs.InodeID, name string, known usage) usage {
	if name == "" {
		return usage{}
	}
	e, err := c.direct.lookup(ctx, dir, name)
	switch {
	case eggs.KindOf(err) == eggs.NotExist:
		return usage{}
	case err != nil:
		return known
	}
	return usageOf(e.Attr)
}

// checkMove checks the quotas for a rename from one directory to another. fromBelow means that the destination's quota
// already includes the entry, which its shard cannot know.
func (c *Client) checkMove(ctx context.Context, from eggs.InodeID, name string, to eggs.InodeID, as string) (
	fromBelow bool, err error,
) {
	there, err := c.effective(ctx, to)
	if err != nil || len(there.quotas) == 0 {
		return false, err
	}
	here, err := c.effective(ctx, from)
	if err != nil {
		return false, err
	}
	fromBelow = slices.ContainsFunc(here.quotas, func(m *quotaCache) bool { return m.dir == to })
	enters := func(m *quotaCache) bool { return m.dir != to && !slices.Contains(here.quotas, m) }
	if !slices.ContainsFunc(there.quotas, enters) {
		return fromBelow, nil
	}
	e, err := c.direct.lookup(ctx, from, name)
	if err != nil {
		return false, err
	}
	return fromBelow, c.admit(ctx, to, as, usageOf(e.Attr), here.quotas)
}

// usageOf returns what an inode is charged in the quotas above it.
func usageOf(a *Attr) usage {
	if a.ID.IsDir() {
		return usage{a.Usage.Bytes, a.Usage.Files + a.Usage.Directories + 1}
	}
	return usage{a.Size, 1}
}
