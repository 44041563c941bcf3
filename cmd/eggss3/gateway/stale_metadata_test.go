package gateway

import (
	"maps"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/internal/testing/require"
)

// overwrite replaces a file as a mount does, which passes its attributes on.
func (s *store) overwrite(name string, change func(x map[string][]byte)) {
	s.Helper()
	a, err := s.c.Walk(bg, "/bkt/"+name)
	require.NoError(s, err)
	x := maps.Clone(a.Xattrs)
	change(x)
	require.NoError(s, s.c.writeSmall(bg, s.bucket, name, client.CreateOptions{Mode: 0o644}, []byte("v=2"), x))
}

func (s *store) wantMetadata(key, encoding string, want map[string]string) {
	s.Helper()
	h, err := s.HeadObject(s.ctx, &s3.HeadObjectInput{Bucket: new("bkt"), Key: &key})
	require.NoError(s, err)
	dropMD5(h.Metadata)
	delete(h.Metadata, s3cmdAttrs)
	if !maps.Equal(h.Metadata, want) || value(h.ContentEncoding) != encoding || *h.ContentType != "text/x" {
		s.Errorf("%s has %v, encoding %q and type %q; want %v and %q",
			key, h.Metadata, value(h.ContentEncoding), *h.ContentType, want, encoding)
	}
}

// TestStaleMetadata: rclone took a file that a mount had overwritten for unchanged, since it still had its mtime and MD5.
func TestStaleMetadata(t *testing.T) {
	s := newStore(t)
	given := map[string]string{"mtime": "1", "sha": "x", "color": "red"}
	for _, key := range []string{"a", "released"} {
		in := putting(key, "v=1")
		in.Metadata, in.ContentEncoding, in.ContentType = given, new("gzip, br"), new("text/x")
		_, err := s.PutObject(s.ctx, in)
		require.NoError(t, err)
	}
	s.wantMetadata("a", "gzip, br", given)
	s.overwrite("a", func(x map[string][]byte) { x["user.color"], x["user.new"] = []byte("blue"), []byte("n") })
	setOnMount := map[string]string{"color": "blue", "new": "n"}
	s.wantMetadata("a", "", setOnMount)

	copying := s3response.CopyObjectInput{Bucket: new("bkt"), Key: new("copy"), CopySource: new("bkt/a")}
	_, err := s.CopyObject(s.ctx, copying)
	require.NoError(t, err)
	s.wantMetadata("copy", "", setOnMount)

	copying.Key, copying.MetadataDirective = new("a"), types.MetadataDirectiveReplace // as rclone sets the mtime
	copying.Metadata, copying.ContentType = given, new("text/x")
	_, err = s.CopyObject(s.ctx, copying)
	require.NoError(t, err)
	s.wantMetadata("a", "", given)
	s.overwrite("a", func(map[string][]byte) {})
	s.wantMetadata("a", "", map[string]string{})

	s.overwrite("released", func(x map[string][]byte) { delete(x, givenAttr) })
	s.wantMetadata("released", "", map[string]string{"sha": "x", "color": "red"})
}
