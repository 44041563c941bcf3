package gateway

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/lifecycle"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// mustDelete deletes a version, or with an empty id adds a delete marker and returns that one's.
func (s *store) mustDelete(key, id string) string {
	s.Helper()
	id, err := s.deleteVersion(key, id)
	require.NoError(s, err)
	return id
}

func (s *store) renameOnMount(from, to string) {
	s.Helper()
	require.NoError(s, s.c.Rename(bg, s.bucket, from, s.bucket, to, true))
}

// deleteAround deletes the latest version of a key. Other requests come after the versions were read.
func (s *store) deleteAround(key string, others func()) {
	s.Helper()
	k := versionsToDelete(s.ctx, s.Gateway, "bkt", s.bucket, key, false)
	require.NoError(s, k.read(s.ctx))
	others()
	_, err := k.delete(s.ctx, k.all[0].id, nil)
	require.NoError(s, err)
}

// TestCopyLatestLosesRace: restoring a renamed file by a copy must not undo a later delete, or a later put of the same
// content.
func TestCopyLatestLosesRace(t *testing.T) {
	s := versioned(t)
	s.putVersion("deleted", "v1")
	s.renameOnMount("deleted", "b")
	s.deleteAround("deleted", func() { s.mustDelete("deleted", "") })
	s.missing("deleted")

	s.putVersion("put", "v1")
	s.renameOnMount("put", "c")
	marker := s.versions()["put"][1].id
	s.putVersion("put", "new")
	s.mustDelete("put", marker)
	s.deleteAround("put", func() { s.putVersion("put", "new") })
	s.holds("put", "new")
}

// TestCopyLatestKeepsOwner: a private file stays private when it is restored by a copy.
func TestCopyLatestKeepsOwner(t *testing.T) {
	s := versioned(t)
	d, err := s.c.Mkdir(bg, s.bucket, "d", client.CreateOptions{Mode: 0o700, UID: 1000, GID: 1000})
	require.NoError(t, err)
	o := client.CreateOptions{Mode: 0o600, UID: 1000, GID: 1001, Mtime: eggs.Time(1e18)}
	require.NoError(t, s.c.writeSmall(bg, d.ID, "a", o, []byte("secret"), nil))
	require.NoError(t, s.c.Unlink(bg, d.ID, "a", 0))
	require.NoError(t, s.c.Rmdir(bg, s.bucket, "d"))
	was, err := s.version(bg, s.bucket, "d/a", s.versions()["d/a"][0].id)
	require.NoError(t, err)
	s.mustDelete("d/a", s.versions()["d/a"][1].id)
	e, err := s.current(bg, s.bucket, "d/a")
	require.NoError(t, err)
	if a := e.Attr; a.Mode != o.Mode || a.UID != o.UID || a.GID != o.GID || a.Mtime != was.Attr.Mtime {
		t.Errorf("restored as %+v, was %+v", a, was.Attr)
	}
}

// TestNullVersionRenamedBack: the id null stays with its file, and does not pass to content that it replaced.
func TestNullVersionRenamedBack(t *testing.T) {
	s := newStore(t)
	s.put("a", "overwritten")
	s.put("a", "kept")
	require.NoError(t, s.PutBucketVersioning(s.ctx, "bkt", types.BucketVersioningStatusEnabled))
	s.renameOnMount("a", "b")
	s.renameOnMount("b", "a")
	if got, _, err := s.get(s3.GetObjectInput{Key: new("a"), VersionId: new(noVersion)}); got != "kept" {
		t.Errorf("the null version is %q, %v", got, err)
	}
}

// TestNoncurrentSinceItEnded: a version is not as old as its successor, if a mount has moved that one's directory in.
func TestNoncurrentSinceItEnded(t *testing.T) {
	s := versioned(t)
	p := memcluster.Policy(90*lifecycle.Day, 0)
	p.Versions = &wire.VersionsPolicy{Deletable: true}
	s.setPolicy(p)
	s.putVersion("staged/a", "staged long ago")
	s.putVersion("d/a", "current until today")
	s.w.Advance(40 * lifecycle.Day)
	s.Gateway = gatewayTo(s.w, "/")
	file := s.setRules("<NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration>")
	marker := s.mustDelete("d/a", "")
	s.renameOnMount("staged", "d")
	s.mustDelete("d/a", marker)
	s.expireIn(40, file)
	if v := s.versions()["d/a"]; len(v) != 2 {
		t.Errorf("the versions are %v", v)
	}
}

// TestListVersionsWhileDeleting: a program that deletes each page, or nothing, gets each version once, also after a
// null version, a restored one, or one that is older than the next.
func TestListVersionsWhileDeleting(t *testing.T) {
	for _, deletes := range []bool{false, true} {
		s := versioned(t)
		s.putVersion("restored", "first")
		s.putVersion("restored", "second")
		edges := s.versionsNow("restored")
		old := client.Version{Name: "restored", Target: edges[1].Target, From: edges[1].Time, Owned: true}
		require.NoError(t, s.c.Undelete(bg, s.bucket, old, "restored", true))
		for range 3 {
			s.putVersion("staged/a", "older")
		}
		s.putVersion("moved/a", "newer")
		s.mustDelete("moved/a", "")
		s.renameOnMount("staged", "moved")
		s.putVersion("suspended", "first")
		require.NoError(t, s.PutBucketVersioning(s.ctx, "bkt", types.BucketVersioningStatusSuspended))
		s.put("suspended", "second")

		var listed []string
		in := &s3.ListObjectVersionsInput{Bucket: new("bkt"), MaxKeys: new(int32(1))}
		for more := true; more && len(listed) < 20; {
			page, err := s.ListObjectVersions(s.ctx, in)
			require.NoError(t, err)
			for _, v := range page.Versions {
				if listed = append(listed, *v.Key); deletes {
					s.mustDelete(*v.Key, *v.VersionId)
				}
			}
			in.KeyMarker, in.VersionIdMarker, more = page.NextKeyMarker, page.NextVersionIdMarker, *page.IsTruncated
		}
		if len(listed) != 8 {
			t.Errorf("deleting: %v; listed versions of %v", deletes, listed)
		}
	}
}

func (s *store) versionsNow(key string) []version {
	s.Helper()
	all, err := s.versionsOf(bg, s.bucket, key)
	require.NoError(s, err)
	return all
}

// TestCopyOfCurrentVersion: a program that restores keys to some time copies their versions, current or not.
func TestCopyOfCurrentVersion(t *testing.T) {
	s := versioned(t)
	source := "bkt/a?versionId=" + s.putVersion("a", "v1")
	_, err := s.CopyObject(s.ctx, s3response.CopyObjectInput{Bucket: new("bkt"), Key: new("a"), CopySource: &source})
	if v := s.versions()["a"]; err != nil || len(v) != 2 {
		t.Errorf("%v, %v", v, err)
	}
}
