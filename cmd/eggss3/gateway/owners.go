package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/users"
	"eggsfs/eggs"
	"eggsfs/internal/model/setid"
)

// user returns the stored account of an access key. It is the zero value for a request without a signature.
func (g *Gateway) user(ctx context.Context, access string) (users.User, error) {
	u, err := g.users.Get(ctx, access)
	if errors.Is(err, eggs.NotExist) {
		return users.User{}, nil
	}
	return u, err
}

// Transfer describes what GiveBucket has done to a bucket's directory.
type Transfer struct{ FromUID, FromGID, UID, GID uint32 }

// ChangeBucketOwner is GiveBucket for versitygw.
func (g *Gateway) ChangeBucketOwner(ctx context.Context, name, owner string) error {
	_, err := g.GiveBucket(ctx, name, owner)
	return err
}

// GiveBucket gives a bucket to an account. It ends what the ACL and the policy allowed to others. The files in the
// bucket keep their owners. It returns an S3 error.
func (g *Gateway) GiveBucket(ctx context.Context, name, access string) (t Transfer, err error) {
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return t, err
	}
	to, err := g.users.Get(ctx, access)
	if err != nil {
		return t, fmt.Errorf("read the account %s: %w", access, err)
	}
	dir, err := g.c.Stat(ctx, bucket)
	if err != nil {
		return t, g.fail(err)
	}
	s, _, err := g.settings(ctx, bucket)
	if err != nil {
		return t, g.fail(err)
	}
	ofUsers, err := g.isOfUsers(ctx, bucket)
	isPassedOn := s.owner != "" && s.owner != access
	if err == nil && !ofUsers && !isPassedOn && (dir.UID != 0 || dir.GID != 0) {
		ofUsers, err = true, writeSettingsFile(ctx, g, bucket.String()+ofUsersSuffix, nil, nil)
	}
	if err != nil {
		return t, g.fail(err)
	}
	t = transferTo(&to, &dir, ofUsers)
	if t.UID != dir.UID || t.GID != dir.GID {
		if _, err := g.c.SetAttr(ctx, bucket, client.SetAttr{UID: &t.UID, GID: &t.GID}); err != nil {
			return t, g.fail(err)
		}
	}
	err = g.changeSettings(ctx, bucket, func(s *settings) { s.ACL, s.Policy = privateACL(access), "" })
	if err != nil {
		return t, g.fail(err)
	}
	return t, g.fail(dropSettingsFile(ctx, g, bucket.String()+userLeftSuffix))
}

// transferTo decides who owns the directory of a bucket that an account gets.
func transferTo(to *users.User, dir *client.Attr, ofUsers bool) Transfer {
	t := Transfer{dir.UID, dir.GID, to.UID, to.GID}
	groupHasMore := dir.Mode>>3&^dir.Mode&0o7 != 0 // than others
	mayBeTeams := ofUsers || dir.Mode&setid.Group != 0
	switch {
	case dir.UID == to.UID, ofUsers && !to.HasUID() && dir.UID != 0:
		t.UID, t.GID = dir.UID, dir.GID
	case mayBeTeams && dir.GID != 0 && groupHasMore:
		t.GID = dir.GID
	}
	return t
}

// DisownBucket removes the owner, the ACL and the policy of a bucket. It returns who has lost access by that.
func (g *Gateway) DisownBucket(ctx context.Context, name string) (losers []string, err error) {
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return nil, err
	}
	switch hasRules, err := g.hasSettingsFile(ctx, bucket, lifecycleSuffix); {
	case err != nil:
		return nil, g.fail(err)
	case hasRules:
		return nil, fmt.Errorf("remove the owner of bucket %s: its lifecycle rules would then delete the files of all "+
			"users; delete the rules first: %w", name, eggs.Conflict)
	}
	var keys []string
	err = g.changeSettings(ctx, bucket, func(s *settings) { keys, s.ACL, s.Policy = s.keys(), nil, "" })
	if err != nil {
		return nil, g.fail(err)
	}
	for _, key := range keys {
		if u, _ := g.user(ctx, key); key == everyone { // the change is made, so an error only shortens the list
			losers = append(losers, "unsigned requests and all accounts without a user")
		} else if u.Access != "" && u.Login == "" && !u.Admin {
			losers = append(losers, key)
		}
	}
	return losers, nil
}

// everyone is the principal of a policy, and here also the grantee of an ACL, that stands for all requests.
const everyone = "*"

// keys returns the owner, and the access keys in the ACL and the policy.
func (s *settings) keys() []string {
	all := map[string]bool{s.owner: true}
	list, _ := auth.ParseACL(s.ACL) // readSettings has checked it
	for _, g := range list.Grantees {
		if g.Type == types.TypeGroup {
			g.Access = everyone
		}
		all[g.Access] = true
	}
	for _, statement := range cmp.Or(s.policy, &parsedPolicy{}).statements {
		for key := range statement.Principals {
			all[key] = true
		}
	}
	delete(all, "")
	return slices.Sorted(maps.Keys(all))
}

// RemoveAccount removes an account, even if the settings of a bucket can't be read. It returns the buckets that its key
// owns, and the others that name it. Kind NotExist.
func (g *Gateway) RemoveAccount(ctx context.Context, access string) (owned, granted []string, _ error) {
	u, _ := g.users.Get(ctx, access) // a damaged account can be removed too
	all, failed := g.buckets(ctx, "")
	for _, b := range all {
		if b.owner == access {
			if owned = append(owned, b.Name); u.Login != "" {
				failed = errors.Join(failed, writeSettingsFile(ctx, g, b.Target.String()+userLeftSuffix, nil, nil))
			}
		} else if slices.Contains(b.keys(), access) {
			granted = append(granted, b.Name)
		}
	}
	if err := g.users.Remove(ctx, access); err != nil {
		return nil, nil, err
	}
	if failed != nil && u.Login != "" { // for any other account, the names are only a hint
		return owned, granted, fmt.Errorf("the account %s is removed, but the policies and lifecycle rules of its "+
			"buckets may now ignore the permissions of files: %w", access, failed)
	}
	return owned, granted, nil
}
