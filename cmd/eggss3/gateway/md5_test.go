package gateway

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/require"
)

// writeOnMount creates or replaces a file without the gateway's attributes.
func (s *store) writeOnMount(name, contents string, x map[string][]byte) {
	s.Helper()
	require.NoError(s, s.c.writeSmall(bg, s.bucket, name, client.CreateOptions{Mode: 0o644}, []byte(contents), x))
}

// wantMD5 checks that the only metadata in a HEAD is the MD5 of the contents, with the file's mtime.
func (s *store) wantMD5(key, contents string) {
	s.Helper()
	h, sum := s.headOf(key, ""), md5.Sum([]byte(contents))
	want := map[string]string{
		"md5chksum":   base64.StdEncoding.EncodeToString(sum[:]),
		"s3cmd-attrs": fmt.Sprintf("md5:%x/mtime:%d", sum, h.LastModified.Unix()),
	}
	if !maps.Equal(h.Metadata, want) || !strings.HasSuffix(*h.ETag, `-1"`) {
		s.Errorf("%s has the ETag %s and %v, want %v", key, *h.ETag, h.Metadata, want)
	}
}

// TestMD5OfMountedFile: s3cmd sync and rclone sync --checksum found no MD5 for a file of a mount, compared only sizes,
// and skipped a change of equal length.
func TestMD5OfMountedFile(t *testing.T) {
	s := newStore(t)
	for _, contents := range []string{"", "v=1", "v=2", contentsOf(t, share.MinVersion+1)} {
		s.writeOnMount("f", contents, nil)
		s.wantMD5("f", contents)
		_, err := s.CopyObject(s.ctx, s3response.CopyObjectInput{Bucket: new("bkt"), Key: new("copy"), CopySource: new("bkt/f")})
		require.NoError(t, err)
		if len(contents) > share.MinVersion { // the copy has the ETag of its source
			s.wantMD5("copy", contents)
		} else if got := s.headOf("copy", "").Metadata; len(got) > 0 {
			t.Errorf("an object whose ETag is its MD5 has %v", got)
		}
	}

	m := mount{s, s.w.Client()}
	m.link(s.bucket, "f", s.bucket, "link")
	s.headOf("link", "")
	m.change(s.bucket, "f", "v=3")
	s.wantMD5("link", "v=3")
}

// TestNeedsMD5: the limit is 15 MiB, and an upload in parts keeps the metadata that its client gave.
func TestNeedsMD5(t *testing.T) {
	id := eggs.MakeInodeID(eggs.KindFile, 1)
	if !needsMD5(&client.Attr{ID: id, Size: 15 << 20}) || needsMD5(&client.Attr{ID: id, Size: 15<<20 + 1}) {
		t.Error("the limit is not 15 MiB")
	}
	s := newStore(t)
	u := uploadsTo(t, s.w)
	u.inParts("parts", nil)
	if got := s.headOf("parts", "").Metadata; got[rcloneMD5] != "" || got[s3cmdAttrs] != "" {
		t.Errorf("a multipart upload has %v", got)
	}
}

// TestStoredMD5NeverWins: a file inherits the MD5 of its earlier contents, from a put or from a program on a mount.
func TestStoredMD5NeverWins(t *testing.T) {
	s := newStore(t)
	in := putting("put", "v=1")
	in.Metadata = map[string]string{"md5chksum": "b2xk", "s3cmd-attrs": "md5:0123/mode:33188/mtime:1"}
	_, err := s.PutObject(s.ctx, in)
	require.NoError(t, err)
	if got := s.headOf("put", "").Metadata; !maps.Equal(got, in.Metadata) {
		t.Errorf("the put gave %v, and the object has %v", in.Metadata, got)
	}
	s.overwrite("put", func(map[string][]byte) {})
	s.wantMD5("put", "v=2")

	s.writeOnMount("set", "v=2", map[string][]byte{
		"user.md5chksum": []byte("b2xk"), "user.s3cmd-attrs": []byte("gid:5/md5:0123/mtime:1"),
	})
	sum := md5.Sum([]byte("v=2"))
	want := map[string]string{
		"md5chksum": base64.StdEncoding.EncodeToString(sum[:]), "s3cmd-attrs": fmt.Sprintf("md5:%x/gid:5/mtime:1", sum),
	}
	if got := s.headOf("set", "").Metadata; !maps.Equal(got, want) {
		t.Errorf("a HEAD has %v, want %v", got, want)
	}
	_, out, err := s.get(s3.GetObjectInput{Key: new("set")})
	require.NoError(t, err)
	if !maps.Equal(out.Metadata, map[string]string{"s3cmd-attrs": "gid:5/mtime:1"}) {
		t.Errorf("a GET has %v", out.Metadata)
	}
}

// TestMD5IsComputedOnce: only the first HEAD reads the file, and changes nothing of it. It fails if the file is lost.
func TestMD5IsComputedOnce(t *testing.T) {
	s := newStore(t)
	m, contents := mount{s, s.w.Client()}, contentsOf(t, 1<<20)
	s.writeOnMount("f", contents, nil)
	before := m.attr(s.bucket, "f")
	s.holds("f", contents)
	_, err := s.ListObjectsV2(s.ctx, &s3.ListObjectsV2Input{Bucket: new("bkt"), MaxKeys: new(int32(10))})
	require.NoError(t, err)
	in := &s3.HeadObjectInput{Bucket: new("bkt"), Key: new("f")}
	require.NoError(t, s.CheckReadable(s.ctx, in))
	if s.md5s.sums.Len() > 0 {
		t.Error("another request than a HEAD has computed the MD5")
	}

	s.wantMD5("f", contents)
	if after := m.attr(s.bucket, "f"); after.Mtime != before.Mtime || after.Ctime != before.Ctime || len(after.Xattrs) > 0 {
		t.Errorf("a HEAD has changed %+v to %+v", before, after)
	}
	s.w.LoseContent(s.w.operator(), before.ID, true)
	s.wantMD5("f", contents)
	if out, err := gatewayTo(s.w, "/").HeadObject(s.ctx, in); err == nil {
		t.Errorf("another gateway describes the lost file, with %v", out.Metadata)
	}
}

// TestMD5NeedsPermission: an MD5 in the cache is not for those who may not read the file.
func TestMD5NeedsPermission(t *testing.T) {
	u, as := withAccounts(t)
	team := u.mkdirOf("bkt", 1, 5, 0o2770)
	u.must(u.ChangeBucketOwner(bg, "bkt", "ann"))
	u.must(u.c.writeSmall(bg, team, "f", client.CreateOptions{Mode: 0o600, UID: 1}, []byte("secret"), nil))
	in := &s3.HeadObjectInput{Bucket: new("bkt"), Key: new("f")}
	if out, err := u.HeadObject(as["ann"], in); err != nil || out.Metadata[rcloneMD5] == "" {
		t.Fatalf("the owner gets %+v, %v", out, err)
	}
	_, err := u.HeadObject(as["ben"], in)
	wantRefusal(t, err, "AccessDenied", "")
}
