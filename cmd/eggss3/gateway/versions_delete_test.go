package gateway

import (
	"errors"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/internal/testing/require"
)

// TestVersionIDs: answers name the versions that a list shows. Deleting a delete marker brings the object back, also
// when its directory was removed with it.
func TestVersionIDs(t *testing.T) {
	s := newStore(t)
	require.NoError(t, s.PutBucketVersioning(s.ctx, "bkt", types.BucketVersioningStatusEnabled))
	s.put("dir/stays", "x")
	for _, key := range []string{"dir/a", "other/b"} {
		var ids []string
		for _, contents := range []string{"old", "new"} {
			out, err := s.PutObject(s.ctx, putting(key, contents))
			require.NoError(t, err)
			ids = append(ids, out.VersionID)
		}
		if ids[0] == ids[1] {
			t.Errorf("%s: %q", key, ids)
		}
		for i, want := range []string{"old", "new"} {
			got, o, err := s.get(s3.GetObjectInput{Key: &key, VersionId: &ids[i]})
			if err != nil || got != want || *o.VersionId != ids[i] {
				t.Errorf("%s: %q, %v", key, got, err)
			}
		}
		in := &s3.DeleteObjectInput{Bucket: pointer("bkt"), Key: &key, VersionId: &ids[0]}
		if _, err := s.DeleteObject(s.ctx, in); !errors.Is(err, errProtected) {
			t.Error(err)
		}
		in.VersionId = nil
		marker, err := s.DeleteObject(s.ctx, in)
		if err != nil || !value(marker.DeleteMarker) {
			t.Fatalf("%+v %v", marker, err)
		}
		_, _, err = s.get(s3.GetObjectInput{Key: &key, VersionId: marker.VersionId})
		wantCode(t, err, s3err.ErrMethodNotAllowed)
		s.missing(key)
		in.VersionId = marker.VersionId
		if _, err = s.DeleteObject(s.ctx, in); err != nil {
			t.Error(err)
		}
		s.holds(key, "new")
		out, err := s.CopyObject(s.ctx, s3response.CopyObjectInput{
			Bucket: pointer("bkt"), Key: &key, CopySource: pointer("bkt/" + key + "?versionId=" + ids[0]),
		})
		if err != nil || value(out.VersionId) == "" || value(out.CopySourceVersionId) != ids[0] {
			t.Errorf("%+v %v", out, err)
		}
		s.holds(key, "old")
	}
}
