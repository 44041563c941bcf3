package gateway

import (
	"cmp"
	"context"
	"errors"

	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
)

// privateAttr has the access key of the account that stored an object, or anonymousWriter. That account can read it
// with a grant in the bucket's ACL. Gateways of 0.10 let all grantees read an object without it, so a canned ACL sets
// it for the bucket's owner too.
const privateAttr = "user.s3.private"

// anonymousWriter is not a valid access key.
const anonymousWriter = "-"

// PrivateACLKey is the key under which a request's context has the value true if its object is to be private. versitygw
// does not pass the ACL on.
type PrivateACLKey struct{}

func writerOf(ctx context.Context) []byte {
	return []byte(cmp.Or(accountOf(ctx).Access, anonymousWriter))
}

// markPrivate adds privateAttr to the attributes of a new object in a bucket, if its account may need a grant to read
// it, or its request or its source is private. It returns an S3 error.
func markPrivate(ctx context.Context, g *Gateway, bucket string, x map[string][]byte) error {
	s, err := g.set(ctx, bucket)
	if err != nil {
		return err
	}
	account := accountOf(ctx)
	actsAsUser := s.owner == "" && personOf(ctx) != nil
	isGuest := account.Access != "" && account.Access != s.owner && account.Role != auth.RoleAdmin && !actsAsUser
	if _, inherited := x[privateAttr]; isGuest || inherited || ctx.Value(PrivateACLKey{}) == true {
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
	var writer []byte
	if valid(e.Attr, etagAttr) != "" { // otherwise a mount has written the content
		writer = e.Attr.Xattrs[privateAttr]
	}
	if err := g.AuthorizeRead(ctx, bucket, key, string(writer)); err != nil {
		return client.Entry{}, "", err
	}
	return e, id, nil
}

// MakePrivate serves PutObjectAcl with a private ACL. Its caller does not become the writer. It returns an S3 error.
func (g *Gateway) MakePrivate(ctx context.Context, bucket, key, version string) error {
	e, _, err := findReadable(ctx, g, bucket, key, version)
	if err == nil {
		err = g.permitChange(ctx, e.Attr, version)
	}
	if err != nil {
		return err
	}
	switch err = g.c.SetXattr(ctx, e.Attr.ID, privateAttr, []byte(anonymousWriter), true, false); {
	case errors.Is(err, eggs.Exist):
		return nil
	case errors.Is(err, eggs.TooLarge):
		return s3err.GetMetadataTooLargeErr(xattrSize(e.Attr.Xattrs), eggs.MaxXattrBytes)
	}
	return g.fail(err)
}
