package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/users"
	"eggsfs/eggs"
	"eggsfs/internal/client/piececache"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

var bg = context.Background()

// gatewayTo starts a gateway to a cluster, with a client of its own.
func gatewayTo(w *world, top string) *Gateway {
	g := New(w.ClientWith(client.Options{Lease: true}), top, slog.New(slog.DiscardHandler))
	g.Cache = piececache.New(32 << 20)
	return g
}

// request is the context of a request, as versitygw makes it.
type request struct {
	context.Context
	by auth.Account
}

func (r request) Value(key any) any {
	if key == "account" || key == "bucket-owner" {
		return r.by
	}
	return r.Context.Value(key)
}

// makeBucket makes a bucket that belongs to an account.
func makeBucket(t testing.TB, g *Gateway, name string, owner auth.Account) eggs.InodeID {
	t.Helper()
	acl := []byte(`{"Owner":"` + owner.Access + `"}`)
	require.NoError(t, g.CreateBucket(request{bg, owner}, &s3.CreateBucketInput{Bucket: &name}, acl))
	id, err := g.bucket(bg, name)
	require.NoError(t, err)
	return id
}

// wantCode fails unless err is that one of S3's.
func wantCode(t testing.TB, err error, code s3err.ErrorCode) {
	t.Helper()
	if !errors.Is(err, s3err.GetAPIError(code)) {
		t.Errorf("got %v, want %v", err, s3err.GetAPIError(code).Code)
	}
}

// TestBucketNames: a directory that cannot be a bucket, above all the one with the accounts, is none.
func TestBucketNames(t *testing.T) {
	for name, want := range map[string]bool{
		"abc": true, "a.b-c": true, "0-9": true, "1.2.3": true, "ab": false, "": false, ".eggss3": false, "Abc": false,
		"a_b": false, "-ab": false, "ab-": false, "1.2.3.4": false, "a/b": false, "añb": false,
	} {
		if isBucketName(name) != want {
			t.Errorf("%q: want %v", name, want)
		}
	}
}

// TestBuckets goes through the life of buckets, as two gateways show it.
func TestBuckets(t *testing.T) {
	w := newWorld(t, memcluster.Config{})
	c := w.Client()
	_, err := c.Mkdir(bg, w.root, "s3", client.CreateOptions{})
	require.NoError(t, err)
	g, other := gatewayTo(w, "/s3"), gatewayTo(w, "s3/")
	ann, bob := auth.Account{Access: "ann", UserID: 7, GroupID: 8}, auth.Account{Access: "bob"}
	id := makeBucket(t, g, "first", ann)
	makeBucket(t, other, "first-2", bob)
	if a, err := c.Walk(bg, "/s3/first"); err != nil || a.ID != id || a.UID != 7 || a.GID != 8 || a.Mode != 0o700 {
		t.Errorf("%+v, %v", a, err)
	}
	_, err = c.Mkdir(bg, top(t, g), "mounted", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	_, err = c.Mkdir(bg, top(t, g), "No Bucket", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)

	for by, code := range map[string]s3err.ErrorCode{
		"ann": s3err.ErrBucketAlreadyOwnedByYou, "bob": s3err.ErrBucketAlreadyExists,
	} {
		name, ctx := "first", request{bg, auth.Account{Access: by}}
		wantCode(t, other.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &name}, nil), code)
	}
	all, err := other.ListBucketsAndOwners(bg)
	if want := []s3response.Bucket{
		{Name: "first", Owner: "ann"}, {Name: "first-2", Owner: "bob"}, {Name: "mounted"},
	}; err != nil || !slices.Equal(all, want) {
		t.Errorf("%v, %v", all, err)
	}
	if acl, err := g.GetBucketAcl(bg, &s3.GetBucketAclInput{Bucket: &all[2].Name}); err != nil || string(acl) != "{}" {
		t.Errorf("the ACL of a directory that a mount made: %s, %v", acl, err)
	}

	require.NoError(t, g.users.Add(bg, users.User{Access: "ann", Secret: "a secret", UID: 9}))
	require.NoError(t, g.ChangeBucketOwner(bg, "mounted", "ann"))
	if a, err := c.Walk(bg, "/s3/mounted"); err != nil || a.UID != 9 {
		t.Errorf("%+v, %v", a, err)
	}
	for _, in := range []struct {
		s3response.ListBucketsInput
		want []string
		next string
	}{
		{s3response.ListBucketsInput{Owner: "ann", MaxBuckets: 9}, []string{"first", "mounted"}, ""},
		{s3response.ListBucketsInput{Owner: "ann", MaxBuckets: 1}, []string{"first"}, "first"},
		{s3response.ListBucketsInput{Owner: "ann", MaxBuckets: 1, ContinuationToken: "first"}, []string{"mounted"}, ""},
		{s3response.ListBucketsInput{IsAdmin: true, MaxBuckets: 9, Prefix: "f"}, []string{"first", "first-2"}, ""},
	} {
		out, err := other.ListBuckets(bg, in.ListBucketsInput)
		var names []string
		for _, b := range out.Buckets.Bucket {
			names = append(names, b.Name)
		}
		if err != nil || !slices.Equal(names, in.want) || out.ContinuationToken != in.next {
			t.Errorf("%+v: %v, %q, %v", in, names, out.ContinuationToken, err)
		}
	}

	sub := memcluster.Mkdir(t, c, id, "dir")
	put(t, c, sub, "object", "x")
	wantCode(t, g.DeleteBucket(bg, "first"), s3err.ErrBucketNotEmpty)
	require.NoError(t, c.Unlink(bg, sub, "object", 0))
	uploads, err := c.Mkdir(bg, id, hidden, client.CreateOptions{})
	require.NoError(t, err)
	_, err = c.Mkdir(bg, uploads.ID, "019b5757-0000-7000-8000-000000000000", client.CreateOptions{})
	require.NoError(t, err)
	require.NoError(t, other.DeleteBucket(bg, "first"))
	wantCode(t, g.DeleteBucket(bg, "first"), s3err.ErrNoSuchBucket)
	require.NoError(t, g.DeleteBucket(bg, "first-2"))
	require.NoError(t, g.DeleteBucket(bg, "mounted"))
	dir, err := g.settingsDir(bg)
	require.NoError(t, err)
	if left, _, _, err := c.ReadDir(bg, dir, 0, 10, false); err != nil || len(left) != 0 {
		t.Errorf("left of the buckets: %+v, %v", left, err)
	}
}

func top(t *testing.T, g *Gateway) eggs.InodeID {
	t.Helper()
	id, err := g.topDir(bg)
	require.NoError(t, err)
	return id
}

// TestSettings: what one gateway sets, another one shows at once, and each thing has its error where nothing is set.
func TestSettings(t *testing.T) {
	w := newWorld(t, memcluster.Config{})
	g, other := gatewayTo(w, "/"), gatewayTo(w, "/")
	const name = "bucket"
	makeBucket(t, g, name, auth.Account{Access: "ann"})
	storeWebsite := func(ctx context.Context, name string, text []byte) error { // as an earlier release did
		return g.change(ctx, name, func(s *settings) { s.Website = string(text) })
	}
	for _, x := range []struct {
		put  func(context.Context, string, []byte) error
		get  func(context.Context, string) ([]byte, error)
		drop func(context.Context, string) error
		none s3err.ErrorCode
	}{
		{g.PutBucketPolicy, other.GetBucketPolicy, g.DeleteBucketPolicy, s3err.ErrNoSuchBucketPolicy},
		{g.PutBucketCors, other.GetBucketCors, g.DeleteBucketCors, s3err.ErrNoSuchCORSConfiguration},
		{storeWebsite, other.GetBucketWebsite, g.DeleteBucketWebsite, s3err.ErrNoSuchWebsiteConfiguration},
	} {
		_, err := x.get(bg, name)
		wantCode(t, err, x.none)
		for _, text := range []string{"<a>\n</a>", `{"x": "&"}`} {
			require.NoError(t, x.put(bg, name, []byte(text)))
			if b, err := x.get(bg, name); err != nil || string(b) != text {
				t.Errorf("%q, %v; want %q", b, err, text)
			}
		}
		require.NoError(t, x.drop(bg, name))
		require.NoError(t, x.drop(bg, name))
		_, err = x.get(bg, name)
		wantCode(t, err, x.none)
		_, err = x.get(bg, "none")
		wantCode(t, err, s3err.ErrNoSuchBucket)
	}
	_, err := g.GetBucketTagging(bg, name)
	wantCode(t, err, s3err.ErrBucketTaggingNotFound)
	require.NoError(t, g.PutBucketTagging(bg, name, map[string]string{"a": "b"}))
	require.NoError(t, g.PutBucketOwnershipControls(bg, name, types.ObjectOwnershipObjectWriter))
	if tags, err := other.GetBucketTagging(bg, name); err != nil || len(tags) != 1 || tags["a"] != "b" {
		t.Errorf("%v, %v", tags, err)
	}
	require.NoError(t, g.DeleteBucketTagging(bg, name))
	if o, err := other.GetBucketOwnershipControls(bg, name); err != nil || o != types.ObjectOwnershipObjectWriter {
		t.Errorf("%v, %v", o, err)
	}
	require.NoError(t, g.DeleteBucketOwnershipControls(bg, name))
	_, err = other.GetBucketOwnershipControls(bg, name)
	wantCode(t, err, s3err.ErrOwnershipControlsNotFound)
	checkACLsOff(t, g, name)
	_, err = other.ObjectLocks().Configuration(bg, name)
	wantCode(t, err, s3err.ErrObjectLockConfigurationNotFound)
	for _, status := range []types.BucketVersioningStatus{"", "Enabled", "Suspended", "Enabled", "Enabled"} {
		if status != "" {
			require.NoError(t, g.PutBucketVersioning(bg, name, status))
		}
		out, err := other.GetBucketVersioning(bg, name)
		if err != nil || (out.Status == nil) != (status == "") || status != "" && *out.Status != status {
			t.Errorf("%v, %v; want %q", out.Status, err, status)
		}
	}
	if acl, err := other.GetBucketAcl(bg, &s3.GetBucketAclInput{Bucket: new(string)}); err == nil {
		t.Errorf("the ACL of no bucket: %s", acl)
	}
	bucket, err := g.bucket(bg, name)
	require.NoError(t, err)
	require.NoError(t, g.c.SetPolicy(bg, bucket, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	if err := g.PutBucketVersioning(bg, name, "Enabled"); !errors.Is(err, errKeepsNothing) {
		t.Errorf("versioning where nothing is kept: %v", err)
	}
	_, file, err := g.settings(bg, bucket)
	require.NoError(t, err)
	uid := uint32(7)
	_, err = g.c.SetAttr(bg, file, client.SetAttr{UID: &uid})
	require.NoError(t, err)
	_, err = g.GetBucketVersioning(bg, name) // the file may have been created on a mount
	wantCode(t, err, s3err.ErrAccessDenied)
}

// TestSettingsTogether: of changes that two gateways make at the same time none is lost.
func TestSettingsTogether(t *testing.T) {
	w := newWorld(t, memcluster.Config{})
	all := []*Gateway{gatewayTo(w, "/"), gatewayTo(w, "/")}
	bucket := makeBucket(t, all[0], "bucket", auth.Account{Access: "ann"})
	const changes = 12
	var wg sync.WaitGroup
	for i := range changes {
		wg.Go(func() {
			err := all[i%2].changeSettings(bg, bucket, func(s *settings) {
				tags := map[string]string{strconv.Itoa(i): ""}
				maps.Copy(tags, s.Tags)
				s.Tags = tags
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if tags, err := all[0].GetBucketTagging(bg, "bucket"); err != nil || len(tags) != changes {
		t.Errorf("%v, %v; want %d", tags, err, changes)
	}
}

// TestSweepSettings: a bucket that a mount removed loses its settings only when it can't come back.
func TestSweepSettings(t *testing.T) {
	w := newWorld(t, memcluster.Config{})
	g := gatewayTo(w, "/")
	id := makeBucket(t, g, "gone", auth.Account{Access: "ann"})
	require.NoError(t, g.c.Rmdir(bg, w.root, "gone"))
	dir, err := g.settingsDir(bg)
	require.NoError(t, err)
	put(t, g.c, dir, eggs.MakeInodeID(eggs.KindDirectory, 12345).String(), "{}")
	_, err = g.c.Mkdir(bg, dir, draft+"1", client.CreateOptions{})
	require.NoError(t, err)
	require.NoError(t, g.sweepSettings(bg, dir))
	left, _, _, err := g.c.ReadDir(bg, dir, 0, 10, false)
	if err != nil || len(left) != 2 {
		t.Errorf("%+v, %v; want the settings of the removed bucket, and a directory that is being made", left, err)
	}
	require.NoError(t, g.c.ResurrectDir(bg, id, w.root, "back"))
	if s, err := g.set(bg, "back"); err != nil || s.owner != "ann" {
		t.Errorf("%+v, %v", s, err)
	}
}

// A bucket stayed public after its ACLs were turned off.
func checkACLsOff(t *testing.T, g *Gateway, name string) {
	const off = types.ObjectOwnershipBucketOwnerEnforced
	public, err := json.Marshal(auth.ACL{Owner: "me", Grantees: []auth.Grantee{
		{Permission: auth.PermissionRead, Access: "all-users", Type: types.TypeGroup},
	}})
	require.NoError(t, errors.Join(err, g.PutBucketAcl(bg, name, public)))
	wantCode(t, g.PutBucketOwnershipControls(bg, name, off), s3err.ErrInvalidBucketAclWithObjectOwnership)
	require.NoError(t, errors.Join(g.PutBucketAcl(bg, name, privateACL("me")), g.PutBucketOwnershipControls(bg, name, off)))
	wantCode(t, g.PutBucketAcl(bg, name, public), s3err.ErrInvalidBucketAclWithObjectOwnership)

	bucket, err := g.bucket(bg, name)
	require.NoError(t, err)
	released, err := json.Marshal(settings{ACL: public, Ownership: string(off)})
	require.NoError(t, errors.Join(err, writeSettingsFile(bg, g, bucket.String(), released, nil)))
	if got, err := g.GetBucketAcl(bg, &s3.GetBucketAclInput{Bucket: &name}); !bytes.Equal(got, privateACL("me")) {
		t.Errorf("the ACL that an earlier release has left is %s: %v", got, err)
	}
}
