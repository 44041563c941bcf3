package gateway

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/history"
	"eggsfs/internal/model/retention"
)

// A bucket whose versioning is enabled gets the snapshot policy retention.UntilDeleted, unless somebody has chosen one
// for it. That tag is the only record. See docs/adr/0046.

// defaultRetention is the snapshot policy of a cluster that sets none.
var defaultRetention = eggs.DefaultPolicies(1, 1).Snapshot

// ownRetention returns a directory's own snapshot policy, or zero.
func ownRetention(a *client.Attr) eggs.SnapshotPolicy {
	return a.Policies.Over(eggs.Policies{}).Snapshot
}

// hasChosenRetention reports whether a directory, or one from which it inherits, has a snapshot policy. The root of a
// volume always has one, so the default does not count there. The gateway cannot change a replica.
func hasChosenRetention(ctx context.Context, c cluster, dir eggs.InodeID) (bool, error) {
	for seen := []eggs.InodeID{0}; !slices.Contains(seen, dir); {
		a, err := c.Stat(ctx, dir)
		switch {
		case err != nil:
			return false, err
		case a.IsVolume():
			return a.Replica || ownRetention(&a) != defaultRetention, nil
		case a.Policies.GetSnapshot() != nil:
			return true, nil
		}
		seen, dir = append(seen, dir), a.Owner
	}
	return false, nil
}

// keepVersions makes a bucket that is about to get versioning keep its versions until they are deleted.
func keepVersions(ctx context.Context, c cluster, bucket eggs.InodeID) error {
	if chosen, err := hasChosenRetention(ctx, c, bucket); chosen || err != nil {
		return err
	}
	return c.SetPolicy(ctx, bucket, retention.Tags(retention.UntilDeleted), 0)
}

// keepsUntilDeleted reports whether the collector leaves the old versions of a directory to the gateway.
func keepsUntilDeleted(ctx context.Context, c cluster, dir eggs.InodeID) (bool, error) {
	p, err := c.FreshPolicies(ctx, dir)
	return p.Snapshot == retention.UntilDeleted, err
}

// errKeptVersions is the cause of the failure of checkNoKeptVersions for a noncurrent version.
var errKeptVersions = errors.New("the bucket has noncurrent versions")

// keptVersionsRemedy is the message for errKeptVersions.
const keptVersionsRemedy = "The bucket has noncurrent versions. Delete them by their version ids. That is allowed a " +
	"day after they were replaced or deleted, or at once if the bucket's directory has the policy " +
	"versions=deletable. An administrator can also purge them with 'eggs gc --now DIR'."

// checkNoKeptVersions fails with Kind NotEmpty if a bucket has versions that only retention.UntilDeleted keeps. They
// would expire once the bucket is removed, and its clients can delete them.
func checkNoKeptVersions(ctx context.Context, g *Gateway, bucket eggs.InodeID) error {
	if keeps, err := keepsUntilDeleted(ctx, g.c, bucket); !keeps {
		return err
	}
	check := func(v *version) error {
		if v.Current {
			return eggs.NotEmpty
		}
		if v.deleted() {
			return nil
		}
		if keeps, err := keepsUntilDeleted(ctx, g.c, v.Dir); !keeps {
			return err
		}
		if history.IsRetained(g.c.History().CheckNotRetained(ctx, v.Edge)) {
			return nil
		}
		return &eggs.Error{Kind: eggs.NotEmpty, Err: errKeptVersions}
	}
	var found error
	err := walkVersions(ctx, g, bucket, "", func(_ string, all []version) bool {
		for i := 0; i < len(all) && found == nil; i++ {
			found = check(&all[i])
		}
		return found == nil
	})
	return errors.Join(err, found)
}

// removeBucketDir removes the empty directory of a bucket. It first takes back what keepVersions has set, because the
// policy of a removed directory cannot be changed, and its space would never be freed.
func removeBucketDir(ctx context.Context, c cluster, parent eggs.InodeID, name string, bucket eggs.InodeID) error {
	a, err := c.Stat(ctx, bucket)
	if err != nil {
		return err
	}
	if ownRetention(&a) != retention.UntilDeleted {
		return c.Rmdir(ctx, parent, name)
	}
	if err = c.SetPolicy(ctx, bucket, nil, client.TagSnapshot); unlessGone(err) == nil {
		err = c.Rmdir(ctx, parent, name)
	}
	if err == nil {
		return nil
	}
	undo := c.SetPolicy(context.WithoutCancel(ctx), bucket, retention.Tags(retention.UntilDeleted), 0)
	if unlessGone(undo) != nil {
		return fmt.Errorf("give bucket %s its policy snapshot=%s back: %w", name, retention.UntilDeletedName, undo)
	}
	return err
}

// limitUploadsRetention lets the collector forget the directory of a bucket's uploads, which comes and goes with them.
func limitUploadsRetention(ctx context.Context, c cluster, bucket eggs.InodeID) error {
	if keeps, err := keepsUntilDeleted(ctx, c, bucket); !keeps {
		return err
	}
	base, err := c.Lookup(ctx, bucket, hidden)
	if err != nil || base.Attr == nil || base.Attr.Policies.GetSnapshot() != nil {
		return err
	}
	return c.SetPolicy(ctx, base.Target, retention.Tags(defaultRetention), 0)
}
