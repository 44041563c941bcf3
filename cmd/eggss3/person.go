package main

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/cmd/eggss3/gateway"
)

// need is what an operation asks of a gateway.Person, beside S3's authorization.
type need int

const (
	enters  need = iota + 1 // the bucket; the gateway checks each file that the operation uses
	manages                 // it changes the bucket's settings
)

// needs has every operation that the gateway serves, by operation.key. A person is refused any other.
var needs = map[string]need{
	"ListBuckets": enters, "CreateBucket": enters, "HeadBucket": enters, "DeleteBucket": manages,
	"ListObjects": enters, "ListObjectVersions": enters, "ListMultipartUploads": enters, "ListParts": enters,
	"GetObject": enters, "HeadObject": enters, "PutObject": enters, "PostObject": enters,
	"DeleteObject": enters, "DeleteObjects": enters,
	"CreateMultipartUpload": enters, "UploadPart": enters, "CompleteMultipartUpload": enters,
	"AbortMultipartUpload": enters,

	"GET object acl": enters, "PUT object acl": enters, "GET object attributes": enters,
	"GET object legal-hold": enters, "PUT object legal-hold": enters,
	"GET object retention": enters, "PUT object retention": enters,
	"GET object tagging": enters, "PUT object tagging": enters, "DELETE object tagging": enters,

	"GET bucket location": enters, "GET bucket policyStatus": enters,
	"GET bucket acl": enters, "PUT bucket acl": manages,
	"GET bucket object-lock": enters, "PUT bucket object-lock": manages,
	"GET bucket versioning": enters, "PUT bucket versioning": manages,
	"GET bucket cors": enters, "PUT bucket cors": manages, "DELETE bucket cors": manages,
	"GET bucket lifecycle": enters, "PUT bucket lifecycle": manages, "DELETE bucket lifecycle": manages,
	"GET bucket policy": enters, "PUT bucket policy": manages, "DELETE bucket policy": manages,
	"GET bucket tagging": enters, "PUT bucket tagging": manages, "DELETE bucket tagging": manages,
	"GET bucket website": enters, "PUT bucket website": manages, "DELETE bucket website": manages,
	"GET bucket ownershipControls": enters, "PUT bucket ownershipControls": manages,
	"DELETE bucket ownershipControls": manages,
}

// ownerlessActions are what S3's authorization grants to a person in a bucket without an owner. Locking versions is not
// among them, since no mount can do that. Of versions, the gateway lets it delete only delete markers there.
var ownerlessActions = []auth.Action{
	"s3:Get*", "s3:List*", "s3:PutObject", "s3:PutObjectAcl", "s3:PutObjectTagging", "s3:DeleteObject",
	"s3:DeleteObjectTagging", "s3:DeleteObjectVersion", "s3:AbortMultipartUpload",
}

// key identifies an operation in needs.
func (o *operation) key() string {
	switch {
	case o.name != settingsOf:
		return o.name
	case o.of == oneObject:
		return o.method + " object " + o.selector
	}
	return o.method + " bucket " + o.selector
}

func accountOf(ctx context.Context) auth.Account {
	account, _ := ctx.Value(string(utils.ContextKeyAccount)).(auth.Account)
	return account
}

func hasPerson(ctx context.Context) bool {
	p, _ := ctx.Value(gateway.PersonKey{}).(*gateway.Person)
	return p != nil
}

// actingKey has the access key for which admit has prepared a request.
type actingKey struct{}

// admit gives a request its person and its ids, and checks its need. bucket is the first one whose ACL is read: the
// request's own, and not the source of a copy. It returns an S3 error.
func (b backend) admit(ctx context.Context, bucket string, acl []byte) error {
	request, ok := ctx.(*fasthttp.RequestCtx)
	account := accountOf(ctx)
	if !ok || ctx.Value(actingKey{}) == account.Access || request.IsOptions() { // a preflight reaches no file
		return nil
	}
	if err := b.setPerson(request, bucket); err != nil {
		return err
	}
	var err error
	switch o, _ := ctx.Value(operationKey{}).(*operation); {
	case hasPerson(ctx) && needs[o.key()] == 0:
		err = s3err.GetAPIError(s3err.ErrAccessDenied)
	case hasPerson(ctx):
		err = b.Enter(ctx, bucket, needs[o.key()] == manages)
	case isOwner(ctx, acl):
		account, err = b.ActingIn(ctx, bucket, account)
		request.SetUserValue(string(utils.ContextKeyAccount), account)
	}
	if err == nil {
		request.SetUserValue(actingKey{}, account.Access)
	}
	return err
}

// setPerson finds the person of a request. Only that of an unsigned one depends on the bucket.
func (b backend) setPerson(ctx context.Context, bucket string) (err error) {
	request, account := ctx.(*fasthttp.RequestCtx), accountOf(ctx)
	var p *gateway.Person
	if account.Access == "" {
		p, err = b.Unsigned(ctx, bucket)
	} else {
		p, err = b.PersonOf(ctx, account.Access)
	}
	if request.SetUserValue(gateway.PersonKey{}, p); p != nil {
		account.UserID, account.GroupID = int(p.UID), int(p.GID)
		request.SetUserValue(string(utils.ContextKeyAccount), account)
	}
	return err
}

// ListBuckets finds the person, since the request reads no ACL.
func (b backend) ListBuckets(ctx context.Context, in s3response.ListBucketsInput) (
	out s3response.ListAllMyBucketsResult, err error,
) {
	if err := b.setPerson(ctx, ""); err != nil {
		return out, err
	}
	return b.Gateway.ListBuckets(ctx, in)
}

// createBucket does the same.
func (b backend) createBucket(ctx context.Context, in *s3.CreateBucketInput, acl []byte) error {
	if err := b.setPerson(ctx, ""); err != nil {
		return err
	}
	return b.Gateway.CreateBucket(ctx, in, acl)
}
