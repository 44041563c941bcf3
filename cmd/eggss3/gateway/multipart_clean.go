package gateway

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

// Any gateway removes abandoned uploads.
const (
	abandonedAfter = 7 * 24 * time.Hour // since the last change; a client may pause over a weekend
	unbegunAfter   = time.Hour          // for what an interrupted request left, which takes seconds
	cleanEvery     = time.Hour          // a pass costs a few requests a bucket
)

// Clean removes abandoned uploads and applies lifecycle rules in all buckets, every hour until ctx ends.
func (g *Gateway) Clean(ctx context.Context) {
	for ctx.Err() == nil {
		if err := g.clean(ctx, eggs.TimeOf(time.Now())); err != nil && ctx.Err() == nil {
			g.log.Warn("abandoned uploads or expired objects stay for another hour", "err", err)
		}
		backoff.Sleep(ctx, cleanEvery)
	}
}

// clean removes what was abandoned or has expired by now.
func (g *Gateway) clean(ctx context.Context, now eggs.Time) error {
	top, err := g.topDir(ctx)
	if err != nil {
		return err
	}
	buckets, err := g.c.Subdirectories(ctx, top)
	for _, b := range buckets {
		if isBucketName(b.Name) {
			err = errors.Join(err, g.cleanBucket(ctx, b.Target, now), g.Lifecycles().apply(ctx, b, now.Std()),
				sweepNullVersions(ctx, g, b, now))
		}
	}
	return err
}

func (g *Gateway) cleanBucket(ctx context.Context, bucket eggs.InodeID, now eggs.Time) error {
	base, err := g.c.Lookup(ctx, bucket, hidden)
	if err != nil {
		return unlessGone(err)
	}
	uploads, err := g.c.Subdirectories(ctx, base.Target)
	if slices.ContainsFunc(uploads, func(e client.Entry) bool { return isAbandoned(&e, now) }) {
		// One wrong clock must not remove uploads: they have to be abandoned by the cluster's clock, too.
		touched, err := g.c.SetAttr(ctx, base.Target, client.SetAttr{MtimeNow: true})
		if err != nil {
			return unlessGone(err)
		}
		now = min(now, touched.Mtime)
	}
	for _, e := range uploads {
		if isAbandoned(&e, now) {
			u := cmp.Or(uploadOf(bucket, base.Target, &e),
				&upload{id: e.Name, dir: e.Target, base: base.Target, bucket: bucket})
			err = errors.Join(err, g.removeUpload(ctx, u))
		}
	}
	return errors.Join(err, g.dropHidden(ctx, bucket, base.Target))
}

// isAbandoned reports whether an entry is an upload that has not changed for long.
func isAbandoned(e *client.Entry, now eggs.Time) bool {
	if e.Attr == nil || !isUploadID(e.Name) {
		return false
	}
	after := abandonedAfter
	if e.Attr.Xattrs[uploadAttr] == nil {
		after = unbegunAfter
	}
	return now.Std().Sub(max(e.Attr.Mtime, e.Attr.Ctime).Std()) > after
}
