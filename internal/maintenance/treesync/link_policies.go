package treesync

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// A file with several names may have tags of its own. Without the tag files it follows the directory of its oldest
// name, which is the one with the lowest stub. A copy gets its names in another order, so it may need that tag. Names
// outside the tree do not count.

// copyLinkTags gives the file that has all these names the policies of its source, and reports whether they differed.
func (a *applier) copyLinkTags(ctx context.Context, names []*File, isNew bool) (changed bool, _ error) {
	first := names[0]
	want, err := a.linkTagsFor(ctx, names)
	if err != nil || isNew && want.SizeVT() == 0 {
		return false, err
	}
	e, err := a.Client.Lookup(ctx, first.Dir, first.Name)
	if err != nil {
		return false, err
	}
	anchor, err := a.Client.Stat(ctx, e.Anchor)
	if err != nil {
		return false, err
	}
	if !isNew && !a.Mirror {
		return a.restoreTags(ctx, first.Path, &anchor, first.Dir, want, false)
	}
	common, _ := policyChanges(a.copiedTags(&anchor), want, false)
	return !common.isEmpty(), common.send(ctx, a.Client, anchor.ID)
}

// linkTagsFor returns the own tags that the destination's file needs.
func (a *applier) linkTagsFor(ctx context.Context, names []*File) (*wire.Policies, error) {
	own, err := a.filesTags.ownTags(ctx, names[0].Source.ID)
	want := a.copiedTags(&client.Attr{Policies: cmp.Or(own, &wire.Policies{})})
	if err != nil || want.Files != nil {
		return want, err
	}
	changeable := make([]bool, len(names))
	for i, f := range names {
		if changeable[i], err = a.filesTags.ofDir(ctx, f.New.parent); err != nil {
			return nil, err
		}
	}
	if !slices.Contains(changeable, !changeable[0]) {
		return want, nil
	}
	atSource, err := oldestName(ctx, a.filesTags.rawView, names, func(f *File) eggs.InodeID { return f.New.parent })
	if err != nil {
		return nil, err
	}
	atCopy, err := oldestName(ctx, rawView{c: a.Client}, names, func(f *File) eggs.InodeID { return f.Dir })
	if changeable[atSource] != changeable[atCopy] {
		want.Files = &wire.FilesPolicy{Changeable: changeable[atSource]}
	}
	return want, err
}

// oldestName returns an index of names.
func oldestName(ctx context.Context, view rawView, names []*File, dirOf func(*File) eggs.InodeID) (int, error) {
	stubs := make([]eggs.InodeID, len(names))
	for i, f := range names {
		stub, err := view.target(ctx, dirOf(f), f.Name)
		if err != nil {
			return 0, err
		}
		stubs[i] = stub
	}
	return slices.Index(stubs, slices.Min(stubs)), nil
}
