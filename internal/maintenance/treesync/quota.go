package treesync

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/quota"
)

// settleTime is how long the usage must stay the same before a restore is refused for it. It rises through one level of
// directories in about a second.
const settleTime = 3 * time.Second

// growth is what changes do to the usage of a directory.
type growth struct {
	path                 string
	dir                  eggs.InodeID // in the destination; 0: it is new
	net                  quota.Usage
	addsBytes, addsFiles bool // some change does, even if the sum does not
}

func growthOf(c *Change) growth {
	usageOf := func(n Node) quota.Usage {
		switch {
		case n.ID == 0:
			return quota.Usage{}
		case n.ID.IsDir():
			return quota.Usage{Files: 1}
		}
		return quota.Usage{Bytes: n.Size, Files: 1}
	}
	net := usageOf(c.New).Minus(usageOf(c.Old))
	vacates := c.Old.ID != c.New.ID && (c.New.Linked || c.New.ID.Kind() == eggs.KindSymlink)
	return growth{net: net, addsBytes: net.Bytes > 0 || vacates, addsFiles: net.Files > 0 || vacates}
}

func (g *growth) add(other growth) {
	g.net = g.net.Plus(other.net)
	g.addsBytes = g.addsBytes || other.addsBytes
	g.addsFiles = g.addsFiles || other.addsFiles
}

// checkQuotas refuses a restore whose result would not fit. It could remove a file, and then fail to create the one
// that takes its place.
func (a *applier) checkQuotas(ctx context.Context) error {
	stack, finished := []growth{{dir: a.Dir}}, []growth(nil) // the first is that of the destination's parent
	pop := func() {
		g := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		stack[len(stack)-1].add(g)
		if g.dir != 0 && (g.addsBytes || g.addsFiles) {
			finished = append(finished, g)
		}
	}
	writes := false
	for c := range a.relevantChanges {
		for len(stack) > 1 && !isBelow(c.Path, stack[len(stack)-1].path) {
			pop()
		}
		stack[len(stack)-1].add(growthOf(&c))
		writes = writes || c.New.ID != 0 && c.New.ID != c.Old.ID
		if c.IsDir() {
			stack = append(stack, growth{path: c.Path, dir: c.Old.ID})
		}
		if len(finished) >= statBatch {
			if err := a.checkOwnQuotas(ctx, finished); err != nil {
				return err
			}
			finished = nil
		}
	}
	for len(stack) > 1 {
		pop()
	}
	if err := a.checkOwnQuotas(ctx, finished); err != nil || a.Dir == 0 || !writes {
		return err
	}
	return a.checkFits(ctx, stack[0], true)
}

// checkOwnQuotas checks those of some directories that have a quota.
func (a *applier) checkOwnQuotas(ctx context.Context, dirs []growth) error {
	ids := make([]eggs.InodeID, len(dirs))
	for i, g := range dirs {
		ids[i] = g.dir
	}
	attrs, err := a.Client.StatMany(ctx, ids)
	for i := 0; i < len(attrs) && err == nil; i++ {
		if attrs[i].Policies.GetQuota() != nil {
			err = a.checkFits(ctx, dirs[i], false)
		}
	}
	return err
}

// checkFits checks the quota of a directory, and optionally those above it.
func (a *applier) checkFits(ctx context.Context, g growth, above bool) error {
	var before []client.Quota
	for range usageLag / settleTime {
		quotas, err := a.Client.Quotas(ctx, g.dir)
		if err != nil {
			return err
		}
		quotas = slices.DeleteFunc(quotas, func(q client.Quota) bool {
			return q.Dir != g.dir && !above || a.excess(q, g) == ""
		})
		if len(quotas) == 0 {
			return nil
		}
		if slices.Equal(quotas, before) {
			break
		}
		before = quotas
		if !backoff.Sleep(ctx, settleTime) {
			return context.Cause(ctx)
		}
	}
	dir, err := a.Client.PathOf(ctx, before[0].Dir)
	if err != nil {
		return err
	}
	why := a.excess(before[0], g)
	return refusal(eggs.Quota, fmt.Sprintf("nothing is restored, since %q %s", path.Join("/", dir), why))
}

// excess says why a quota refuses a restore, or returns "".
func (a *applier) excess(q client.Quota, g growth) string {
	if isConfined := a.Client.Root() != eggs.Root; isConfined && q.MaxStored > 0 && q.Stored >= q.MaxStored {
		return "has reached its limit stored: restore with a key that is not confined to the volume"
	}
	return overQuota(q, g)
}

func overQuota(q client.Quota, g growth) string {
	const text = "would have %d %s, and its quota is %d: raise that with 'eggs policy set DIR %s=LIMIT'"
	bytes, files := q.Used.Bytes+g.net.Bytes, q.Used.Files+q.Used.Directories+g.net.Files
	switch {
	case g.addsBytes && q.MaxBytes > 0 && bytes > q.MaxBytes:
		return fmt.Sprintf(text, bytes, "bytes", q.MaxBytes, "quota")
	case g.addsFiles && q.MaxFiles > 0 && files > q.MaxFiles:
		return fmt.Sprintf(text, files, "files", q.MaxFiles, "files")
	}
	return ""
}

// CheckQuotas fails with Kind Quota if the destination would exceed a quota with the file in place of f.Replaces.
func (f *File) CheckQuotas(ctx context.Context, c *client.Client) error {
	added := quota.Usage{Bytes: f.Source.Size, Files: 1}
	if f.Replaces != nil {
		added = added.Minus(quota.Usage{Bytes: f.Replaces.Size, Files: 1})
	}
	quotas, err := c.Quotas(ctx, f.Dir)
	for _, q := range quotas {
		if why := overQuota(q, growth{net: added, addsBytes: f.Source.Size > 0, addsFiles: true}); why != "" {
			return refusal(eggs.Quota, "a directory above it "+why)
		}
	}
	return err
}

// checkVacate fails with Kind Quota if a quota might keep a name from getting its new file once it is free. A restore's
// result fits unless a path fails and keeps a larger file. So it waits until the first attempt has shown that, and
// after a failure needs room for both files.
func (a *applier) checkVacate(ctx context.Context, f *File) error {
	needed := *f
	if a.isRestore() && !a.isRetry() {
		quotas, err := a.Client.Quotas(ctx, f.Dir)
		if err != nil || len(quotas) > 0 {
			return cmp.Or(err, error(eggs.Quota))
		}
	}
	if a.isRestore() && a.hasFailed.Load() {
		needed.Replaces = nil
	}
	return needed.CheckQuotas(ctx, a.Client)
}
