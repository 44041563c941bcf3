package gateway

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/auth"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// aclFor returns an ACL that gives the owner and some users these rights, and nobody else any.
func aclFor(rights uint32, users ...uint32) []byte {
	l := acl.ACL{{Tag: acl.Owner, Rights: rights}}
	for _, uid := range users {
		l = append(l, acl.Entry{Tag: acl.User, ID: uid, Rights: 6})
	}
	l = append(l, acl.Entry{Tag: acl.OwningGroup}, acl.Entry{Tag: acl.Mask, Rights: rights}, acl.Entry{Tag: acl.Other})
	return l.Encode()
}

// setDefault sets a default ACL as a mount would, with another client than the gateway's.
func setDefault(t testing.TB, w *world, dir eggs.InodeID, users ...uint32) {
	t.Helper()
	require.NoError(t, w.operator().SetXattr(bg, dir, client.DefaultACL, aclFor(7, users...), false, false))
}

// wantACL checks that a path has inherited the default ACL for a user.
func wantACL(t testing.TB, g *Gateway, path string, user uint32) {
	t.Helper()
	a, err := g.c.Walk(bg, path)
	require.NoError(t, err)
	mode, want := uint32(0o660), map[string][]byte{client.AccessACL: aclFor(6, user)}
	if a.ID.IsDir() {
		mode, want = 0o770, map[string][]byte{client.AccessACL: aclFor(7, user), client.DefaultACL: aclFor(7, user)}
	}
	if got := posixACLs(&a); a.Mode != mode || !maps.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("%s has mode %o and the ACLs %x, want %o and %x", path, a.Mode, got, mode, want)
	}
}

// TestDefaultACL: whatever the gateway creates inherits from the directory in which it appears, and not from the hidden
// one in which it was made, or from the source of a copy.
func TestDefaultACL(t *testing.T) {
	u := uploadsTo(t, newWorld(t, memcluster.Config{}))
	makeBucket(t, u.Gateway, "earlier", auth.Account{}) // and the directory of the settings
	setDefault(t, u.w, u.w.root, 1)
	bucket := makeBucket(t, u.Gateway, "bkt", auth.Account{})
	wantACL(t, u.Gateway, "/bkt", 1)
	setDefault(t, u.w, memcluster.Mkdir(t, u.c, bucket, "team"), 2)

	for _, key := range []string{"put", "team/put", "team/new/put"} {
		_, err := u.PutObject(u.ctx, putting(key, "data"))
		u.must(err)
	}
	_, err := u.PutObject(u.ctx, putting("large", strings.Repeat("large", 220_000)))
	u.must(err)
	u.copyTo("bkt/put", "bkt/team/copy")
	u.copyTo("bkt/large", "bkt/team/large")
	etag := strings.Trim(u.inParts("team/missing/parts", nil), `"`)
	u.inParts("team/replaced", nil)
	u.inParts("team/replaced", &etag)
	wantACL(t, u.Gateway, "/bkt/put", 1)
	for name := range strings.FieldsSeq("put new new/put copy large missing missing/parts replaced") {
		wantACL(t, u.Gateway, "/bkt/team/"+name, 2)
	}

	id := u.begin("team/pending")
	u.put("team/pending", id, 1, "secret")
	if a, _ := u.object("/bkt/" + hidden + "/" + id + "/" + partName(1)); a.Mode != 0o600 {
		t.Errorf("a part has mode %o", a.Mode)
	}

	// A directory goes with its last object, unless its ACL is its own.
	for _, key := range []string{"new/put", "put", "copy", "large", "missing/parts", "replaced"} {
		_, err := u.DeleteObject(u.ctx, &s3.DeleteObjectInput{Bucket: pointer("bkt"), Key: pointer("team/" + key)})
		u.must(err)
	}
	team, err := u.c.Walk(u.ctx, "/bkt/team")
	u.must(err)
	if left, _, _, err := u.c.ReadDir(u.ctx, team.ID, 0, 10, false); err != nil || len(left) != 0 {
		t.Errorf("left in team: %v, %v", left, err)
	}
}

// TestACLCountsAsMetadata: both share the limit of extended attributes, and the error says so.
func TestACLCountsAsMetadata(t *testing.T) {
	s := newStore(t)
	var users []uint32
	for uid := range uint32(150) {
		users = append(users, uid)
	}
	setDefault(t, s.w, s.bucket, users...)
	in := putting("key", "data")
	in.Metadata = map[string]string{"long": strings.Repeat("x", 3000)}
	if _, err := s.PutObject(s.ctx, in); err == nil || !strings.Contains(err.Error(), "MetadataTooLarge") {
		t.Errorf("got %v, want MetadataTooLarge", err)
	}
}

// TestRestoredVersionKeepsACL: it has its own again, also if it is restored by a copy. A directory that is revived for
// a key must not bring back an outdated default ACL.
func TestRestoredVersionKeepsACL(t *testing.T) {
	s := versioned(t)
	setDefault(t, s.w, s.bucket, 1)
	s.putVersion("in place", "first")
	s.putVersion("renamed", "first")
	s.renameOnMount("renamed", "elsewhere")
	s.putVersion("dir/key", "first")
	s.mustDelete("dir/key", "")
	setDefault(t, s.w, s.bucket, 2)
	for _, key := range []string{"in place", "renamed"} {
		second := s.putVersion(key, "second")
		wantACL(t, s.Gateway, "/bkt/"+key, 2)
		s.mustDelete(key, second)
		if _, err := s.c.Lookup(bg, s.bucket, key); err != nil { // the rename has left a delete marker
			s.mustDelete(key, s.versionsNow(key)[0].id)
		}
		wantACL(t, s.Gateway, "/bkt/"+key, 1)
	}
	s.putVersion("dir/key", "second")
	wantACL(t, s.Gateway, "/bkt/dir/key", 2)
}

// TestSetGroupID: objects, buckets and the directories of keys got the account's group in a set-group-id directory.
func TestSetGroupID(t *testing.T) {
	u := uploadsTo(t, newWorld(t, memcluster.Config{}))
	share := func(dir eggs.InodeID, gid uint32) {
		_, err := u.w.operator().SetAttr(bg, dir, client.SetAttr{Mode: new(uint32(0o2770)), GID: &gid})
		u.must(err)
	}
	want := func(path string, mode, gid uint32) {
		t.Helper()
		a, err := u.c.Walk(bg, path)
		if u.must(err); a.Mode != mode || a.GID != gid {
			t.Errorf("%s has the mode %o and the group %d, want %o and %d", path, a.Mode, a.GID, mode, gid)
		}
	}
	share(u.w.root, 77)
	team := memcluster.Mkdir(t, u.c, makeBucket(t, u.Gateway, "bkt", auth.Account{}), "team")
	want("/bkt", 0o2770, 77)
	share(team, 78)

	_, err := u.PutObject(u.ctx, putting("team/new/put", "data"))
	u.must(err)
	u.copyTo("bkt/team/new/put", "bkt/copy")
	u.inParts("team/missing/parts", nil)
	want("/bkt/copy", 0o644, 77)
	for _, key := range []string{"team/new/put", "team/missing/parts"} {
		want("/bkt/"+key, 0o644, 78)
		want("/bkt/"+path.Dir(key), 0o2755, 78)
		_, err := u.DeleteObject(u.ctx, &s3.DeleteObjectInput{Bucket: pointer("bkt"), Key: &key})
		u.must(err)
	}
	if left, _, _, err := u.c.ReadDir(u.ctx, team, 0, 10, false); err != nil || len(left) != 0 {
		t.Errorf("the directories did not go with their last objects: %v, %v", left, err)
	}
}

// TestNewBucketIsPrivate: it had the mode 0755, so every user of a mount could read its objects. A bucket that its
// parent shares stays with that group when it gets another owner.
func TestNewBucketIsPrivate(t *testing.T) {
	u, as := withAccounts(t)
	for parent, want := range map[uint32]uint32{0o755: 0o700, 0o1777: 0o700, 0o2775: 0o2770, 0o2755: 0o2750} {
		_, err := u.w.operator().SetAttr(bg, u.w.root, client.SetAttr{Mode: &parent, GID: new(uint32(77))})
		u.must(err)
		name := fmt.Sprintf("below-%o", parent)
		bucket := makeBucket(t, gatewayTo(u.w, "/"), name, as["ann"].by)
		u.must(u.ChangeBucketOwner(bg, name, "ben"))
		a, err := u.w.Client().Stat(bg, bucket)
		if u.must(err); a.Mode != want || (a.GID == 77) != (want != 0o700) {
			t.Errorf("%s has the mode %o and the group %d, want the mode %o", name, a.Mode, a.GID, want)
		}
	}
}

// TestNewFolderAges: a move does not close an empty folder that has been in use for long.
func TestNewFolderAges(t *testing.T) {
	s := newStore(t)
	_, err := s.PutObject(s.ctx, putting("folder/", ""))
	require.NoError(t, err)
	e, err := s.c.Lookup(bg, s.bucket, "folder")
	require.NoError(t, err)
	for age, want := range map[time.Duration]bool{23 * time.Hour: true, 25 * time.Hour: false} {
		if isNew, err := s.c.isNewFolder(bg, e, owned(s.ctx, dirMode), e.Time+eggs.Time(age)); isNew != want || err != nil {
			t.Errorf("after %v it is new: %t, %v", age, isNew, err)
		}
	}
}
