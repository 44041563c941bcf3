package gateway

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
)

// refuseFixed refuses an action that would let an account with fixed buckets exceed their limits. It returns an S3
// error.
func (g *Gateway) refuseFixed(ctx context.Context, action string) error {
	u, err := g.user(ctx, accountOf(ctx).Access)
	if err == nil && u.FixedBuckets {
		return accessDenied("The account " + u.Access + " has fixed buckets, and may not " + action + ".")
	}
	return g.fail(err)
}

// hasLimits reports whether a directory has a limit of its own, which only an operator can set.
func hasLimits(dir *client.Attr) bool {
	p := dir.Policies
	return p.GetQuota().SizeVT()+p.GetStored().SizeVT()+p.GetHistory().SizeVT()+p.GetShards().SizeVT() > 0
}

// reviveBucket creates a bucket by restoring the removed directory of that name, if that has limits. The gateway's key
// could not set them on a new one. It reports whether there is such a directory. Kind Exist.
//
// The directory keeps its owner and permissions, since they protect its old versions. So another user can't have it.
func (g *Gateway) reviveBucket(ctx context.Context, name string, owner auth.Account, s *settings) (bool, error) {
	top, err := g.topDir(ctx)
	if err != nil {
		return false, err
	}
	name = strings.Clone(name)
	last, err := g.c.History().Edges(ctx, top, name, 2) // the directory, and its deletion marker
	switch {
	case err != nil || len(last) == 0:
		return false, err
	case last[len(last)-1].Current:
		return false, eggs.Exist
	case last[0].Attr == nil || !hasLimits(last[0].Attr):
		return false, nil
	case !isRemovedDir(&last[0]): // it has moved away, or was restored just now
		newest, err := g.c.History().Edges(ctx, top, name, 1)
		if len(newest) > 0 && newest[0].Time > last[len(last)-1].Time {
			err = eggs.Exist
		}
		return false, err
	}
	dir := last[0].Attr
	old, file, err := g.settings(ctx, dir.ID)
	if err != nil {
		return false, err
	}
	if dir.UID != uint32(owner.UserID) && old.owner != owner.Access {
		refusal := s3err.GetAPIError(s3err.ErrBucketAlreadyExists)
		refusal.Description = fmt.Sprintf("The removed bucket %s of another user has limits. Its name is free when "+
			"its retention ends, or after 'eggs gc --now'.", name)
		return false, refusal
	}
	if err = g.renewSettings(ctx, dir.ID, *s, file); err == nil {
		err = g.c.ResurrectDir(ctx, dir.ID, top, name)
	}
	switch {
	case errors.Is(err, eggs.Conflict):
		return false, eggs.Exist
	case err != nil:
		return false, unlessGone(err) // the collector has it
	case s.versioningNow() != "":
		return true, keepVersions(ctx, g.c, dir.ID)
	}
	return true, nil
}

// renewSettings replaces all settings of a removed bucket, which were read from a file. Kind Exist or Conflict if
// another request has been faster.
func (g *Gateway) renewSettings(ctx context.Context, bucket eggs.InodeID, s settings, file eggs.InodeID) error {
	hasLock := s.versioningNow() != ""
	if hasLock {
		s.Versioning = []versioning{{Status: s.versioningNow()}} // from now on, or the old versions would be listed
		if err := checkKeepsVersions(ctx, g.c, bucket); err != nil {
			return err
		}
	}
	switch a, err := g.c.Stat(ctx, bucket); {
	case err != nil:
		return err
	case !a.Removed:
		return eggs.Exist
	}
	dir, err := g.makeSettingsDir(ctx)
	if err == nil {
		err = g.writeSettings(ctx, dir, bucket, &s, file)
	}
	if err == nil {
		err = errors.Join(dropSettingsFile(ctx, g, bucket.String()+lifecycleSuffix),
			dropSettingsFile(ctx, g, bucket.String()+userLeftSuffix))
	}
	switch {
	case err != nil:
		return err
	case hasLock:
		return g.ObjectLocks().store(ctx, bucket, lockConfiguration{})
	}
	return dropSettingsFile(ctx, g, bucket.String()+lockSuffix)
}
