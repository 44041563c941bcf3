package gateway

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/lifecycle"
	"eggsfs/eggs"
)

// appliedAttr is an attribute of a lifecycle configuration's file: the last day on which a gateway applied all of it.
// So a bucket is listed once a day, however many gateways there are.
const appliedAttr = "user.s3.applied"

// expiry is one application of a bucket's lifecycle configuration.
type expiry struct {
	Lifecycles
	name         string
	bucket, from eggs.InodeID // from is the configuration's file
	rules        *lifecycle.Configuration
	now          time.Time
	dirs         client.CreateOptions // of the directories that are removed with their last object
	expired      atomic.Int64
	denied       atomic.Int64 // prefixes, objects and versions
}

// errReplaced ends an expiry whose configuration is no longer in force.
var errReplaced = errors.New("the lifecycle configuration was replaced")

// apply deletes what has expired in a bucket, unless that was done today. local is the time by the gateway's clock.
func (l Lifecycles) apply(ctx context.Context, bucket client.Entry, local time.Time) error {
	e, err := l.file(ctx, bucket.Target)
	if err != nil || string(e.Attr.Xattrs[appliedAttr]) == local.UTC().Format(time.DateOnly) {
		return unlessGone(err)
	}
	// One wrong clock must not delete objects: they have to be due by the cluster's clock, too.
	touched, err := l.g.c.SetAttr(ctx, e.Target, client.SetAttr{MtimeNow: true})
	if client.IsReplica(err) { // the rules are from before it became one
		return nil
	}
	if err != nil {
		return unlessGone(err)
	}
	return l.applyAt(ctx, bucket, e.Target, min(eggs.TimeOf(local), touched.Mtime).Std())
}

// applyAt deletes what has expired at a time by the configuration in a file.
func (l Lifecycles) applyAt(ctx context.Context, bucket client.Entry, file eggs.InodeID, now time.Time) error {
	text, err := l.g.c.readSmall(ctx, file)
	if err != nil {
		return unlessGone(err)
	}
	a, err := l.g.c.Stat(ctx, bucket.Target)
	if err != nil {
		return unlessGone(err)
	}
	x := &expiry{
		Lifecycles: l, name: bucket.Name, bucket: bucket.Target, from: file, now: now,
		dirs: client.CreateOptions{Mode: dirMode, UID: a.UID, GID: a.GID, Umask: umask},
	}
	if x.rules, err = lifecycle.Parse(text); err != nil {
		return &eggs.Error{Op: "gateway.expire", Inode: file, Kind: eggs.Corrupt, Err: err}
	}
	if ctx, err = l.g.asOwner(ctx, bucket.Target); err != nil {
		return fmt.Errorf("apply the lifecycle rules of bucket %s: %w", x.name, err)
	}
	err = x.abortUploads(ctx)
	for _, prefix := range x.rules.Prefixes() {
		err = errors.Join(err, x.expireBelow(ctx, prefix))
	}
	x.warnOfConflicts(ctx)
	for _, prefix := range x.rules.NoncurrentPrefixes() {
		err = errors.Join(err, x.expireNoncurrent(ctx, prefix))
	}
	if n := x.expired.Load(); n > 0 {
		l.g.log.Info("lifecycle rules deleted objects", "bucket", x.name, "objects_and_versions", n)
	}
	if n := x.denied.Load(); n > 0 {
		l.g.log.Warn("lifecycle rules left what their owner's user may not delete", "bucket", x.name, "count", n)
	}
	switch {
	case errors.Is(err, errReplaced):
		return nil
	case err != nil:
		return fmt.Errorf("apply the lifecycle rules of bucket %s: %w", x.name, err)
	}
	return unlessGone(l.g.c.SetXattr(ctx, file, appliedAttr, []byte(now.UTC().Format(time.DateOnly)), false, false))
}

// inForce fails with errReplaced if the configuration was changed or deleted.
func (x *expiry) inForce(ctx context.Context) error {
	e, err := x.file(ctx, x.bucket)
	if isGone(err) || err == nil && e.Target != x.from {
		return errReplaced
	}
	return err
}

func (x *expiry) abortUploads(ctx context.Context) error {
	all, err := x.g.uploads(ctx, x.bucket)
	for _, u := range all {
		if !x.rules.Aborts(u.key, u.begun.Std(), x.now) {
			continue
		}
		if err := x.inForce(ctx); err != nil {
			return err
		}
		err = errors.Join(err, unlessGone(x.g.abort(ctx, u)))
	}
	return err
}

// expireBelow deletes the expired objects with a prefix. It goes on after an object that cannot be deleted, and returns
// the first such error.
func (x *expiry) expireBelow(ctx context.Context, prefix string) (failed error) {
	for q := (query{prefix: prefix, most: listPage - 1}); ; {
		page, err := x.g.list(ctx, x.bucket, q)
		if isDenial(err) {
			x.denied.Add(1)
			return failed
		}
		if err == nil {
			err = x.inForce(ctx)
		}
		if err != nil {
			return err
		}
		var deletes errgroup.Group
		deletes.SetLimit(deletesAtOnce)
		var paths [][]string
		for _, o := range page.objects {
			p, err := placeOf(o.key)
			if err != nil || !x.isDue(o.key, o.attr, 0) { // S3 cannot address a path that is too long for a key
				continue
			}
			paths = append(paths, p.dirs)
			deletes.Go(func() error { return x.expire(ctx, o.key, p) })
		}
		if err := deletes.Wait(); failed == nil {
			failed = err
		}
		x.g.pruneAll(ctx, x.bucket, paths, x.dirs)
		if q.after = page.next; q.after == "" {
			return failed
		}
	}
}

// isDue reports whether an object has expired. named is when it got its key: cp -p on a mount keeps an older mtime.
func (x *expiry) isDue(key string, a *client.Attr, named eggs.Time) bool {
	o := lifecycle.Object{Key: key, Size: a.Size, Tags: tagsOf(a), Created: max(a.Mtime, named).Std()}
	return x.rules.Expires(o, x.now) != nil
}

// lookup returns what is at a place, and since when: a mount may have moved a directory above it.
func (x *expiry) lookup(ctx context.Context, p place) (e client.Entry, named eggs.Time, err error) {
	e.Target = x.bucket
	for _, name := range append(slices.Clip(p.dirs), p.name) {
		if !e.Target.IsDir() {
			return e, 0, eggs.NotExist
		}
		if e, err = x.g.c.Lookup(ctx, e.Target, name); err != nil {
			return e, 0, err
		}
		named = max(named, e.Time)
	}
	return e, named, nil
}

// expire deletes the object that a key has now, if it has expired.
func (x *expiry) expire(ctx context.Context, key string, p place) error {
	e, named, err := x.lookup(ctx, p)
	there := err == nil && e.Attr != nil && e.Target.IsDir() == p.folder && isObject(e.Attr)
	if !there || !x.isDue(key, e.Attr, named) {
		return unlessGone(err)
	}
	if err = x.inForce(ctx); err == nil {
		err = x.g.remove(ctx, x.bucket, p, e)
	}
	switch {
	case err == nil:
		x.expired.Add(1)
	case isDenial(err):
		x.denied.Add(1)
	case !again(err):
		return fmt.Errorf("delete %q: %w", key, err)
	}
	return nil
}

// warnOfConflicts logs a snapshot policy that conflicts with the rules, as one can that was set after them.
func (x *expiry) warnOfConflicts(ctx context.Context) {
	if s, _, err := x.g.settings(ctx, x.bucket); err != nil || s.versioningNow() == "" {
		return
	}
	if err := x.checkNoncurrent(ctx, x.name, x.bucket, x.rules, math.MaxInt); err != nil {
		x.g.log.Warn("lifecycle rules conflict with the directory's policy", "bucket", x.name, "err", err)
	}
}

// expireNoncurrent deletes the expired versions of the keys with a prefix. Versions that are locked, or that a named
// snapshot retains, stay until a later day. Where the policies forbid deletions it leaves all to the collector, which
// Lifecycles.Put has checked to be as fast.
func (x *expiry) expireNoncurrent(ctx context.Context, prefix string) (failed error) {
	if s, _, err := x.g.settings(ctx, x.bucket); err != nil || s.versioningNow() == "" {
		return err
	}
	err := walkVersions(ctx, x.g, x.bucket, prefix, func(key string, all []version) bool {
		k := &keyVersions{g: x.g, name: x.name, bucket: x.bucket, key: key, all: all}
		err := k.retry(ctx, func() error { return x.expireVersions(ctx, k) })
		if err != nil && (failed == nil || errors.Is(err, errReplaced)) {
			failed = fmt.Errorf("delete a version of %q: %w", key, err)
		}
		return !errors.Is(err, errReplaced)
	})
	return errors.Join(err, failed)
}

// expireVersions deletes the expired versions of a key, oldest first.
func (x *expiry) expireVersions(ctx context.Context, k *keyVersions) error {
	newer := 0 // noncurrent objects
	for _, v := range k.all[min(1, len(k.all)):] {
		if !v.deleted() {
			newer++
		}
	}
	for i := len(k.all) - 1; i > 0; i-- {
		v, successor := &k.all[i], &k.all[i-1]
		if v.deleted() {
			continue
		}
		newer--
		o := lifecycle.Object{Key: k.key, Size: v.Attr.Size, Tags: tagsOf(v.Attr)}
		since := max(successor.position(), v.ended).Std()
		if v.ObjectLock.Protects(eggs.TimeOf(x.now)) || !x.rules.ExpiresVersion(o, since, newer, x.now) {
			continue
		}
		if err := x.inForce(ctx); err != nil {
			return err
		}
		err := k.permitPurge(ctx, i)
		if err == nil {
			err = k.deleteEarlier(ctx, i)
		}
		switch {
		case err == nil:
			x.expired.Add(1)
		case isDenial(err):
			x.denied.Add(1)
		case errors.Is(err, errProtected):
			return nil
		case !errors.Is(err, errRetained):
			return err
		}
	}
	return nil
}
