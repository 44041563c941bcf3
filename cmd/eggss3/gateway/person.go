package gateway

import (
	"context"
	"errors"
	"fmt"

	"github.com/versity/versitygw/auth"

	"eggsfs/cmd/eggss3/users"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// nobodyID is the uid and gid of the user nobody.
const nobodyID = 65534

// userLeftSuffix is lifecycleSuffix for an empty file, which says that the bucket's owner had a user when it was
// removed. Unsigned requests and lifecycle rules must not gain rights by that.
const userLeftSuffix = ".user-left"

// Person is the user of mounts for whom a request acts. A request without one ignores the permissions of files.
type Person struct{ acl.Credentials }

// PersonKey is the key under which a request's context has its *Person, if it has one.
type PersonKey struct{}

func personOf(ctx context.Context) *Person {
	p, _ := ctx.Value(PersonKey{}).(*Person)
	return p
}

// withoutPerson returns a context in which the gateway removes its own temporary files.
func withoutPerson(ctx context.Context) context.Context {
	return context.WithValue(ctx, PersonKey{}, (*Person)(nil))
}

func newPerson(ids users.IDs) *Person {
	groups := func() ([]uint32, bool) { return ids.Groups, true }
	return &Person{acl.Credentials{UID: ids.UID, GID: ids.GID, Groups: groups}}
}

// PersonOf returns the person of an account, or nil if that has no user. It returns an S3 error.
func (g *Gateway) PersonOf(ctx context.Context, access string) (*Person, error) {
	u, err := g.users.Get(ctx, access)
	switch {
	case errors.Is(err, eggs.NotExist):
		return nil, accessDenied("The account has been removed.")
	case err != nil || u.Login == "":
		return nil, g.fail(err)
	}
	ids, err := g.users.IDsOf(&u, g.log)
	if errors.Is(err, eggs.Permission) {
		g.refusals.Do(func() { g.log.Warn("an account is refused", "access_key", access, "err", err) })
		return nil, accessDenied("The gateway's machine knows the user of this account by another uid.")
	} else if err != nil {
		return nil, g.fail(err)
	}
	return newPerson(ids), nil
}

// Unsigned returns the person of unsigned requests in a bucket: nobody if its owner has a user, or else nil. It returns
// an S3 error.
func (g *Gateway) Unsigned(ctx context.Context, name string) (*Person, error) {
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return nil, err
	}
	if _, hasUser, err := g.ownerWithUser(ctx, bucket); !hasUser {
		return nil, g.fail(err)
	}
	return newPerson(users.IDs{UID: nobodyID, GID: nobodyID}), nil
}

// ownerWithUser reports whether the owner of a bucket has a user, or had one when it was removed.
func (g *Gateway) ownerWithUser(ctx context.Context, bucket eggs.InodeID) (_ users.User, hasUser bool, _ error) {
	s, _, err := g.settings(ctx, bucket)
	if err != nil || s.owner == "" {
		return users.User{}, false, err
	}
	u, err := g.user(ctx, s.owner)
	if err == nil && u.Login == "" {
		hasUser, err = g.hasSettingsFile(ctx, bucket, userLeftSuffix)
	}
	return u, hasUser || u.Login != "", err
}

// asOwner returns the context in which the lifecycle rules of a bucket act.
func (g *Gateway) asOwner(ctx context.Context, bucket eggs.InodeID) (context.Context, error) {
	u, hasUser, err := g.ownerWithUser(ctx, bucket)
	if !hasUser {
		return ctx, err
	}
	if u.Login == "" {
		return nil, errors.New("its owner had a user, and has been removed")
	}
	ids, err := g.users.IDsOf(&u, g.log)
	if err != nil {
		return nil, fmt.Errorf("find its owner's user: %w", err)
	}
	account := auth.Account{Access: u.Access, UserID: int(ids.UID), GroupID: int(ids.GID)}
	//lint:ignore SA1029 versitygw chooses the key
	return context.WithValue(context.WithValue(ctx, accountKey, account), PersonKey{}, newPerson(ids)), nil
}
