package client

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/quota"
	"eggsfs/internal/lru/capacity"
)

// Quota is the limit and the usage of a directory's subtree.
type Quota struct {
	Dir      eggs.InodeID
	MaxBytes int64 // 0: no limit
	MaxFiles int64 // files, symlinks and directories together; 0: no limit
	Used     eggs.Usage

	// The limit that also counts deleted, replaced and unfinished files. See Attr.Stored.
	MaxStored int64 // 0: no limit
	Stored    int64
}

// newQuotaCaches returns the client's view of quotas.
func (c *Client) newQuotaCaches() *quota.Caches {
	return quota.NewCaches(quota.Source{
		Fetch: func(ctx context.Context, dir eggs.InodeID) (quota.Report, error) {
			a, err := c.direct.stat(ctx, dir)
			return reportOf(&a), err
		},
		Go: func(f func(context.Context)) bool { return c.spawn(func() { f(c.ctx) }) },
	}, capacity.Of(maxPolicies))
}

func reportOf(a *Attr) quota.Report {
	q := a.Policies.GetQuota()
	return quota.Report{
		Dir: a.ID, MaxBytes: int64(q.GetMaxBytes()), MaxFiles: int64(q.GetMaxFiles()), Used: a.Usage,
		MaxStored: int64(a.Policies.GetStored().GetMaxBytes()), Stored: a.Stored, IsVolume: a.IsVolume(),
	}
}

// Quotas returns all quotas that apply in dir: its own and those of its ancestors in its volume, nearest first.
func (c *Client) Quotas(ctx context.Context, dir eggs.InodeID) ([]Quota, error) {
	f, err := c.effective(ctx, dir)
	if err != nil {
		return nil, fail("Quotas", dir, "", err)
	}
	var all []Quota
	for _, m := range f.quotas {
		r := m.Report(ctx)
		all = append(all, Quota{r.Dir, r.MaxBytes, r.MaxFiles, r.Used, r.MaxStored, r.Stored})
	}
	return all, nil
}

// admit checks the quotas of dir's ancestors for a new entry. The shard checks dir's own quota, and those in counted
// already include the entry. name is the entry that it may replace, or "".
func (c *Client) admit(
	ctx context.Context, dir eggs.InodeID, name string, all quota.Usage, counted []*quota.Cache,
) error {
	f, err := c.effective(ctx, dir)
	if err != nil {
		return err
	}
	return c.checkAbove(ctx, f.quotas, dir, name, all, counted)
}

// admitNew is admit for a new inode, which also counts in the limit stored. It returns the volume of dir.
func (c *Client) admitNew(ctx context.Context, dir eggs.InodeID, all quota.Usage, o CreateOptions) (
	eggs.InodeID, error,
) {
	f, err := c.effective(ctx, dir)
	if err == nil && !o.IgnoreStored {
		err = quota.CheckStored(ctx, f.quotas, all.Bytes)
	}
	if err == nil {
		err = c.checkAbove(ctx, f.quotas, dir, "", all, nil)
	}
	return f.volume, err
}

// checkAbove is admit with the quotas that apply in dir.
func (c *Client) checkAbove(
	ctx context.Context, quotas []*quota.Cache, dir eggs.InodeID, name string, all quota.Usage, counted []*quota.Cache,
) error {
	above := slices.DeleteFunc(slices.Clone(quotas), func(m *quota.Cache) bool {
		return m.Dir == dir || slices.Contains(counted, m)
	})
	return quota.Check(ctx, above, all, func() quota.Usage {
		return all.Minus(c.replacedUsage(ctx, dir, name, quota.Usage{}))
	})
}

// replacedUsage returns what is freed when a name's target is replaced, or known if the lookup fails.
func (c *Client) replacedUsage(ctx context.Context, dir eggs.InodeID, name string, known quota.Usage) quota.Usage {
	if name == "" {
		return quota.Usage{}
	}
	e, err := c.direct.lookup(ctx, dir, name)
	switch {
	case eggs.KindOf(err) == eggs.NotExist:
		return quota.Usage{}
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
	if here.volume != there.volume { // the coordinator would refuse it too, but a quota must not hide the cause
		return false, errMoveBetweenVolumes
	}
	fromBelow = slices.ContainsFunc(here.quotas, func(m *quota.Cache) bool { return m.Dir == to })
	entered := slices.DeleteFunc(slices.Clone(there.quotas), func(m *quota.Cache) bool {
		return slices.Contains(here.quotas, m)
	})
	if !slices.ContainsFunc(entered, func(m *quota.Cache) bool { return m.Dir != to || m.LimitsStored() }) {
		return fromBelow, nil
	}
	e, err := c.direct.lookup(ctx, from, name)
	if err == nil {
		err = quota.CheckStored(ctx, entered, usageOf(e.Attr).Bytes+e.Attr.Retained)
	}
	if err != nil {
		return false, err
	}
	return fromBelow, c.admit(ctx, to, as, usageOf(e.Attr), here.quotas)
}

// usageOf returns what an inode is charged in the quotas above it.
func usageOf(a *Attr) quota.Usage {
	if a.ID.IsDir() {
		return quota.Usage{Bytes: a.Usage.Bytes, Files: a.Usage.Files + a.Usage.Directories + 1}
	}
	return quota.Usage{Bytes: a.Size, Files: 1}
}

// Restore precedes a Resize for n bytes at an offset that are shared with an old version. They add no block, so the
// limit stored does not refuse them.
func (ch *Charge) Restore(offset, n int64) {
	if ch != nil {
		ch.file.Share(offset, n)
	}
}
