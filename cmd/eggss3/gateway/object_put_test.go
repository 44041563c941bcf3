package gateway

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"
	"unsafe"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// TestBrokenBodies: of a body that is not what the client announced nothing appears, and the old object stays.
func TestBrokenBodies(t *testing.T) {
	s := newStore(t)
	s.put("old", "old")
	md5Of := func(r io.Reader, sum string) io.Reader {
		h, err := utils.NewHashReader(r, sum, utils.HashTypeContentMD5)
		require.NoError(t, err)
		return h
	}
	for _, size := range []int{100, heldBody + 100} {
		whole := contentsOf(t, size)
		for name, change := range map[string]func(in *s3response.PutObjectInput){
			"short": func(in *s3response.PutObjectInput) { in.Body = strings.NewReader(whole[1:]) },
			"long":  func(in *s3response.PutObjectInput) { in.Body = strings.NewReader(whole + "x") },
			"gone": func(in *s3response.PutObjectInput) {
				in.Body = io.MultiReader(strings.NewReader(whole[:size-1]), iotest.ErrReader(io.ErrUnexpectedEOF))
			},
			"reset": func(in *s3response.PutObjectInput) {
				in.Body = io.MultiReader(strings.NewReader(whole), iotest.ErrReader(errors.New("connection reset")))
			},
			"less than nothing": func(in *s3response.PutObjectInput) { *in.ContentLength = -1 },
			"sum":               func(in *s3response.PutObjectInput) { in.ChecksumCRC32 = pointer("AAAAAA==") },
			"MD5":               func(in *s3response.PutObjectInput) { in.Body = md5Of(in.Body, "1B2M2Y8AsgTpgAmY7PhCfg==") },
		} {
			for _, key := range []string{"old", "new/dir/key"} {
				in := putting(key, whole)
				change(&in)
				_, err := s.PutObject(s.ctx, in)
				var known s3err.S3Error
				if !errors.As(err, &known) || known.StatusCode() != 400 {
					t.Errorf("%s, %d bytes: %v", name, size, err)
				}
			}
		}
	}
	if got := s.tree(); got != "old" {
		t.Error(got)
	}
	s.holds("old", "old")
	memcluster.Check(t, s.w.operator())
}

// TestChecksums: the checksum that a client gives is verified, stored and returned.
func TestChecksums(t *testing.T) {
	s := newStore(t)
	for a, sum := range map[types.ChecksumAlgorithm]string{
		types.ChecksumAlgorithmCrc32: "NSRBwg==", types.ChecksumAlgorithmSha1: "qZk+NkcGgWq6PiVxeFDCbJzQ2J0=",
	} {
		in := putting("a", "abc")
		*sumField(&in, a) = &sum
		out, err := s.PutObject(s.ctx, in)
		if err != nil || value(*sumField(&out, a)) != sum || out.ChecksumType != types.ChecksumTypeFullObject {
			t.Errorf("%s: %+v %v", a, out, err)
		}
		h, err := s.HeadObject(s.ctx, &s3.HeadObjectInput{
			Bucket: pointer("bkt"), Key: pointer("a"), ChecksumMode: types.ChecksumModeEnabled,
		})
		if err != nil || value(*sumField(h, a)) != sum {
			t.Errorf("%s: %+v %v", a, h, err)
		}
	}
}

// TestConditionalPutRace: of several gateways that put an object if there is none, or if it is the one they know, one
// succeeds.
func TestConditionalPutRace(t *testing.T) {
	s := newStore(t)
	gateways := []*Gateway{s.Gateway, gatewayTo(s.w, "/"), gatewayTo(s.w, "/")}
	for round := range 20 {
		key := fmt.Sprintf("%d/a", round)
		match, noneMatch := (*string)(nil), pointer("*")
		if round%2 > 0 {
			match, noneMatch = pointer(strings.Trim(s.put(key, "old"), `"`)), nil
		}
		errs := make([]error, len(gateways))
		var all sync.WaitGroup
		for i, g := range gateways {
			all.Go(func() {
				in := putting(key, fmt.Sprint(i))
				in.IfMatch, in.IfNoneMatch = match, noneMatch
				_, errs[i] = g.PutObject(s.ctx, in)
			})
		}
		all.Wait()
		won := -1
		for i, err := range errs {
			var known s3err.S3Error
			switch {
			case err == nil && won < 0:
				won = i
			case err == nil:
				t.Fatal("two have won")
			case !errors.As(err, &known) || known.StatusCode() != 412:
				t.Error(err)
			}
		}
		s.holds(key, fmt.Sprint(won))
	}
}

func TestPutConditions(t *testing.T) {
	s := newStore(t)
	etag := strings.Trim(s.put("a", "1"), `"`)
	for _, c := range []struct {
		key           string
		match, noneOf *string
		code          s3err.ErrorCode
		contentsAfter string
	}{
		{"a", nil, pointer("*"), s3err.ErrPreconditionFailed, "1"},
		{"a", pointer("x"), nil, s3err.ErrPreconditionFailed, "1"},
		{"none", &etag, nil, s3err.ErrNoSuchKey, ""},
		{"a", &etag, nil, 0, "2"},
		{"a", &etag, nil, s3err.ErrPreconditionFailed, "2"},
	} {
		in := putting(c.key, "2")
		in.IfMatch, in.IfNoneMatch = c.match, c.noneOf
		if _, err := s.PutObject(s.ctx, in); c.code == 0 {
			require.NoError(t, err)
		} else {
			wantCode(t, err, c.code)
		}
		if c.contentsAfter != "" {
			s.holds(c.key, c.contentsAfter)
		}
	}
	if got := s.tree(); got != "a" {
		t.Error(got)
	}
}

// TestConflicts: a file cannot be a directory too, and the client is told so.
func TestConflicts(t *testing.T) {
	s := newStore(t)
	s.put("a/b", "x")
	for key, code := range map[string]s3err.ErrorCode{
		"a": s3err.ErrExistingObjectIsDirectory, "a/b/c": s3err.ErrObjectParentIsFile, "a/b/": s3err.ErrObjectParentIsFile,
	} {
		_, err := s.PutObject(s.ctx, putting(key, ""))
		wantCode(t, err, code)
	}
	_, err := s.PutObject(s.ctx, putting("c/", "x"))
	wantCode(t, err, s3err.ErrDirectoryObjectContainsData)
	memcluster.Mkdir(t, s.c, s.bucket, "empty") // S3 does not know it
	s.put("empty", "x")
	if got := s.tree(); got != "a/ a/b empty" {
		t.Error(got)
	}
}

// TestIdle: the first object after a quiet night has its ETag. The id that the client had leased for it has expired.
func TestIdle(t *testing.T) {
	s := newStore(t)
	s.put("a", "x")
	s.w.Advance(5 * time.Hour)
	want := s.put("a", "y")
	h, err := s.HeadObject(s.ctx, &s3.HeadObjectInput{Bucket: pointer("bkt"), Key: pointer("a")})
	if err != nil || *h.ETag != want {
		t.Errorf("%+v %v, want %s", h, err, want)
	}
}

// TestFolders: a key that ends with a slash is the directory itself.
func TestFolders(t *testing.T) {
	s := newStore(t)
	s.put("a/b/c", "x")
	s.missing("a/")
	in := putting("a/", "")
	in.Metadata, in.IfNoneMatch = map[string]string{"k": "v"}, pointer("*")
	in.ContentType = pointer(defaultType)
	_, err := s.PutObject(s.ctx, in)
	require.NoError(t, err)
	in.Body = bytes.NewReader(nil)
	_, err = s.PutObject(s.ctx, in)
	wantCode(t, err, s3err.ErrPreconditionFailed)
	_, o, err := s.get(s3.GetObjectInput{Key: pointer("a/")})
	if err != nil || o.Metadata["k"] != "v" || *o.ContentLength != 0 || *o.ContentType != "application/x-directory" {
		t.Errorf("%+v %v", o, err)
	}
	s.missing("a")
	s.delete("a/b/c")
	if got := s.tree(); got != "a/" {
		t.Error(got)
	}
	s.put("a/d", "x")
	s.delete("a/")
	s.missing("a/")
	s.holds("a/d", "x")
	s.delete("a/d")
	if got := s.tree(); got != "" {
		t.Error(got)
	}
}

// TestDeleteSparesLongPut: deleting the last object of a directory does not remove it under a long put, which then
// failed at its end.
func TestDeleteSparesLongPut(t *testing.T) {
	s := newStore(t)
	other := &store{TB: t, Gateway: gatewayTo(s.w, "/"), ctx: s.ctx}
	for _, deleter := range []*store{s, other} {
		s.put("a/b", "x")
		contents := contentsOf(t, heldBody+1)
		in := putting("a/c", contents)
		in.Body = io.MultiReader(in.Body, readerFunc(func([]byte) (int, error) {
			deleter.delete("a/b")
			return 0, io.EOF
		}))
		_, err := s.PutObject(s.ctx, in)
		require.NoError(t, err)
		s.holds("a/c", contents)
		deleter.delete("a/c")
		if got := s.tree(); got != "" {
			t.Error(got)
		}
	}
}

// TestPruneKeepsForeignDirectories: a directory with another owner or mode outlives its last object. It came back with
// those of the account. It is removed with its bucket, and not before.
func TestPruneKeepsForeignDirectories(t *testing.T) {
	s := newStore(t)
	for name, o := range map[string]client.CreateOptions{
		"same": {Mode: 0o755, UID: 7, GID: 8}, "mode": {Mode: 0o700, UID: 7, GID: 8},
		"uid": {Mode: 0o755, UID: 9, GID: 8}, "gid": {Mode: 0o755, UID: 7, GID: 9},
	} {
		_, err := s.c.Mkdir(bg, s.bucket, name, o)
		require.NoError(t, err)
		s.put(name+"/sub/object", "x")
		s.delete(name + "/sub/object")
	}
	s.put("uid/sub/object", "x")
	wantCode(t, s.DeleteBucket(s.ctx, "bkt"), s3err.ErrBucketNotEmpty)
	s.delete("uid/sub/object")
	if got := s.tree(); got != "gid/ mode/ uid/" {
		t.Error(got)
	}
	memcluster.Mkdir(t, s.c, memcluster.Mkdir(t, s.c, s.bucket, "nested"), "empty")
	require.NoError(t, s.DeleteBucket(s.ctx, "bkt"))
}

// TestDeleteOfDirectory: the delete of a key with a final slash removes an empty directory that a mount has created.
func TestDeleteOfDirectory(t *testing.T) {
	s := newStore(t)
	mkdir := func(in eggs.InodeID, name string) eggs.InodeID {
		a, err := s.c.Mkdir(bg, in, name, client.CreateOptions{Mode: 0o775, UID: 9})
		require.NoError(t, err)
		return a.ID
	}
	mkdir(s.bucket, "empty")
	mkdir(mkdir(s.bucket, "full"), "sub")
	require.NoError(t, s.c.SetXattr(bg, mkdir(s.bucket, "noted"), "user.x", nil, false, false))
	require.NoError(t, s.c.SetPolicy(bg, mkdir(s.bucket, "policy"), memcluster.Policy(0, 0), 0))
	quota := &wire.Policies{Quota: &wire.QuotaPolicy{MaxFiles: 5}}
	require.NoError(t, s.c.SetPolicy(bg, mkdir(s.bucket, "quota"), quota, 0))
	s.put("file", "x")
	for _, key := range []string{"empty/", "full/", "noted/", "policy/", "quota/", "file/", "absent/"} {
		s.delete(key)
	}
	mkdir(mkdir(s.bucket, "table"), "day")
	s.put("table/day/part", "x")
	s.deleteAll([]string{"table/", "table/day/", "table/day/part"})
	if got := s.tree(); got != "file full/ full/sub/ policy/ quota/" {
		t.Error(got)
	}
}

// TestWriterOfOverwrittenObject: the account that has stored an object is not the writer of a mount's later content.
func TestWriterOfOverwrittenObject(t *testing.T) {
	s := newStore(t)
	var writer string
	s.AuthorizeRead = func(_ context.Context, _, _, w string) error {
		writer = w
		return nil
	}
	_, err := s.PutObject(context.WithValue(s.ctx, PrivateACLKey{}, true), putting("a", "x"))
	require.NoError(t, err)
	if s.headOf("a", ""); writer == "" {
		t.Error("the object has no writer")
	}
	s.overwrite("a", func(map[string][]byte) {})
	for range 2 { // the first computes its MD5
		if s.headOf("a", ""); writer != "" {
			t.Errorf("the writer of the mount's content is %q", writer)
		}
	}
}

// TestStalledPutBlocksNobody: of two puts with If-None-Match the first to finish wins. The first to begin reserved the
// key for as long as its body took.
func TestStalledPutBlocksNobody(t *testing.T) {
	s := newStore(t)
	slow, fast := putting("a", contentsOf(t, heldBody+1)), putting("a", "fast")
	slow.IfNoneMatch, fast.IfNoneMatch = pointer("*"), pointer("*")
	slow.Body = io.MultiReader(slow.Body, readerFunc(func([]byte) (int, error) {
		_, err := s.PutObject(s.ctx, fast)
		require.NoError(t, err)
		return 0, io.EOF
	}))
	_, err := s.PutObject(s.ctx, slow)
	wantCode(t, err, s3err.ErrPreconditionFailed)
	s.holds("a", "fast")
}

type readerFunc func(p []byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (s *store) delete(key string) {
	s.Helper()
	_, err := s.DeleteObject(s.ctx, &s3.DeleteObjectInput{Bucket: pointer("bkt"), Key: &key})
	require.NoError(s, err)
}

// TestDelete: directories without settings are removed with their last object.
func TestDelete(t *testing.T) {
	s := newStore(t)
	for _, key := range []string{"a/b/1", "a/b/2", "a/c/3", "x/y/4", "q/5", "6"} {
		s.put(key, key)
	}
	x, err := s.c.Walk(bg, "/bkt/x")
	require.NoError(t, err)
	require.NoError(t, s.c.SetXattr(bg, x.ID, "user.project", []byte("x"), false, false))
	q, err := s.c.Walk(bg, "/bkt/q")
	require.NoError(t, err)
	require.NoError(t, s.c.SetPolicy(bg, q.ID, memcluster.Policy(time.Hour, 1), 0))
	for _, key := range []string{"none", "6/none", "a/b/1", "a/b/1", "x/y/4", "q/5", "a/b"} {
		s.delete(key)
	}
	if got := s.tree(); got != "6 a/ a/b/ a/b/2 a/c/ a/c/3 q/ x/" {
		t.Error(got)
	}
	all := &types.Delete{Objects: []types.ObjectIdentifier{
		{Key: pointer("a/b/2")}, {Key: pointer("a/c/3")}, {Key: pointer("none")}, {Key: pointer("6"), ETag: pointer("x")},
	}}
	out, err := s.DeleteObjects(s.ctx, &s3.DeleteObjectsInput{Bucket: pointer("bkt"), Delete: all})
	if err != nil || len(out.Deleted) != 3 || len(out.Error) != 1 || *out.Error[0].Code != "PreconditionFailed" {
		t.Errorf("%+v %v", out, err)
	}
	if got := s.tree(); got != "6 q/ x/" {
		t.Error(got)
	}
}

// TestDeleteWhilePutting: what was put is there, though the last object of its directory is deleted all the time. It
// runs in a bubble, since on the real clock a removal that stalls uses up the tries of a put.
func TestDeleteWhilePutting(t *testing.T) { bubble.Run(t, deleteWhilePutting) }

func deleteWhilePutting(t *testing.T) {
	s := newStoreOf(t, memcluster.Config{Network: memnet.New(seed.Get(t)).Host("127.0.0.1")})
	other := &store{TB: t, Gateway: gatewayTo(s.w, "/"), ctx: s.ctx}
	for i := range 15 {
		key := fmt.Sprintf("a/b/%d", i)
		if i%3 == 0 {
			key = "a/b/"
		}
		other.put("a/b/x", "")
		var all sync.WaitGroup
		var done atomic.Bool
		all.Go(func() { // each delete removes two directories, and so may cost the other put two tries
			other.delete("a/b/x")
			for n := 1; n < putTries/2 && !done.Load(); n++ {
				other.put("a/b/x", "")
				other.delete("a/b/x")
			}
		})
		all.Go(func() {
			defer done.Store(true)
			s.put(key, "")
			if _, err := s.HeadObject(s.ctx, &s3.HeadObjectInput{Bucket: pointer("bkt"), Key: &key}); err != nil {
				t.Errorf("%s: %v", key, err)
			}
			s.delete(key)
		})
		all.Wait()
	}
	if got := s.tree(); got != "" {
		t.Error(got)
	}
	memcluster.Check(t, s.w.operator())
}

func TestCopy(t *testing.T) {
	s := newStore(t)
	in := putting("a", "xyz")
	in.ContentType, in.Metadata, in.Tagging = pointer("text/x"), map[string]string{"k": "v"}, pointer("t=1")
	put, err := s.PutObject(s.ctx, in)
	require.NoError(t, err)
	replace := s3response.CopyObjectInput{
		MetadataDirective: types.MetadataDirectiveReplace, Metadata: map[string]string{"new": "1"},
	}
	for _, c := range []struct {
		to, kind, tags string
		how            s3response.CopyObjectInput
		meta           string
	}{
		{"b/c", "text/x", "1", s3response.CopyObjectInput{}, "map[k:v]"},
		{"d", defaultType, "1", replace, "map[new:1]"},
		{"a", defaultType, "1", replace, "map[new:1]"},
		{"a", defaultType, "", s3response.CopyObjectInput{
			MetadataDirective: types.MetadataDirectiveReplace, ChecksumAlgorithm: types.ChecksumAlgorithmSha256,
			TaggingDirective: types.TaggingDirectiveReplace,
		}, "map[]"},
	} {
		c.how.Bucket, c.how.Key, c.how.CopySource = pointer("bkt"), &c.to, pointer("bkt/a")
		out, err := s.CopyObject(s.ctx, c.how)
		if err != nil || *out.CopyObjectResult.ETag != put.ETag {
			t.Fatalf("%s: %+v %v", c.to, out, err)
		}
		got, o, err := s.get(s3.GetObjectInput{Key: &c.to})
		if err != nil || got != "xyz" || *o.ContentType != c.kind || fmt.Sprint(o.Metadata) != c.meta {
			t.Errorf("%s: %q %+v %v", c.to, got, o, err)
		}
		if tags, _, err := s.ObjectTags().Get(s.ctx, "bkt", c.to, ""); err != nil || tags["t"] != c.tags {
			t.Errorf("%s: %v %v", c.to, tags, err)
		}
	}
	etag := strings.Trim(put.ETag, `"`)
	for code, how := range map[s3err.ErrorCode]s3response.CopyObjectInput{
		s3err.ErrInvalidCopyDest:    {CopySource: pointer("bkt/a")},
		s3err.ErrNoSuchKey:          {CopySource: pointer("bkt/none")},
		s3err.ErrPreconditionFailed: {CopySource: pointer("bkt/a"), CopySourceIfMatch: pointer("x")},
		s3err.ErrAccessDenied:       {CopySource: pointer("bkt/a"), ExpectedSourceBucketOwner: pointer("bob")},
	} {
		how.Bucket, how.Key = pointer("bkt"), pointer("a")
		_, err := s.CopyObject(s.ctx, how)
		wantCode(t, err, code)
	}
	_, err = s.CopyObject(s.ctx, s3response.CopyObjectInput{
		Bucket: pointer("bkt"), Key: pointer("b"), CopySource: pointer("bkt/a"), CopySourceIfNoneMatch: &etag,
	})
	wantCode(t, err, s3err.ErrPreconditionFailed) // not 304, which clients take for a success
}

// TestLentStrings: versitygw lends the strings of a request, and the next request writes over them. What is remembered
// of a name must be a copy: otherwise nobody could put this object again, since its name stays reserved.
func TestLentStrings(t *testing.T) {
	s := newStore(t)
	require.NoError(t, s.c.SetPolicy(bg, s.bucket, memcluster.Policy(0, 0), 0)) // small spans: the cluster hears of a file early
	other := gatewayTo(s.w, "/")
	for i := range 5 {
		_, err := other.PutObject(s.ctx, putting("dir/other", "x")) // so that the cluster decides who is first
		require.NoError(t, err)
		lent := []byte("bkt dir/key")
		in := putting(unsafe.String(&lent[4], 7), contentsOf(t, heldBody+1)[1:])
		in.Bucket, in.IfNoneMatch, *in.ContentLength = pointer(unsafe.String(&lent[0], 3)), pointer("*"), heldBody+1
		_, err = s.PutObject(s.ctx, in)
		wantCode(t, err, s3err.ErrIncompleteBody)
		copy(lent, "XXXXXXXXXXX")
		s.put("dir/next", "x") // meanwhile the name is given back
		copy(lent, "bkt dir/key")
		in = putting("dir/key", fmt.Sprint(i))
		in.IfNoneMatch = pointer("*")
		_, err = s.PutObject(s.ctx, in)
		require.NoError(t, err)
		s.delete("dir/key")
	}
}

// TestCopySharesSpans: a large copy takes no blocks, and has the ETag of its source. Special files are not objects.
func TestCopySharesSpans(t *testing.T) {
	s := newStore(t)
	content := strings.Repeat("0123456789", 200_000)
	etag, blocks := s.put("a", content), s.w.Blocks()
	out, err := s.CopyObject(s.ctx, s3response.CopyObjectInput{
		Bucket: pointer("bkt"), Key: pointer("dir/b"), CopySource: pointer("bkt/a"),
	})
	require.NoError(t, err)
	if *out.CopyObjectResult.ETag != etag || s.w.Blocks() != blocks {
		t.Errorf("the ETag is %s, not %s; %d new blocks", *out.CopyObjectResult.ETag, etag, s.w.Blocks()-blocks)
	}
	s.delete("a")
	s.holds("dir/b", content)
	pipe := client.CreateOptions{Special: eggs.Special{Type: eggs.TypeFIFO}}
	require.NoError(t, s.c.writeSmall(bg, s.bucket, "pipe", pipe, nil, nil))
	page, err := s.list(bg, s.bucket, query{most: 10})
	if _, _, missing := s.find(s.ctx, "bkt", "pipe", ""); err != nil || len(page.objects) != 1 || missing == nil {
		t.Errorf("%+v, %v, %v", page, err, missing)
	}
}

// TestCopyOfCompositeChecksum: a copy that asks for a checksum gets that of its whole content, as in S3.
func TestCopyOfCompositeChecksum(t *testing.T) {
	s := newStore(t)
	s.put("a", strings.Repeat("0123456789", 200_000))
	e, _, err := s.find(s.ctx, "bkt", "a", "")
	require.NoError(t, err)
	composite := validFor(e.Target, "CRC32 COMPOSITE AAAAAA==-2")
	require.NoError(t, s.c.SetXattr(bg, e.Target, checksumAttr, composite, false, false))
	out, err := s.CopyObject(s.ctx, s3response.CopyObjectInput{
		Bucket: pointer("bkt"), Key: pointer("b"), CopySource: pointer("bkt/a"), ChecksumAlgorithm: "CRC32",
	})
	require.NoError(t, err)
	if got := out.CopyObjectResult; got.ChecksumType != "FULL_OBJECT" || value(got.ChecksumCRC32) != "PJGRYQ==" {
		t.Errorf("the checksum is %s %s", got.ChecksumType, value(got.ChecksumCRC32))
	}
}

// TestContentMD5IsTheETag: the AWS command sends Content-MD5, and a second MD5 of its bodies took a quarter of the
// gateway's CPU time.
func TestContentMD5IsTheETag(t *testing.T) {
	s := newStore(t)
	for _, size := range []int{100, heldBody + 100} {
		whole := contentsOf(t, size)
		in, sum := putting("key", whole), md5.Sum([]byte(whole))
		verifier, err := utils.NewHashReader(in.Body, utils.Base64SumString(sum[:]), utils.HashTypeContentMD5)
		require.NoError(t, err)
		if r, _ := withMD5(verifier); r != io.Reader(verifier) {
			t.Error("the MD5 is calculated twice")
		}
		in.Body = verifier
		if out, err := s.PutObject(s.ctx, in); err != nil || out.ETag != fmt.Sprintf(`"%x"`, sum) {
			t.Errorf("%d bytes have the ETag %s, %v; want %x", size, out.ETag, err, sum)
		}
		s.holds("key", whole)
	}
}
