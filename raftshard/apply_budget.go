package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// A shard lists the directories whose old versions need attention, and the collector enforces their budgets
// (docs/adr/0079). Since version 32 the same index has those that are near their quota, for the status.

// maxNearLimit directories are listed at a time: those of 250,000 homes, if all exceed their budgets at once.
const maxNearLimit = 1000

// knowsBudgets reports whether all replicas know the policy history: see knowsVersions.
func (a *apply) knowsBudgets() bool { return a.version() >= wire.BudgetVersion }

// markNearLimit decides whether a directory that has changed is in the index.
func (a *apply) markNearLimit(id eggs.InodeID, d *DirectoryRecord) {
	if !a.knowsBudgets() {
		return
	}
	listsQuotas := a.version() >= wire.NearQuotaVersion
	d.NearLimit = isNearRetainedLimit(id, d) || listsQuotas && isNearQuota(id, d)
}

// isNearRetainedLimit reports whether a directory exceeds its budget, or is near its limit stored.
func isNearRetainedLimit(id eggs.InodeID, d *DirectoryRecord) bool {
	overBudget := d.MaxHistory != 0 && d.allRetained() > d.MaxHistory
	nearStored := wire.IsNearLimit(total(d).bytes+d.allRetained(), d.MaxStored)
	return overBudget || nearStored && listsLimits(id, d)
}

// isNearQuota reports whether a directory is near its limit of bytes or of files.
func isNearQuota(id eggs.InodeID, d *DirectoryRecord) bool {
	used := total(d)
	near := wire.IsNearLimit(used.bytes, d.MaxBytes) || wire.IsNearLimit(used.names(), d.MaxFiles)
	return near && listsLimits(id, d)
}

// listsLimits reports whether a directory's quota and limit stored concern the index. Volumes have their own summary.
func listsLimits(id eggs.InodeID, d *DirectoryRecord) bool {
	return !isVolumeRoot(id, d) && !removed(id, d)
}

// markErased changes no time of the directory, and is not covered by its leases.
func (a *apply) markErased(v *wire.MarkErased) (*wire.Result, error) {
	id, d, err := a.dir(v.Dir)
	if err != nil {
		return nil, err
	}
	if d.MaxHistory == 0 || d.MaxHistory != v.MaxBytes {
		return nil, fail(eggs.Conflict, id, "", "its budget has changed")
	}
	d.ErasedUntil = max(d.ErasedUntil, min(v.Until, int64(a.now)))
	a.dirs.touch(a.tx, id)
	return nil, nil
}
