package gateway

import (
	"errors"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestReplica: a bucket in a replica can be read and listed. Changes are denied: they were answered SlowDown, which
// clients repeat, or were taken for the removal of a directory.
func TestReplica(t *testing.T) {
	w := newUnconfined(t, memcluster.Config{})
	volume := memcluster.MakeVolume(t, w.operator(), eggs.Root, "bkt", nil)
	memcluster.Put(t, w.operator(), volume, "mirrored", 3)
	u, bucket, key := uploadsTo(t, w), pointer("bkt"), pointer("dir/key")
	_, err := u.PutObject(u.ctx, putting(*key, "text"))
	u.must(err)
	complete := u.small("parts", "one")
	_, err = mirrors.Follow(u.ctx, w.operator(), &wire.Mirror{Volume: uint64(volume)})
	u.must(err)

	denied := func(_ any, err error) {
		t.Helper()
		var got s3err.APIError
		if !errors.As(err, &got) || got.Code != "AccessDenied" || !strings.Contains(got.Description, "replica") {
			t.Errorf("got %v", err)
		}
	}
	for _, to := range []string{*key, "new", "new/key", "folder/"} {
		denied(u.PutObject(u.ctx, putting(to, "")))
	}
	denied(u.CopyObject(u.ctx, s3response.CopyObjectInput{Bucket: bucket, Key: key, CopySource: pointer("bkt/mirrored")}))
	denied(u.DeleteObject(u.ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: key}))
	denied(u.CreateMultipartUpload(u.ctx, s3response.CreateMultipartUploadInput{Bucket: bucket, Key: key}))
	_, _, err = u.CompleteMultipartUpload(u.ctx, complete)
	denied(nil, err)
	denied(nil, u.AbortMultipartUpload(u.ctx, &s3.AbortMultipartUploadInput{
		Bucket: bucket, Key: complete.Key, UploadId: complete.UploadId,
	}))
	denied(u.ObjectTags().Put(u.ctx, "bkt", *key, "", map[string]string{"a": "b"}))

	u.holds("bkt/"+*key, "text", volume)
	list, err := u.ListObjectsV2(u.ctx, &s3.ListObjectsV2Input{Bucket: bucket, MaxKeys: new(int32(9))})
	if err != nil || len(list.Contents) != 2 {
		t.Errorf("listed %+v: %v", list.Contents, err)
	}
}
