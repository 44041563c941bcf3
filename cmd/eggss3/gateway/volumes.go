package gateway

import (
	"context"
	"maps"
	"strings"

	"eggsfs/client"
	"eggsfs/internal/model/fileattr"
)

// refuseVolume returns AccessDenied if a bucket that is to be deleted is a volume. It returns an S3 error.
func (g *Gateway) refuseVolume(ctx context.Context, name string) error {
	top, err := g.topDir(ctx)
	if err != nil {
		return g.fail(err)
	}
	e, err := g.c.Lookup(ctx, top, name)
	if err != nil || e.Attr == nil || e.Attr.Volume != e.Target {
		return g.fail(unlessGone(err))
	}
	return accessDenied("The bucket " + name + " is a volume, which only an operator can remove: " +
		"eggs volume remove PATH")
}

// copyIntoVolume completes an upload whose key lies in a volume inside its bucket, to which the assembled object cannot
// move. The copy shares its blocks, and names the same upload. It returns an S3 error.
func (g *Gateway) copyIntoVolume(ctx context.Context, assembled *client.Attr, o *newObject) (*client.Attr, error) {
	o.source, o.body, o.xattrs = assembled, &body{length: assembled.Size}, maps.Clone(assembled.Xattrs)
	maps.DeleteFunc(o.xattrs, func(name string, _ []byte) bool {
		return !strings.HasPrefix(name, userAttrs) || fileattr.IsStamp(name)
	})
	return g.put(ctx, o)
}
