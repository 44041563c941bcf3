package treesync

import (
	"cmp"
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/policytags"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// PolicyDifference is a tag or a limit that has changed since a snapshot.
type PolicyDifference struct {
	Path              string
	Present, Snapshot policytags.Tag
	Restored          bool // otherwise it keeps the present value
}

// ComparePolicies returns the differences between the own tags of a directory, now and in a snapshot.
func ComparePolicies(path string, present, snapshot *wire.Policies) []PolicyDifference {
	return differences(path, present, snapshot, present)
}

// UncopiedLimits returns what a new directory does not get of a snapshot's tags: the budget, which would erase
// versions, and the limit stored.
func UncopiedLimits(path string, snapshot *wire.Policies) []PolicyDifference {
	if snapshot.GetStored() == nil && snapshot.GetHistory() == nil {
		return nil
	}
	return ComparePolicies(path, nil, &wire.Policies{Stored: snapshot.Stored, History: snapshot.History})
}

// differences is ComparePolicies for a directory that gets the tags result.
func differences(path string, present, snapshot, result *wire.Policies) (all []PolicyDifference) {
	was, becomes := policytags.Format(snapshot), policytags.Format(result)
	for i, is := range policytags.Format(present) {
		if is != was[i] {
			all = append(all, PolicyDifference{path, is, was[i], becomes[i] == was[i]})
		}
	}
	return all
}

// restoreTags gives a directory or an anchor the tags of the snapshot that any client key could have changed. It keeps
// a longer retention and a higher parity: a restore must not erase versions, or undo an operator's precaution. parent
// is the directory from which the other tags are inherited. withLimits: finishDirs sets the remaining tags.
func (a *applier) restoreTags(ctx context.Context, path string, have *client.Attr, parent eggs.InodeID,
	want *wire.Policies, withLimits bool,
) (changed bool, err error) {
	own := have.Policies
	if own.SizeVT()+want.SizeVT() == 0 || len(ComparePolicies(path, own, want)) == 0 {
		return false, nil
	}
	inherited, err := a.inheritedTags(ctx, parent)
	if err != nil {
		return false, err
	}
	result := &wire.Policies{
		Snapshot: want.GetSnapshot(), Span: want.GetSpan(), Stripe: want.GetStripe(), Inline: want.GetInline(),
		Files: want.GetFiles(), Versions: own.GetVersions(), Quota: own.GetQuota(), Stored: own.GetStored(),
		History: own.GetHistory(), Shards: own.GetShards(),
	}
	if withLimits {
		result.Versions, result.Quota = want.GetVersions(), want.GetQuota()
		result.Shards = cmp.Or(own.GetShards(), want.GetShards())
	}
	is := retention.PolicyOf(cmp.Or(own.GetSnapshot(), inherited.Snapshot))
	was := retention.PolicyOf(cmp.Or(want.GetSnapshot(), inherited.Snapshot))
	if longer := retention.Longer(is, was); longer != was {
		result.Snapshot = own.GetSnapshot()
		if longer != is { // each retains something that the other does not
			result.Snapshot = retention.Tags(longer).Snapshot
		}
	}
	if leastParity(cmp.Or(own.GetSpan(), inherited.Span)) > leastParity(cmp.Or(want.GetSpan(), inherited.Span)) {
		result.Span = own.GetSpan()
	}
	common, _ := policyChanges(own, result, false)
	changed = !common.isEmpty()
	if !a.DryRun {
		err = common.send(ctx, a.Client, have.ID)
	}
	if eggs.KindOf(err) == eggs.Permission && have.ID == a.Client.Root() { // so an operator has made the change
		result, changed = own, false
	} else if err != nil {
		return false, err
	}
	a.reportPolicies(differences(path, own, want, result))
	return changed, nil
}

// inheritedTags returns the effective tags of a directory, or with 0 the cluster's defaults.
func (a *applier) inheritedTags(ctx context.Context, dir eggs.InodeID) (*wire.Policies, error) {
	if dir == 0 {
		return wire.PoliciesOf(a.Client.DefaultPolicies()), nil
	}
	p, err := a.Client.FreshPolicies(ctx, dir)
	return wire.PoliciesOf(p), err
}

func leastParity(p *wire.SpanPolicy) uint32 {
	least := uint32(eggs.MaxParity)
	for _, class := range p.GetClasses() {
		least = min(least, class.P)
	}
	return least
}

func (a *applier) reportPolicies(all []PolicyDifference) {
	if a.PolicyDiffers == nil || len(all) == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, d := range all {
		a.PolicyDiffers(d)
	}
}
