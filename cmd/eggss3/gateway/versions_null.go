package gateway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/history"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/retention"
)

// sweptAttr is an attribute of the file with a bucket's settings: the day of the last nullSweep, or sweptAll. A change
// of the settings replaces the file.
const sweptAttr, sweptAll = "user.s3.swept", "all"

// nullSweep deletes the objects that were replaced or deleted while versioning was off or suspended. No client can see
// them, so under retention.UntilDeleted nothing else would.
type nullSweep struct {
	c        cluster
	settings *settings
	now      eggs.Time
	left     bool           // some could not be deleted yet
	last     treewalk.Entry // of the name that was swept last
}

// sweepNullVersions runs a nullSweep once a day, for as long as a bucket may need it.
func sweepNullVersions(ctx context.Context, g *Gateway, bucket client.Entry, now eggs.Time) error {
	s, file, err := g.settings(ctx, bucket.Target)
	if err != nil || s.versioningNow() == "" {
		return err
	}
	if keeps, err := keepsUntilDeleted(ctx, g.c, bucket.Target); !keeps {
		return unlessGone(err)
	}
	a, err := g.c.Stat(ctx, file)
	mark := now.Std().UTC().Format(time.DateOnly)
	if swept := string(a.Xattrs[sweptAttr]); err != nil || swept == mark || swept == sweptAll {
		return unlessGone(err)
	}
	x := &nullSweep{c: g.c, settings: s, now: now}
	visit := func(e treewalk.Entry) error { return unlessGone(x.visit(ctx, e)) }
	err = treewalk.Walker{Client: g.c.Client, Snapshots: true, Visit: visit}.Below(ctx, bucket.Target, "/")
	if !x.left && s.versioningNow() == types.BucketVersioningStatusEnabled {
		mark = sweptAll
	}
	if err == nil {
		err = g.c.SetXattr(ctx, file, sweptAttr, []byte(mark), false, false)
	}
	if unlessGone(err) != nil && !client.IsReplica(err) {
		return fmt.Errorf("delete the replaced null versions of bucket %s: %w", bucket.Name, err)
	}
	return nil
}

// visit sweeps the name of an old version that may be a null one.
func (x *nullSweep) visit(ctx context.Context, e treewalk.Entry) error {
	isOldFile := e.Snapshot && e.Anchor == 0 && e.ID.Kind() == eggs.KindFile
	swept := e.Dir == x.last.Dir && e.Name == x.last.Name
	if !isOldFile || swept || x.settings.idAt(e.Since) != noVersion {
		return nil
	}
	x.last = e
	if keeps, err := keepsUntilDeleted(ctx, x.c, e.Dir); !keeps {
		return err
	}
	edges, err := x.c.History().Edges(ctx, e.Dir, e.Name, 0)
	if err != nil {
		return err
	}
	// Recent edges replace nothing yet. That also covers versioning that is enabled during the walk.
	settled := slices.DeleteFunc(slices.Clone(edges), func(e history.Edge) bool {
		return !retention.IsDeletable(e.Time, x.now)
	})
	due := map[eggs.Time]bool{}
	for _, edge := range x.replaced(settled) {
		due[edge.Time] = true
	}
	for _, edge := range x.replaced(edges) {
		if !due[edge.Time] {
			x.left = true
			continue
		}
		err := x.c.History().DeleteVersion(ctx, edge, history.Conditions{})
		if errors.Is(err, eggs.Permission) || errors.Is(err, eggs.Conflict) { // as for a lock or a named snapshot
			x.left = true
		} else if unlessGone(err) != nil {
			return err
		}
	}
	return nil
}

// replaced returns those edges of a name that own a null version which is not listed. The last edge is never one.
func (x *nullSweep) replaced(edges []history.Edge) (found []history.Edge) {
	listed := map[eggs.InodeID]bool{}
	for _, v := range x.settings.history(edges) {
		listed[v.Target] = true
	}
	for _, e := range edges[:max(len(edges)-1, 0)] {
		isObject := e.Owned && e.Attr != nil && !isForeign(&e)
		if isObject && !listed[e.Target] && x.settings.replacesNull(&e) {
			found = append(found, e)
		}
	}
	return found
}
