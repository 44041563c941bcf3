package treesync

import (
	"context"

	"google.golang.org/protobuf/proto"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// policyChange is one SetPolicy.
type policyChange struct {
	set   wire.Policies
	clear uint32
}

func (p *policyChange) isEmpty() bool { return p.clear == 0 && p.set.SizeVT() == 0 }

func (p *policyChange) send(ctx context.Context, c *client.Client, dir eggs.InodeID) error {
	if p.isEmpty() {
		return nil
	}
	return c.SetPolicy(ctx, dir, &p.set, p.clear)
}

// policyChanges returns what gives a directory with the tags have those of want. With onlyAdd it keeps all that it has.
// Any client key may send common, which should precede the directory's files. reserved needs the cluster key, and
// should follow them, since a tree may exceed its quota.
func policyChanges(have, want *wire.Policies, onlyAdd bool) (common, reserved *policyChange) {
	common, reserved = &policyChange{}, &policyChange{}
	common.set.Snapshot = changedTag(common, client.TagSnapshot, have.GetSnapshot(), want.GetSnapshot(), onlyAdd)
	common.set.Span = changedTag(common, client.TagSpan, have.GetSpan(), want.GetSpan(), onlyAdd)
	common.set.Stripe = changedTag(common, client.TagStripe, have.GetStripe(), want.GetStripe(), onlyAdd)
	common.set.Inline = changedTag(common, client.TagInline, have.GetInline(), want.GetInline(), onlyAdd)
	common.set.Files = changedTag(common, client.TagFiles, have.GetFiles(), want.GetFiles(), onlyAdd)
	reserved.set.Versions = changedTag(reserved, client.TagVersions, have.GetVersions(), want.GetVersions(), onlyAdd)
	reserved.set.Quota = changedTag(reserved, 0, have.GetQuota(), want.GetQuota(), onlyAdd)
	if have.GetQuota() != nil && want.GetQuota() == nil && !onlyAdd {
		reserved.set.Quota = &wire.QuotaPolicy{} // it has no bit
	}
	reserved.set.Shards = changedTag(reserved, 0, have.GetShards(), want.GetShards(), true)
	return common, reserved
}

// changedTag returns the value to set for one tag, or nil. It adds the bit to p if the tag is to be cleared.
func changedTag[T any, P interface {
	*T
	proto.Message
}](p *policyChange, bit uint32, have, want P, onlyAdd bool) P {
	if have != nil && (onlyAdd || want != nil && proto.Equal(have, want)) {
		return nil
	}
	if have != nil && want == nil {
		p.clear |= bit
	}
	return want
}

// setCommonTags sets the tags of an existing directory that any client key may set, and reports whether they differed.
func (a *applier) setCommonTags(ctx context.Context, d *directory, have *client.Attr) (changed bool, _ error) {
	if a.isRetry() {
		return false, nil
	}
	isOriginal := a.isOriginal(have, d.source)
	if a.isRestore() && !a.Mirror && (isOriginal || !a.isChosenRoot(d, have)) {
		parent := have.Owner
		if have.IsVolume() {
			parent = 0
		}
		return a.restoreTags(ctx, d.Path, have, parent, d.source.Policies, !isOriginal)
	}
	common, _ := a.policiesFor(d, have)
	if a.DryRun {
		return !common.isEmpty(), nil
	}
	return !common.isEmpty(), common.send(ctx, a.Client, d.id)
}

// isChosenRoot reports whether the caller has prepared a directory as the destination.
func (a *applier) isChosenRoot(d *directory, have *client.Attr) bool {
	return !a.Mirror && d.Path == "" && (a.Name == "" || have.IsVolume())
}

// policiesFor is policyChanges for a directory that the destination has. It leaves the source's own to restoreTags,
// except in a mirror. A root that the caller has chosen keeps the tags that it has.
func (a *applier) policiesFor(d *directory, have *client.Attr) (common, reserved *policyChange) {
	if a.isOriginal(have, d.source) && !a.Mirror || a.Clone && d.Path == "" {
		return &policyChange{}, &policyChange{}
	}
	return policyChanges(a.copiedTags(have), a.copiedTags(d.source), a.isChosenRoot(d, have))
}

// resolveFilesTag gives the source of a mirror's directory an explicit tag files if its copy would inherit another
// value. That is so for a root that is no volume, whose ancestors are not mirrored, and for a volume below the root,
// which inherits nothing but becomes a plain directory. A snapshot lacks the ancestors, so their present tags count.
func (a *applier) resolveFilesTag(ctx context.Context, e *entry) error {
	isRoot := e.Path == ""
	if !a.Mirror || e.source.Policies.GetFiles() != nil || isRoot == e.source.IsVolume() {
		return nil
	}
	tag := &wire.FilesPolicy{}
	if isRoot {
		inherited, err := a.Source.FreshPolicies(ctx, e.source.ID)
		if err != nil {
			return err
		}
		tag.Changeable = inherited.Files.Changeable
	}
	e.source.Policies = &wire.Policies{Files: tag}
	return nil
}

// copiedTags returns the tags of a directory that Apply copies. It leaves all others alone.
func (a *applier) copiedTags(dir *client.Attr) *wire.Policies {
	if a.Mirror {
		return &wire.Policies{Files: dir.Policies.GetFiles()}
	}
	return dir.Policies
}
