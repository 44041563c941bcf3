package gateway

import (
	"crypto/md5"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"

	"eggsfs/internal/testing/require"
)

// TestFolderData: a key that ends with a slash keeps a short body, like any other.
func TestFolderData(t *testing.T) {
	s := newStore(t)
	s.put("d/file", "x")
	for _, data := range []string{"a: \x00\xff", strings.Repeat("y", maxFolderData), "", "0123456789"} {
		s.put("plain", data)
		if got, want := s.put("d/", data), fmt.Sprintf(`"%x"`, md5.Sum([]byte(data))); got != want {
			t.Errorf("the ETag is %s, want %s", got, want)
		}
		s.holds("d/", data)
		var sums [2]string
		for i, key := range []string{"plain", "d/"} {
			_, out, err := s.get(s3.GetObjectInput{Key: &key, ChecksumMode: types.ChecksumModeEnabled})
			require.NoError(t, err)
			sums[i] = *out.ChecksumCRC64NVME
		}
		list, err := s.ListObjectsV2(s.ctx, &s3.ListObjectsV2Input{Bucket: new("bkt"), MaxKeys: new(int32(1))})
		require.NoError(t, err)
		if o := list.Contents[0]; *o.Key != "d/" || *o.Size != int64(len(data)) || sums[0] != sums[1] {
			t.Errorf("%s is listed with %d of %d bytes; the checksums are %q", *o.Key, *o.Size, len(data), sums)
		}
	}
	if got, out, err := s.get(s3.GetObjectInput{Key: new("d/"), Range: new("bytes=2-4")}); err != nil || got != "234" ||
		*out.ContentRange != "bytes 2-4/10" {
		t.Errorf("a range has %q, %v", got, err)
	}
	for _, c := range [][2]string{{"d/", "copy"}, {"copy", "e/"}} {
		_, err := s.CopyObject(s.ctx, s3response.CopyObjectInput{
			Bucket: new("bkt"), CopySource: new("bkt/" + c[0]), Key: &c[1],
		})
		require.NoError(t, err)
		s.holds(c[1], "0123456789")
	}
	s.delete("d/")
	s.missing("d/")
	s.holds("d/file", "x")
}
