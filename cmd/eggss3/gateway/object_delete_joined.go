package gateway

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"eggsfs/client"
	"eggsfs/eggs"
)

// plainDelete is the deletion of an object that takes only an unlink.
type plainDelete struct {
	client.Unlinking
	dirs []string // that lead to it
}

// deletePlain deletes those objects of a DeleteObjects that take only an unlink, with one commit for many. byKey has
// the indexes of each key's objects. The result has nil for an object that Gateway.delete has to decide.
func (g *Gateway) deletePlain(
	ctx context.Context, bucket eggs.InodeID, objects []types.ObjectIdentifier, byKey map[string][]int,
) []*plainDelete {
	plain := make([]*plainDelete, len(objects))
	isUnversioned := func() bool {
		set, _, err := g.settings(ctx, bucket)
		return err == nil && set.versioningNow() == ""
	}
	if !isUnversioned() {
		return plain
	}
	var lookups sync.WaitGroup
	indexes := indexesOfPlain(objects, byKey)
	for some := range slices.Chunk(indexes, len(indexes)/deletesAtOnce+1) {
		lookups.Go(func() {
			for _, i := range some {
				plain[i] = g.findPlainDelete(ctx, bucket, value(objects[i].Key))
			}
		})
	}
	lookups.Wait()
	if !isUnversioned() { // an object that was put since then must get a delete marker
		return make([]*plainDelete, len(objects))
	}
	var unlinks []*client.Unlinking
	for _, d := range plain {
		if d != nil {
			unlinks = append(unlinks, &d.Unlinking)
		}
	}
	g.c.UnlinkAll(ctx, unlinks)
	for i, d := range plain {
		if d != nil && again(d.Err) { // it was replaced or deleted just now
			plain[i] = nil
		}
	}
	return plain
}

// indexesOfPlain returns the objects that have no version id and no condition, and whose key occurs once.
func indexesOfPlain(objects []types.ObjectIdentifier, byKey map[string][]int) (indexes []int) {
	for i, o := range objects {
		if o == (types.ObjectIdentifier{Key: o.Key}) && len(byKey[value(o.Key)]) == 1 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// findPlainDelete returns nil unless a key is a file without hard links that the caller may remove.
func (g *Gateway) findPlainDelete(ctx context.Context, bucket eggs.InodeID, key string) *plainDelete {
	p, err := placeOf(key)
	if err != nil || p.folder {
		return nil
	}
	dir, e, err := g.at(ctx, bucket, p)
	isFile := err == nil && e.Attr != nil && !e.Target.IsDir() && e.Anchor == 0 && isObject(e.Attr)
	if !isFile || g.permit(ctx, dir, e.Attr, asRm) != nil {
		return nil
	}
	return &plainDelete{client.Unlinking{Dir: dir, Name: strings.Clone(p.name), Target: e.Target}, p.dirs}
}
