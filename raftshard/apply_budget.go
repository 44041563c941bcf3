package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// A shard lists the directories whose old versions need attention, and the collector enforces their budgets
// (docs/adr/0079).

// maxNearLimit directories are listed at a time: those of 250,000 homes, if all exceed their budgets at once.
const maxNearLimit = 1000

// knowsBudgets reports whether all replicas know the policy history: see knowsVersions.
func (a *apply) knowsBudgets() bool { return a.version() >= wire.BudgetVersion }

// markNearLimit decides whether a directory that has changed is in the index.
func (a *apply) markNearLimit(id eggs.InodeID, d *DirectoryRecord) {
	if !a.knowsBudgets() {
		return
	}
	overBudget := d.MaxHistory != 0 && d.allRetained() > d.MaxHistory
	hasStored := d.MaxStored != 0 && !isVolumeRoot(id, d) && !removed(id, d)
	d.NearLimit = overBudget || hasStored && total(d).bytes+d.allRetained() >= d.MaxStored-d.MaxStored/10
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
