package gateway

import (
	"cmp"
	"context"
	"errors"

	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
)

// privateAttr marks an object that was stored with a canned ACL, all of which are private: the grants of its bucket's
// ACL do not apply to reading it. The value is the access key of the account that stored it, or anonymousWriter.
const privateAttr = "user.s3.private"

// anonymousWriter is not a valid access key.
const anonymousWriter = "-"

// PrivateACLKey is the key under which a request's context has the value true if its object is to be private. versitygw
// does not pass the ACL on.
type PrivateACLKey struct{}

func writerOf(ctx context.Context) []byte {
	return []byte(cmp.Or(accountOf(ctx).Access, anonymousWriter))
}

// markPrivate adds privateAttr to the attributes of a new object if its request asks for that. The copy of a private
// object is private, too. It returns an S3 error.
func markPrivate(ctx context.Context, x map[string][]byte) error {
	if _, inherited := x[privateAttr]; inherited || ctx.Value(PrivateACLKey{}) == true {
		x[privateAttr] = writerOf(ctx)
	}
	return checkXattrSize(x)
}

// findReadable is Gateway.find for a request that reads the object or its metadata.
func findReadable(ctx context.Context, g *Gateway, bucket, key, version string) (client.Entry, string, error) {
	e, id, err := g.find(ctx, bucket, key, version)
	if err != nil {
		return e, id, err
	}
	err = cmp.Or(g.permit(ctx, 0, e.Attr, asCat), g.checkOwnerOnly(ctx, bucket, key, e.Attr, version != ""))
	if err != nil {
		return client.Entry{}, "", err
	}
	if writer, private := e.Attr.Xattrs[privateAttr]; private {
		if err := g.AuthorizePrivate(ctx, bucket, key, string(writer)); err != nil {
			return client.Entry{}, "", err
		}
	}
	return e, id, nil
}

// MakePrivate serves PutObjectAcl with a private ACL. It returns an S3 error.
func (g *Gateway) MakePrivate(ctx context.Context, bucket, key, version string) error {
	e, _, err := findReadable(ctx, g, bucket, key, version)
	if err == nil {
		err = g.permitChange(ctx, e.Attr, version)
	}
	if err != nil {
		return err
	}
	switch err = g.c.SetXattr(ctx, e.Attr.ID, privateAttr, writerOf(ctx), true, false); {
	case errors.Is(err, eggs.Exist):
		return nil
	case errors.Is(err, eggs.TooLarge):
		return s3err.GetMetadataTooLargeErr(xattrSize(e.Attr.Xattrs), eggs.MaxXattrBytes)
	}
	return g.fail(err)
}
