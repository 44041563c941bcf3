package blackbox

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// bucket makes a bucket that goes with the test, and returns its directory.
func (s *system) bucket(t *testing.T, name string) string {
	t.Helper()
	c := s.minio(t, s.gates[0])
	require.NoError(t, c.MakeBucket(t.Context(), name, minio.MakeBucketOptions{}))
	return filepath.Join(s.mnt, name)
}

// drop removes an empty bucket.
func (s *system) drop(t *testing.T, name string) {
	t.Helper()
	require.NoError(t, s.minio(t, s.gates[1]).RemoveBucket(t.Context(), name))
	if _, err := os.Lstat(filepath.Join(s.mnt, name)); !os.IsNotExist(err) {
		t.Errorf("the bucket's directory is still there: %v", err)
	}
}

func read(t *testing.T, c *minio.Core, bucket, key string, o minio.GetObjectOptions) (string, minio.ObjectInfo) {
	t.Helper()
	r, info, _, err := c.GetObject(t.Context(), bucket, key, o)
	require.NoError(t, err)
	defer r.Close()
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	return string(b), info
}

// TestMountAndS3: what a mount writes is at once what S3 reads, and the reverse, with names, types and metadata.
func TestMountAndS3(t *testing.T) {
	s := use(t)
	dir := s.bucket(t, "both-doors")
	one, two := s.minio(t, s.gates[0]), s.minio(t, s.gates[1])

	_, err := one.Client.PutObject(t.Context(), "both-doors", "a/ü", strings.NewReader("by S3"), 5,
		minio.PutObjectOptions{ContentType: "text/x", UserMetadata: map[string]string{"Color": "blue"}})
	require.NoError(t, err)
	b, err := os.ReadFile(filepath.Join(dir, "a/ü"))
	require.NoError(t, err)
	if string(b) != "by S3" {
		t.Errorf("the mount reads %q", b)
	}
	value := make([]byte, 100)
	for attr, want := range map[string]string{"user.mime_type": "text/x", "user.color": "blue"} {
		n, err := syscall.Getxattr(filepath.Join(dir, "a/ü"), attr, value)
		require.NoError(t, err)
		if string(value[:n]) != want {
			t.Errorf("%s is %q", attr, value[:n])
		}
	}
	last := ""
	for _, want := range []string{"by the mount", "and again"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "a/ü"), []byte(want), 0o644))
		for _, c := range []*minio.Core{one, two} {
			got, info := read(t, c, "both-doors", "a/ü", minio.GetObjectOptions{})
			if got != want || info.Size != int64(len(want)) || info.ETag == last {
				t.Errorf("S3 reads %q, ETag %s", got, info.ETag)
			}
		}
		_, info := read(t, one, "both-doors", "a/ü", minio.GetObjectOptions{})
		last = info.ETag
	}
	require.NoError(t, os.Remove(filepath.Join(dir, "a/ü")))
	for _, c := range []*minio.Core{one, two} {
		_, err := c.StatObject(t.Context(), "both-doors", "a/ü", minio.StatObjectOptions{})
		if minio.ToErrorResponse(err).Code != minio.NoSuchKey {
			t.Errorf("an object that the mount removed: %v", err)
		}
	}
	require.NoError(t, os.Remove(filepath.Join(dir, "a")))
	s.drop(t, "both-doors")
}

// TestExclusive: of many clients that put an object with If-None-Match: *, through two gateways, one does.
func TestExclusive(t *testing.T) {
	s := use(t)
	dir := s.bucket(t, "exclusive")
	for i := range 20 {
		key := fmt.Sprint("a/", i)
		won := make([]bool, 6)
		var wg sync.WaitGroup
		for n := range won {
			c := s.minio(t, s.gates[n%2])
			wg.Go(func() {
				o := minio.PutObjectOptions{}
				o.SetMatchETagExcept("*")
				_, err := c.Client.PutObject(t.Context(), "exclusive", key, strings.NewReader(fmt.Sprint(n)), 1, o)
				won[n] = err == nil
				if code := minio.ToErrorResponse(err).StatusCode; err != nil && code != 412 && code != 409 {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		b, err := os.ReadFile(filepath.Join(dir, key))
		require.NoError(t, err)
		for n := range won {
			if won[n] != (string(b) == fmt.Sprint(n)) {
				t.Errorf("%s has %s, and %d was told %v", key, b, n, won[n])
			}
		}
		require.NoError(t, s.minio(t, s.gates[0]).RemoveObject(t.Context(), "exclusive", key, minio.RemoveObjectOptions{}))
	}
	s.drop(t, "exclusive")
}

// TestParts: parts that came through two gateways become one object, whichever completes it, and both may.
func TestParts(t *testing.T) {
	s := use(t)
	dir := s.bucket(t, "in-parts")
	clients := []*minio.Core{s.minio(t, s.gates[0]), s.minio(t, s.gates[1])}
	id, err := clients[0].NewMultipartUpload(t.Context(), "in-parts", "a/b", minio.PutObjectOptions{})
	require.NoError(t, err)
	random := randomBytes(t, 1)
	var whole []byte
	var parts []minio.CompletePart
	for i := range 4 {
		data := make([]byte, 5<<20+i)
		_, _ = random.Read(data)
		p, err := clients[i%2].PutObjectPart(t.Context(), "in-parts", "a/b", id, i+1, bytes.NewReader(data), int64(len(data)),
			minio.PutObjectPartOptions{})
		require.NoError(t, err)
		whole, parts = append(whole, data...), append(parts, minio.CompletePart{PartNumber: i + 1, ETag: p.ETag})
	}
	etags := make([]string, 2)
	var wg sync.WaitGroup
	for i, c := range clients {
		wg.Go(func() {
			out, err := c.CompleteMultipartUpload(t.Context(), "in-parts", "a/b", id, parts, minio.PutObjectOptions{})
			if err != nil {
				t.Error(err)
			}
			etags[i] = out.ETag
		})
	}
	wg.Wait()
	b, err := os.ReadFile(filepath.Join(dir, "a/b"))
	require.NoError(t, err)
	if !bytes.Equal(b, whole) || etags[0] != etags[1] || !strings.HasSuffix(etags[0], "-4") {
		t.Errorf("%d bytes, and %d were sent; %q", len(b), len(whole), etags)
	}
	o := minio.GetObjectOptions{PartNumber: 3}
	if got, _ := read(t, clients[1], "in-parts", "a/b", o); got != string(whole[10<<20+1:15<<20+3]) {
		t.Errorf("part 3 has %d bytes", len(got))
	}
	require.NoError(t, clients[1].RemoveObject(t.Context(), "in-parts", "a/b", minio.RemoveObjectOptions{}))
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	if len(left) > 0 {
		t.Errorf("%s is left", left[0].Name())
	}
	s.drop(t, "in-parts")
}

// TestAtOnce: what one gateway has answered, the other one shows, also where a directory comes and goes with its only
// object, as that of restic's locks.
func TestAtOnce(t *testing.T) {
	s := use(t)
	s.bucket(t, "at-once")
	clients := []*minio.Core{s.minio(t, s.gates[0]), s.minio(t, s.gates[1])}
	random := seed.Rand(t, 2)
	any := func() *minio.Core { return clients[random.IntN(2)] }
	list := func(i int, want int) {
		t.Helper()
		l, err := any().ListObjectsV2("at-once", "a/locks/", "", "", "", 10)
		require.NoError(t, err)
		if len(l.Contents) != want {
			t.Fatalf("after %d rounds %d objects are listed, and there are %d", i, len(l.Contents), want)
		}
	}
	for i := range 50 {
		key := fmt.Sprint("a/locks/", i)
		_, err := any().Client.PutObject(t.Context(), "at-once", key, strings.NewReader("x"), 1, minio.PutObjectOptions{})
		require.NoError(t, err)
		list(i, 1)
		require.NoError(t, any().RemoveObject(t.Context(), "at-once", key, minio.RemoveObjectOptions{}))
		list(i, 0)
	}
	s.drop(t, "at-once")
}
