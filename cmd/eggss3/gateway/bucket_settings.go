package gateway

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
)

// set returns what is set for a bucket, to be read only. It returns an S3 error.
func (g *Gateway) set(ctx context.Context, name string) (*settings, error) {
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return nil, err
	}
	s, _, err := g.settings(ctx, bucket)
	return s, g.fail(err)
}

// text returns a document that is set for a bucket, or the error that says that there is none.
func (g *Gateway) text(ctx context.Context, name string, of func(s *settings) string, none s3err.ErrorCode) (
	[]byte, error,
) {
	s, err := g.set(ctx, name)
	if err != nil {
		return nil, err
	}
	if of(s) == "" {
		return nil, s3err.GetBucketErr(none, name)
	}
	return []byte(of(s)), nil
}

// GetBucketAcl returns an auth.ACL. A bucket without an owner has an empty one, so that only admins have access.
func (g *Gateway) GetBucketAcl(ctx context.Context, in *s3.GetBucketAclInput) ([]byte, error) {
	s, err := g.set(ctx, *in.Bucket)
	if err != nil {
		return nil, err
	}
	if len(s.ACL) == 0 {
		return []byte("{}"), nil
	}
	return s.ACL, nil
}

// PutBucketAcl replaces the ACL.
func (g *Gateway) PutBucketAcl(ctx context.Context, name string, acl []byte) error {
	if err := g.protectUsers(ctx, name); err != nil {
		return err
	}
	return g.change(ctx, name, func(s *settings) { s.ACL = acl })
}

// GetBucketPolicy returns the policy as it was put.
func (g *Gateway) GetBucketPolicy(ctx context.Context, name string) ([]byte, error) {
	return g.text(ctx, name, func(s *settings) string { return s.Policy }, s3err.ErrNoSuchBucketPolicy)
}

// PutBucketPolicy replaces the policy.
func (g *Gateway) PutBucketPolicy(ctx context.Context, name string, policy []byte) error {
	if err := g.protectUsers(ctx, name); err != nil {
		return err
	}
	return g.change(ctx, name, func(s *settings) { s.Policy = string(policy) })
}

// DeleteBucketPolicy removes the policy, if there is one.
func (g *Gateway) DeleteBucketPolicy(ctx context.Context, name string) error {
	return g.PutBucketPolicy(ctx, name, nil)
}

// GetBucketCors returns the CORS configuration as it was put.
func (g *Gateway) GetBucketCors(ctx context.Context, name string) ([]byte, error) {
	return g.text(ctx, name, func(s *settings) string { return s.CORS }, s3err.ErrNoSuchCORSConfiguration)
}

// PutBucketCors replaces the CORS configuration.
func (g *Gateway) PutBucketCors(ctx context.Context, name string, cors []byte) error {
	return g.change(ctx, name, func(s *settings) { s.CORS = string(cors) })
}

// DeleteBucketCors removes the CORS configuration, if there is one.
func (g *Gateway) DeleteBucketCors(ctx context.Context, name string) error {
	return g.PutBucketCors(ctx, name, nil)
}

// GetBucketWebsite returns the website configuration that an earlier release stored. None can be put, since the gateway
// serves no websites.
func (g *Gateway) GetBucketWebsite(ctx context.Context, name string) ([]byte, error) {
	return g.text(ctx, name, func(s *settings) string { return s.Website }, s3err.ErrNoSuchWebsiteConfiguration)
}

// DeleteBucketWebsite removes the website configuration, if there is one.
func (g *Gateway) DeleteBucketWebsite(ctx context.Context, name string) error {
	return g.change(ctx, name, func(s *settings) { s.Website = "" })
}

// GetBucketOwnershipControls returns who owns what others put into the bucket.
func (g *Gateway) GetBucketOwnershipControls(ctx context.Context, name string) (types.ObjectOwnership, error) {
	b, err := g.text(ctx, name, func(s *settings) string { return s.Ownership }, s3err.ErrOwnershipControlsNotFound)
	return types.ObjectOwnership(b), err
}

// PutBucketOwnershipControls sets who owns what others put into the bucket.
func (g *Gateway) PutBucketOwnershipControls(ctx context.Context, name string, to types.ObjectOwnership) error {
	return g.change(ctx, name, func(s *settings) { s.Ownership = string(to) })
}

// DeleteBucketOwnershipControls removes what is set, if anything is.
func (g *Gateway) DeleteBucketOwnershipControls(ctx context.Context, name string) error {
	return g.PutBucketOwnershipControls(ctx, name, "")
}

// GetBucketTagging returns the tags of a bucket.
func (g *Gateway) GetBucketTagging(ctx context.Context, name string) (map[string]string, error) {
	s, err := g.set(ctx, name)
	if err != nil {
		return nil, err
	}
	if s.Tags == nil {
		return nil, s3err.GetBucketErr(s3err.ErrBucketTaggingNotFound, name)
	}
	return s.Tags, nil
}

// PutBucketTagging replaces the tags.
func (g *Gateway) PutBucketTagging(ctx context.Context, name string, tags map[string]string) error {
	return g.change(ctx, name, func(s *settings) { s.Tags = tags })
}

// DeleteBucketTagging removes the tags, if there are any.
func (g *Gateway) DeleteBucketTagging(ctx context.Context, name string) error {
	return g.PutBucketTagging(ctx, name, nil)
}
