package main

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/metrics"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3err"
)

// versitygw takes each grantee in a request for an access key. S3 writes id="KEY" or uri="GROUP" in headers, and has a
// URI element in XML. So grantees pass through versitygw in the notation of headers, and are resolved by resolveGrants.

// The only group that an ACL can name.
const (
	allUsersURI = "http://acs.amazonaws.com/groups/global/AllUsers"
	allUsersID  = "all-users" // in a stored ACL, and in the responses of earlier releases
)

// unsupportedBucketACLs are the canned ACLs of S3 that name other groups.
var unsupportedBucketACLs = []string{"authenticated-read", "aws-exec-read", "log-delivery-write"}

// aclDocument is the XML of an ACL.
type aclDocument struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ AccessControlPolicy"`
	Owner   struct{ ID, DisplayName string }
	Grants  []aclGrant `xml:"AccessControlList>Grant"`
}

type aclGrant struct {
	Grantee struct {
		Namespace            string     `xml:"xmlns:xsi,attr"`
		Type                 types.Type `xml:"xsi:type,attr"`
		ID, DisplayName, URI string     `xml:",omitempty"`
	}
	Permission auth.Permission
}

const xsiNamespace = "http://www.w3.org/2001/XMLSchema-instance"

// documentOf returns an ACL as S3 sends it. The access key of an account serves as its display name.
func documentOf(acl auth.ACL) aclDocument {
	var d aclDocument
	d.Owner.ID, d.Owner.DisplayName = acl.Owner, acl.Owner
	for _, g := range acl.Grantees {
		grant := aclGrant{Permission: g.Permission}
		grant.Grantee.Namespace, grant.Grantee.Type = xsiNamespace, g.Type
		if g.Type == types.TypeGroup {
			grant.Grantee.URI = allUsersURI
		} else {
			grant.Grantee.ID, grant.Grantee.DisplayName = g.Access, g.Access
		}
		d.Grants = append(d.Grants, grant)
	}
	return d
}

// bucketACL returns the ACL of a bucket. It returns an S3 error.
func (b backend) bucketACL(ctx context.Context, bucket string) (auth.ACL, error) {
	text, err := b.Gateway.GetBucketAcl(ctx, &s3.GetBucketAclInput{Bucket: &bucket})
	if err != nil {
		return auth.ACL{}, err
	}
	return auth.ParseACL(text)
}

// parseGrantee parses id="KEY", uri="GROUP" or a bare access key. It returns an S3 error.
func parseGrantee(text string) (auth.Grantee, error) {
	kind, name, found := strings.Cut(strings.TrimSpace(text), "=")
	if !found {
		kind, name = "id", kind
	}
	switch name = strings.Trim(name, `"`); {
	case strings.EqualFold(kind, "id"):
		return auth.Grantee{Type: types.TypeCanonicalUser, Access: name}, nil
	case strings.EqualFold(kind, "uri") && name == allUsersURI:
		return auth.Grantee{Type: types.TypeGroup, Access: allUsersID}, nil
	}
	return auth.Grantee{}, notImplemented("the grantee %s. An ACL can name access keys and the group AllUsers", text)
}

// grantees lets versitygw verify the grantees of an ACL.
type grantees struct{ auth.IAMService }

// ResolveAccounts returns an S3 error for an unknown grantee, for which versitygw would send status 500.
func (g grantees) ResolveAccounts(names []string) ([]string, error) {
	var keys []string
	for _, name := range names {
		if grantee, err := parseGrantee(name); err != nil {
			return nil, err
		} else if grantee.Type == types.TypeCanonicalUser {
			keys = append(keys, grantee.Access)
		}
	}
	missing, err := g.IAMService.ResolveAccounts(keys)
	if err == nil && len(missing) > 0 {
		err = invalidArgument("No account has the access key %q.", missing[0])
	}
	return nil, err
}

// resolveGrants returns the ACL to store for one that versitygw has built from a request. It drops repeated grants:
// versitygw adds the owner's to any list. It returns an S3 error.
func resolveGrants(text []byte, hasOwner bool) ([]byte, error) {
	acl, err := auth.ParseACL(text)
	if err != nil {
		return nil, err
	}
	resolved := auth.ACL{Owner: acl.Owner}
	if !hasOwner {
		resolved.Owner = ""
		acl.Grantees = slices.DeleteFunc(acl.Grantees, func(g auth.Grantee) bool { return g.Access == acl.Owner })
	}
	for _, g := range acl.Grantees {
		if permission := g.Permission; g.Type == types.TypeCanonicalUser {
			if g, err = parseGrantee(g.Access); err != nil {
				return nil, err
			}
			g.Permission = permission
		}
		if g.Type == types.TypeGroup && g.Permission != auth.PermissionRead && g.Permission != auth.PermissionWrite {
			return nil, notImplemented("the permission %s for the group AllUsers", g.Permission)
		}
		if !slices.Contains(resolved.Grantees, g) {
			resolved.Grantees = append(resolved.Grantees, g)
		}
	}
	return json.Marshal(resolved)
}

// PutBucketAcl resolves the grantees. A bucket without an owner stays so, although versitygw names its root account.
func (b backend) PutBucketAcl(ctx context.Context, bucket string, acl []byte) error {
	before, err := b.bucketACL(ctx, bucket)
	if err == nil {
		acl, err = resolveGrants(acl, before.Owner != "")
	}
	if err != nil {
		return err
	}
	return b.Gateway.PutBucketAcl(ctx, bucket, acl)
}

// putBucketACL serves PutBucketAcl.
func (a *api) putBucketACL(r *routedRequest) error {
	name := metrics.ActionPutBucketAcl
	return controllers.ProcessHandlers(a.aclController.PutBucketAcl, name, &controllers.Services{},
		middlewares.BucketObjectNameValidator(a.backend),
		middlewares.AuthorizePublicBucketAccess(
			a.backend, name, auth.PutBucketAclAction, auth.PermissionWriteAcp, a.region, false),
		middlewares.VerifyPresignedV4Signature(a.root, a.accounts, a.region, false),
		middlewares.VerifyV4Signature(a.root, a.accounts, a.region, false, true, false),
		middlewares.ReadRequestBody(middlewares.PutBucketAclBodyLimit),
		middlewares.VerifyChecksums(false, false, false),
		middlewares.ParseAcl(a.backend),
		func(fiber.Ctx) error { return rewriteGrantees(r) },
	)(r)
}

// rewriteGrantees gives the groups in the body of a request an ID in the notation of headers.
func rewriteGrantees(r *routedRequest) error {
	var in struct {
		Owner  *types.Owner
		Grants []struct {
			Grantee struct {
				Type                  types.Type `xml:"http://www.w3.org/2001/XMLSchema-instance type,attr"`
				ID, URI, EmailAddress string
			}
			Permission auth.Permission
		} `xml:"AccessControlList>Grant"`
	}
	if len(r.BodyRaw()) == 0 {
		return nil
	} else if xml.Unmarshal(r.BodyRaw(), &in) != nil {
		return s3err.GetAPIError(s3err.ErrMalformedACL)
	}
	var out auth.AccessControlList
	for _, g := range in.Grants {
		to := &auth.Grt{XMLNS: xsiNamespace, Type: g.Grantee.Type, ID: g.Grantee.ID}
		switch {
		case to.Type == types.TypeGroup && g.Grantee.URI != "":
			to.ID = "uri=" + g.Grantee.URI
		case to.Type == types.TypeGroup && to.ID == allUsersID:
			to.ID = "uri=" + allUsersURI
		case to.Type == types.TypeAmazonCustomerByEmail && g.Grantee.EmailAddress != "":
			to.Type, to.ID = types.TypeCanonicalUser, "emailAddress="+g.Grantee.EmailAddress
		}
		out.Grants = append(out.Grants, auth.Grant{Grantee: to, Permission: g.Permission})
	}
	body, err := xml.Marshal(auth.AccessControlPolicy{Owner: in.Owner, AccessControlList: out})
	if err != nil {
		return fmt.Errorf("encode the ACL of bucket %s: %w", r.bucket, err)
	}
	r.request.SetBody(body)
	return nil
}
