package admincmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/wire"
)

const (
	// linkSearchTime bounds the search for files that a new policy leaves out. The tree may have a billion files.
	linkSearchTime = 10 * time.Second
	// maxLeftOut is how many of them are named without --all.
	maxLeftOut     = 20
	parallelShards = 16
)

// changedTags returns the bits of the tags that a SetPolicy sets or clears, and that files with hard links can lack.
func changedTags(p *wire.Policies, cleared uint32) uint32 {
	for bit, set := range map[uint32]bool{
		client.TagSnapshot: p.Snapshot != nil, client.TagSpan: p.Span != nil, client.TagStripe: p.Stripe != nil,
		client.TagInline: p.Inline != nil, client.TagFiles: p.Files != nil,
	} {
		if set {
			cleared |= bit
		}
	}
	return cleared &^ client.TagVersions
}

// differingTags returns the names of those among some tags in which two policies differ.
func differingTags(a, b eggs.Policies, tags uint32) (names []string) {
	for _, tag := range []struct {
		bit   uint32
		name  string
		equal bool
	}{
		{client.TagSnapshot, "snapshot", a.Snapshot == b.Snapshot},
		{client.TagSpan, "span", slices.Equal(a.Span, b.Span)},
		{client.TagStripe, "cell", a.Stripe == b.Stripe},
		{client.TagInline, "inline", a.Inline == b.Inline},
		{client.TagFiles, "files", a.Files == b.Files},
	} {
		if tags&tag.bit != 0 && !tag.equal {
			names = append(names, tag.name)
		}
	}
	return names
}

// noteLeftOut names the files with hard links below a directory that do not follow its changed tags. The policy is set
// by now, so a failure is only noted.
func noteLeftOut(
	ctx context.Context, o *cli.Options, c *client.Client, dir eggs.InodeID, path string, tags uint32, all bool,
) {
	if !all {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, linkSearchTime)
		defer cancel()
	}
	if !mayHaveLinks(ctx, c) {
		return
	}
	found := 0
	err := treewalk.Walker{Client: c, Visit: func(e treewalk.Entry) error {
		if e.Anchor == 0 || e.ID.Kind() != eggs.KindFile {
			return nil
		}
		has, fileErr := c.Policies(ctx, e.Anchor)
		wanted, dirErr := c.Policies(ctx, e.Dir)
		if err := errors.Join(fileErr, dirErr); err != nil && !errors.Is(err, eggs.NotExist) {
			return err
		}
		differ := differingTags(has, wanted, tags)
		if fileErr != nil || dirErr != nil || len(differ) == 0 {
			return nil
		}
		found++
		if all || found <= maxLeftOut {
			o.Say("note: %s has hard links, and keeps another value of %s",
				display.Quote(e.Path), strings.Join(differ, ", "))
		}
		return nil
	}}.Below(ctx, dir, path)
	if found > maxLeftOut && !all {
		o.Say("note: so do %d more names; --all lists them", found-maxLeftOut)
	}
	if found > 0 {
		o.Say("a file with several names also follows its own tags and its other directories; " +
			"'eggs policy set FILE TAG=VALUE' changes its tags")
	}
	const unsure = "note: files that also have a name elsewhere may keep other policies"
	switch {
	case err == nil:
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		o.Say("%s; --all searches the whole tree for them", unsure)
	default:
		o.Say("%s; the search for them failed: %v", unsure, err)
	}
}

// mayHaveLinks reports whether any shard has an anchor, or does not tell. A confined key may not ask.
func mayHaveLinks(ctx context.Context, c *client.Client) bool {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelShards)
	for shard := uint32(0); shard < eggs.Shards && ctx.Err() == nil; shard++ {
		group.Go(func() error {
			ans, err := c.Query(ctx, &wire.ShardQuery{
				Shard: shard, Query: &wire.ShardQuery_ShardStat{ShardStat: &wire.ShardStat{}},
			})
			if err == nil && ans.GetShardStat().GetAnchors() > 0 {
				return eggs.Exist
			}
			return err
		})
	}
	return group.Wait() != nil
}
