package client

import (
	"context"
	"slices"
)

// charge charges the file with size bytes to its quotas, or fails. last is for the link, at which the shard itself
// checks the quota of the file's directory. wmu is held, or the writer is not shared yet.
func (w *writer) charge(ctx context.Context, size int64, last bool) error {
	if len(w.quotas) == 0 {
		return nil
	}
	all := usage{size, 1}
	asked := w.quotas
	if last {
		asked = slices.DeleteFunc(slices.Clone(asked), func(m *quotaCache) bool { return m.dir == w.dir })
	}
	err := w.c.checkQuotas(ctx, asked, all, w.charged, func() usage {
		if w.replaces == nil {
			w.mu.Lock()
			name := w.name
			w.mu.Unlock()
			replaced := w.c.replacedUsage(ctx, w.dir, name)
			w.replaces = &replaced
		}
		return *w.replaces
	})
	if err == nil {
		w.setCharged(all)
	}
	return err
}

// setCharged changes what the open writer is charged.
func (w *writer) setCharged(all usage) {
	for _, m := range w.quotas {
		m.mu.Lock()
		m.open = m.open.plus(all).minus(w.charged)
		m.mu.Unlock()
	}
	w.charged = all
}

// endCharge ends the charge of an open writer. A linked file stays charged until the next refresh of the quota.
func (w *writer) endCharge(linked bool) {
	all := w.charged
	w.setCharged(usage{})
	if !linked {
		return
	}
	if w.replaces != nil {
		all = all.minus(*w.replaces)
	}
	for _, m := range w.quotas {
		m.mu.Lock()
		m.linked = m.linked.plus(all)
		m.mu.Unlock()
	}
}
