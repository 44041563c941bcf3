package gateway

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// store is a bucket "bkt" in a cluster in memory, and a gateway to it.
type store struct {
	testing.TB
	*Gateway
	w      *world
	ctx    request
	bucket eggs.InodeID
}

func newStore(t testing.TB) *store { return newStoreOf(t, memcluster.Config{}) }

func newStoreOf(t testing.TB, cfg memcluster.Config) *store {
	s := &store{TB: t, w: newWorld(t, cfg)}
	s.Gateway = gatewayTo(s.w, "/")
	s.ctx = request{bg, auth.Account{Access: "ada", UserID: 7, GroupID: 8}}
	s.bucket = memcluster.Mkdir(t, s.c, s.w.root, "bkt")
	return s
}

// putting returns the request to put an object.
func putting(key, contents string) s3response.PutObjectInput {
	size := int64(len(contents))
	return s3response.PutObjectInput{
		Bucket: pointer("bkt"), Key: &key, ContentLength: &size, Body: strings.NewReader(contents),
	}
}

func (s *store) put(key, contents string) string {
	s.Helper()
	out, err := s.PutObject(s.ctx, putting(key, contents))
	if err != nil {
		s.Fatalf("%s: %v", key, err)
	}
	return out.ETag
}

// get returns the contents of an object, or the error.
func (s *store) get(in s3.GetObjectInput) (string, *s3.GetObjectOutput, error) {
	s.Helper()
	in.Bucket = pointer("bkt")
	out, err := s.GetObject(s.ctx, &in)
	if err != nil {
		return "", nil, err
	}
	defer out.Body.Close()
	var sent bytes.Buffer // by WriteTo, as the server does it
	if n, err := io.Copy(&sent, out.Body); err != nil || n != *out.ContentLength {
		s.Errorf("%d of %d bytes: %v", n, *out.ContentLength, err)
	}
	return sent.String(), out, nil
}

func (s *store) holds(key, want string) {
	s.Helper()
	if got, _, err := s.get(s3.GetObjectInput{Key: &key}); err != nil || got != want {
		s.Errorf("%s has %d bytes, want %d: %v", key, len(got), len(want), err)
	}
}

func (s *store) missing(key string) {
	s.Helper()
	_, err := s.HeadObject(s.ctx, &s3.HeadObjectInput{Bucket: pointer("bkt"), Key: &key})
	wantCode(s, err, s3err.ErrNoSuchKey)
}

// tree is what a mount sees below the bucket: all paths, sorted, those of directories with a slash.
func (s *store) tree() string {
	s.Helper()
	var all []string
	var walk func(dir eggs.InodeID, path string)
	walk = func(dir eggs.InodeID, path string) {
		entries, _, _, err := s.c.ReadDir(bg, dir, 0, 1000, false)
		require.NoError(s, err)
		for _, e := range entries {
			if e.Target.IsDir() {
				e.Name += "/"
				walk(e.Target, path+e.Name)
			}
			all = append(all, path+e.Name)
		}
	}
	walk(s.bucket, "")
	slices.Sort(all)
	return strings.Join(all, " ")
}

func contentsOf(t testing.TB, size int) string {
	b := make([]byte, size)
	rand.New(rand.NewSource(seed.Content(t, uint64(size)).Int64())).Read(b)
	return string(b)
}

// TestObjects puts and gets objects of all sizes that are handled differently, and looks at them as a mount does.
func TestObjects(t *testing.T) {
	s := newStore(t)
	for _, size := range []int{0, 1, 16 << 10, heldBody, heldBody + 1, 5<<20 + 1} {
		want, key := contentsOf(t, size), fmt.Sprintf("some/dir/%d.csv", size)
		in := putting(key, want)
		in.ContentType, in.Metadata = pointer("text/x"), map[string]string{"color": "red"}
		out, err := s.PutObject(s.ctx, in)
		sum := md5.Sum([]byte(want))
		etag := `"` + hex.EncodeToString(sum[:]) + `"`
		if err != nil || out.ETag != etag || *out.Size != int64(size) || out.ChecksumCRC64NVME == nil {
			t.Fatalf("%d: %+v %v", size, out, err)
		}
		got, o, err := s.get(s3.GetObjectInput{Key: &key, ChecksumMode: types.ChecksumModeEnabled})
		if err != nil || got != want {
			t.Fatalf("%d: %d bytes, %v", size, len(got), err)
		}
		if *o.ETag != etag || *o.ContentType != "text/x" || !maps.Equal(o.Metadata, in.Metadata) ||
			value(o.ChecksumCRC64NVME) != *out.ChecksumCRC64NVME || o.ContentRange != nil {
			t.Errorf("%d: %+v", size, o)
		}
		a, err := s.c.Walk(bg, "/bkt/"+key)
		if err != nil || a.UID != 7 || a.GID != 8 || a.Mode != 0o644 || string(a.Xattrs["user.color"]) != "red" {
			t.Errorf("%d: %+v %v", size, a, err)
		}
	}
	memcluster.Check(t, s.w.operator())
}

// TestMountedFile: what a mount wrote is an object.
func TestMountedFile(t *testing.T) {
	s := newStore(t)
	for name, kind := range map[string]string{"a.html": "text/html; charset=utf-8", "a": defaultType} {
		id := memcluster.Put(t, s.c, s.bucket, name, 3)
		_, o, err := s.get(s3.GetObjectInput{Key: &name, ChecksumMode: types.ChecksumModeEnabled})
		if err != nil || *o.ETag != `"`+id.String()+`-1"` || *o.ContentType != kind || o.ChecksumType != "" {
			t.Errorf("%+v %v", o, err)
		}
	}
	_, err := s.c.Symlink(bg, s.bucket, "link", "a", client.CreateOptions{})
	require.NoError(t, err)
	s.missing("link")
	s.missing("a/b")
	s.missing("a//b")
}

func TestRanges(t *testing.T) {
	s := newStore(t)
	size := 3<<20 + 10
	all := contentsOf(t, size)
	s.put("a", all)
	s.put("none", "")
	for _, c := range []struct {
		key, asked string
		from, to   int
		shown      string
	}{
		{"a", "bytes=0-0", 0, 1, fmt.Sprintf("bytes 0-0/%d", size)},
		{"a", "bytes=5-", 5, size, fmt.Sprintf("bytes 5-%d/%d", size-1, size)},
		{"a", "bytes=-7", size - 7, size, fmt.Sprintf("bytes %d-%d/%d", size-7, size-1, size)},
		{"a", "bytes=1048000-2100000", 1048000, 2100001, fmt.Sprintf("bytes 1048000-2100000/%d", size)},
		{"a", "bytes=10-99999999", 10, size, fmt.Sprintf("bytes 10-%d/%d", size-1, size)},
		{"a", "bytes=0-1,5-6", 0, size, ""},
		{"a", "lines=1-2", 0, size, ""},
		{"none", "bytes=-5", 0, 0, ""},
	} {
		got, o, err := s.get(s3.GetObjectInput{Key: &c.key, Range: &c.asked})
		if err != nil || got != all[c.from:c.to] || value(o.ContentRange) != c.shown {
			t.Errorf("%s: %d bytes, %q, %v", c.asked, len(got), value(o.ContentRange), err)
		}
	}
	for key, asked := range map[string]string{"a": fmt.Sprintf("bytes=%d-", size), "none": "bytes=0-0"} {
		_, _, err := s.get(s3.GetObjectInput{Key: &key, Range: &asked})
		wantCode(t, err, s3err.ErrInvalidRange)
	}
	for part, ok := range map[int32]bool{1: true, 2: false} {
		got, _, err := s.get(s3.GetObjectInput{Key: pointer("a"), PartNumber: &part})
		if (err == nil && got == all) != ok {
			t.Errorf("part %d: %d bytes, %v", part, len(got), err)
		}
	}
}

// TestParts: an object that was uploaded in parts can be read so.
func TestParts(t *testing.T) {
	s := newStore(t)
	s.put("a", "abcdefgh")
	a, err := s.c.Walk(bg, "/bkt/a")
	require.NoError(t, err)
	require.NoError(t, s.c.SetXattr(bg, a.ID, partsAttr, validFor(a.ID, "upload 3*2,2"), false, false))
	for i, want := range []string{"abc", "def", "gh"} {
		got, o, err := s.get(s3.GetObjectInput{Key: pointer("a"), PartNumber: pointer(int32(i + 1))})
		if err != nil || got != want || *o.PartsCount != 3 || !strings.HasSuffix(*o.ContentRange, "/8") {
			t.Errorf("%q %+v %v", got, o, err)
		}
	}
	_, _, err = s.get(s3.GetObjectInput{Key: pointer("a"), PartNumber: pointer(int32(4))})
	wantCode(t, err, s3err.ErrInvalidPartNumberRange)
}

// TestReadConditions: a client that repeats what an answer said gets the object only if it has changed.
func TestReadConditions(t *testing.T) {
	s := newStore(t)
	etag := strings.Trim(s.put("a", "x"), `"`)
	o, err := s.HeadObject(s.ctx, &s3.HeadObjectInput{Bucket: pointer("bkt"), Key: pointer("a")})
	require.NoError(t, err)
	now, before := *o.LastModified, o.LastModified.Add(-time.Second)
	not, failed := s3err.ErrNotModified, s3err.ErrPreconditionFailed
	for i, c := range []struct {
		in   s3.GetObjectInput
		code s3err.ErrorCode
	}{
		{s3.GetObjectInput{IfMatch: &etag}, 0},
		{s3.GetObjectInput{IfMatch: pointer("*")}, 0},
		{s3.GetObjectInput{IfMatch: pointer("x")}, failed},
		{s3.GetObjectInput{IfNoneMatch: pointer("x")}, 0},
		{s3.GetObjectInput{IfNoneMatch: &etag}, not},
		{s3.GetObjectInput{IfModifiedSince: &before}, 0},
		{s3.GetObjectInput{IfModifiedSince: &now}, not},
		{s3.GetObjectInput{IfUnmodifiedSince: &now}, 0},
		{s3.GetObjectInput{IfUnmodifiedSince: &before}, failed},
		{s3.GetObjectInput{IfMatch: &etag, IfUnmodifiedSince: &before}, 0},
		{s3.GetObjectInput{IfNoneMatch: &etag, IfModifiedSince: &before}, not},
	} {
		c.in.Key = pointer("a")
		_, _, err := s.get(c.in)
		if c.code == 0 && err != nil || c.code != 0 && !errors.Is(err, s3err.GetAPIError(c.code)) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

func TestTags(t *testing.T) {
	s := newStore(t)
	in := putting("a", "x")
	in.Tagging = pointer("k=v%20w")
	_, err := s.PutObject(s.ctx, in)
	require.NoError(t, err)
	for _, set := range []map[string]string{{"k": "v w"}, {"a": "1", "b/c": "="}, {}} {
		if set["k"] == "" {
			_, err := s.ObjectTags().Put(s.ctx, "bkt", "a", "", set)
			require.NoError(t, err)
		}
		got, _, err := s.ObjectTags().Get(s.ctx, "bkt", "a", "null")
		if err != nil || !maps.Equal(got, set) {
			t.Errorf("%v %v, want %v", got, err, set)
		}
	}
	_, err = s.ObjectTags().Put(s.ctx, "bkt", "a", "", nil)
	require.NoError(t, err)
	_, err = s.ObjectTags().Put(s.ctx, "bkt", "none", "", nil)
	wantCode(t, err, s3err.ErrNoSuchKey)
}

// TestAttributesAnswer: GetObjectAttributes tells the same as a head, in XML.
func TestAttributesAnswer(t *testing.T) {
	s := newStore(t)
	etag := s.put("a", "xyz")
	out, _, err := s.ObjectAttributes(s.ctx, &s3.GetObjectAttributesInput{Bucket: pointer("bkt"), Key: pointer("a")})
	if err != nil || `"`+*out.ETag+`"` != etag || *out.ObjectSize != 3 || out.Checksum.ChecksumCRC64NVME == nil {
		t.Errorf("%+v %v", out, err)
	}
}
