package storecopy

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/wire"
)

// parallelLinks hides the round trips of describeLink.
const parallelLinks = 32

// describeLinks adds what decides the policies of the files with hard links: their own tags, and the order of their
// names. attrs are those of the outlines.
func (u *uploader) describeLinks(ctx context.Context, outlines []*manifest.Entry, attrs []client.Attr) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelLinks)
	for i, e := range outlines {
		if attrs[i].ID.Kind() != eggs.KindFile || attrs[i].Links < 2 {
			continue
		}
		g.Go(func() error {
			if err := u.describeLink(ctx, e); err != nil {
				return fmt.Errorf("read the policies of %q in the snapshot %s: %w", e.Path, u.snapshot.Name, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// describeLink asks the shard, since a client's view of a snapshot hides stubs and anchors.
func (u *uploader) describeLink(ctx context.Context, outline *manifest.Entry) error {
	if outline.Parent == 0 { // only its content is tried again
		return nil
	}
	snapshot, _ := client.SnapshotOf(u.view)
	_, name := manifest.Split(outline.Path)
	lookup := &wire.Lookup{Dir: uint64(outline.Parent), Name: name, Epoch: snapshot.Epoch}
	answer, err := u.Cluster.Query(ctx, &wire.ShardQuery{
		Shard: uint32(outline.Parent.Shard()), Query: &wire.ShardQuery_Lookup{Lookup: lookup},
	})
	link := answer.GetLookup()
	if err != nil || link.GetAnchor() == 0 {
		return err
	}
	anchor, err := u.view.Stat(ctx, eggs.InodeID(link.Anchor))
	outline.Stub = link.Target
	outline.Policies, _ = anchor.Policies.MarshalVT() // numbers cannot fail
	return err
}
