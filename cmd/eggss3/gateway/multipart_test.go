package gateway

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// uploads is a bucket "bkt" in a cluster in memory, with a gateway to it.
type uploads struct {
	testing.TB
	*Gateway
	ctx context.Context
	w   *world
	dir eggs.InodeID
}

func newUploads(t testing.TB) *uploads {
	w := newWorld(t, memcluster.Config{})
	u := &uploads{TB: t, ctx: t.Context(), w: w}
	u.Gateway = u.gateway(client.Options{})
	a, err := u.c.Mkdir(u.ctx, w.root, "bkt", client.CreateOptions{Mode: 0o755})
	u.must(err)
	u.dir = a.ID
	return u
}

// gateway returns another gateway to the same cluster.
func (u *uploads) gateway(o client.Options) *Gateway {
	o.Lease = true
	return New(u.w.ClientWith(o), "/", slog.New(slog.DiscardHandler))
}

func (u *uploads) must(err error) {
	u.Helper()
	require.NoError(u, err)
}

func (u *uploads) begin(key string) string {
	u.Helper()
	out, err := u.CreateMultipartUpload(u.ctx, s3response.CreateMultipartUploadInput{
		Bucket: pointer("bkt"), Key: &key, ContentType: pointer("text/x"), Metadata: map[string]string{"color": "blue"},
		Tagging: pointer("a=1"),
	})
	u.must(err)
	return out.UploadId
}

func (u *uploads) put(key, id string, number int32, body string) types.CompletedPart {
	u.Helper()
	out, err := u.UploadPart(u.ctx, &s3.UploadPartInput{
		Bucket: pointer("bkt"), Key: &key, UploadId: &id, PartNumber: &number, Body: strings.NewReader(body),
		ContentLength: pointer(int64(len(body))),
	})
	u.must(err)
	return types.CompletedPart{PartNumber: &number, ETag: out.ETag}
}

func completion(key, id string, parts ...types.CompletedPart) *s3.CompleteMultipartUploadInput {
	return &s3.CompleteMultipartUploadInput{
		Bucket: pointer("bkt"), Key: &key, UploadId: &id,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	}
}

// small uploads parts of a few bytes, and plans the object.
func (u *uploads) small(key string, bodies ...string) *s3.CompleteMultipartUploadInput {
	u.Helper()
	id := u.begin(key)
	for i, body := range bodies {
		u.put(key, id, int32(i+1), body)
	}
	up, err := u.upload(u.ctx, "bkt", key, id)
	u.must(err)
	return u.planned(up)
}

// planned plans the object of all parts of an upload, as if they were large enough for S3.
func (u *uploads) planned(up *upload) *s3.CompleteMultipartUploadInput {
	u.Helper()
	parts, err := u.parts(u.ctx, up, 0, maxParts)
	u.must(err)
	in := completion(up.key, up.id)
	for i, p := range parts {
		in.MultipartUpload.Parts = append(in.MultipartUpload.Parts, types.CompletedPart{
			PartNumber: &parts[i].number, ETag: pointer(etagOf(p.attr)),
		})
		p.attr.Size += 5 << 20
	}
	what, err := planOf(up, parts, in)
	u.must(err)
	for i := range what.Parts {
		what.Parts[i].Size -= 5 << 20
	}
	u.must(u.writePlan(u.ctx, up, what))
	return in
}

// object returns what a mount sees at a path.
func (u *uploads) object(path string) (*client.Attr, string) {
	u.Helper()
	a, err := u.c.Walk(u.ctx, path)
	u.must(err)
	r, err := u.c.Open(u.ctx, a.ID)
	u.must(err)
	defer r.Close()
	b, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	u.must(err)
	return &a, string(b)
}

// names lists what a mount sees in the bucket.
func (u *uploads) names() string {
	u.Helper()
	entries, _, _, err := u.c.ReadDir(u.ctx, u.dir, 0, 100, false)
	u.must(err)
	names := []string{}
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return strings.Join(names, " ")
}

func wholeETag(bodies ...string) string {
	all := md5.New()
	for _, b := range bodies {
		sum := md5.Sum([]byte(b))
		all.Write(sum[:])
	}
	return fmt.Sprintf(`"%s-%d"`, hex.EncodeToString(all.Sum(nil)), len(bodies))
}

// TestUpload: an upload becomes one file with all that was said of it, and nothing else stays.
func TestUpload(t *testing.T) {
	u := newUploads(t)
	large := strings.Repeat("0123456789abcdef", 5<<16)
	id := u.begin("a/b/c")
	u.put("a/b/c", id, 7, "replaced")
	parts := []types.CompletedPart{u.put("a/b/c", id, 2, large), u.put("a/b/c", id, 7, "end")}
	u.put("a/b/c", id, 9, "not asked for")

	list, err := u.ListParts(u.ctx, &s3.ListPartsInput{
		Bucket: pointer("bkt"), Key: pointer("a/b/c"), UploadId: &id, MaxParts: pointer(int32(1)),
		PartNumberMarker: pointer("2"),
	})
	u.must(err)
	if len(list.Parts) != 1 || list.Parts[0].PartNumber != 7 || list.Parts[0].Size != 3 || !list.IsTruncated ||
		list.Parts[0].ETag != *parts[1].ETag {
		t.Errorf("%+v", list)
	}
	in := completion("a/b/c", id, parts...)
	for range 2 { // a client repeats what was not answered
		out, _, err := u.CompleteMultipartUpload(u.ctx, in)
		u.must(err)
		if *out.ETag != wholeETag(large, "end") || out.ChecksumCRC64NVME == nil {
			t.Errorf("%+v", out)
		}
	}
	a, body := u.object("/bkt/a/b/c")
	if body != large+"end" {
		t.Errorf("%d bytes", len(body))
	}
	if etagOf(a) != wholeETag(large, "end") || string(a.Xattrs["user.color"]) != "blue" ||
		string(a.Xattrs[typeAttr]) != "text/x" || string(a.Xattrs[tagsAttr]) != "a=1" {
		t.Errorf("%q", a.Xattrs)
	}
	offset, size, count, ok := partRange(a, 2)
	if offset != 5<<20 || size != 3 || count != 2 || !ok {
		t.Error(offset, size, count, ok)
	}
	if got := u.names(); got != "a" {
		t.Errorf("the bucket has %s", got)
	}
	in.UploadId = pointer("another")
	if _, _, err := u.CompleteMultipartUpload(u.ctx, in); !errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchUpload)) {
		t.Error(err)
	}
}

// TestIncompletePart: a part whose body ended early does not replace the one before, nor does one with a wrong
// checksum.
func TestIncompletePart(t *testing.T) {
	u := newUploads(t)
	id := u.begin("a")
	good := u.put("a", id, 1, "good")
	for _, in := range []s3.UploadPartInput{
		{Body: strings.NewReader("short"), ContentLength: pointer(int64(9))},
		{Body: strings.NewReader("wrong"), ContentLength: pointer(int64(5)), ChecksumCRC32: pointer("AAAAAA==")},
		{Body: io.MultiReader(strings.NewReader("torn"), broken{}), ContentLength: pointer(int64(4))},
	} {
		in.Bucket, in.Key, in.UploadId, in.PartNumber = pointer("bkt"), pointer("a"), &id, pointer(int32(1))
		if _, err := u.UploadPart(u.ctx, &in); err == nil {
			t.Errorf("%+v was stored", in)
		}
	}
	out, _, err := u.CompleteMultipartUpload(u.ctx, completion("a", id, good))
	u.must(err)
	if _, body := u.object("/bkt/a"); body != "good" || *out.ETag != wholeETag("good") {
		t.Errorf("%q %s", body, *out.ETag)
	}
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, errors.New("reset by peer") }

// fragile is a network that fails permanently after a number of packets, as a gateway does that is killed.
type fragile struct {
	wire.Network
	left atomic.Int64
	dead context.CancelFunc
}

type fragileConn struct {
	net.Conn
	n *fragile
}

func (f *fragile) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if f.left.Load() <= 0 {
		f.dead()
		return nil, io.ErrClosedPipe
	}
	c, err := f.Network.Dial(ctx, addr)
	return fragileConn{c, f}, err
}

func (c fragileConn) Write(b []byte) (int, error) {
	if c.n.left.Add(-1) < 0 {
		c.n.dead()
		c.Close()
		return 0, io.ErrClosedPipe
	}
	return c.Conn.Write(b)
}

// TestCompleteKilled: a gateway is killed after each packet that it sends to complete an upload. Another one finishes
// the work when the client asks again, and what it answers is what the first would have.
func TestCompleteKilled(t *testing.T) {
	u := newUploads(t)
	var done atomic.Int64
	var wg sync.WaitGroup
	for i := range 48 {
		key := fmt.Sprintf("d%d/a", i)
		in := u.small(key, "one", "two", "three")
		wg.Go(func() {
			ctx, cancel := context.WithCancel(u.ctx)
			defer cancel()
			n := &fragile{Network: wire.Machine, dead: cancel}
			n.left.Store(int64(i + i/4))
			if _, _, err := u.gateway(client.Options{Network: n}).CompleteMultipartUpload(ctx, in); err == nil {
				done.Add(1)
			}
			cancel()
			out, _, err := u.CompleteMultipartUpload(u.ctx, in)
			if err != nil || *out.ETag != wholeETag("one", "two", "three") {
				t.Errorf("gateway %d: %+v, %v", i, out, err)
			}
		})
	}
	wg.Wait()
	if done.Load() == 48 {
		t.Error("no gateway was killed before it was done")
	}
	want := wholeETag("one", "two", "three")
	for i := range 48 {
		if a, body := u.object(fmt.Sprintf("/bkt/d%d/a", i)); body != "onetwothree" || etagOf(a) != want {
			t.Errorf("gateway %d: %q %s", i, body, etagOf(a))
		}
	}
	if _, err := u.c.Lookup(u.ctx, u.dir, hidden); !errors.Is(err, eggs.NotExist) {
		t.Errorf("uploads are left: %v", err)
	}
}

// TestCompleteTwice: two gateways that complete the same upload make one object, and both say so.
func TestCompleteTwice(t *testing.T) {
	u := newUploads(t)
	gateways := []*Gateway{u.Gateway, u.gateway(client.Options{})}
	for i := range 20 {
		key := fmt.Sprintf("d%d/a", i)
		in := u.small(key, "one", "two")
		if i%2 == 0 {
			in.IfNoneMatch = pointer("*")
		}
		var wg sync.WaitGroup
		for _, g := range gateways {
			wg.Go(func() {
				out, _, err := g.CompleteMultipartUpload(u.ctx, in)
				if err != nil || *out.ETag != wholeETag("one", "two") {
					t.Errorf("%d: %+v, %v", i, out, err)
				}
			})
		}
		wg.Wait()
		if _, body := u.object("/bkt/" + key); body != "onetwo" {
			t.Errorf("%q", body)
		}
	}
}

// TestCompleteAgainWithOtherParts: that reported success, although the object had the parts of the first request.
func TestCompleteAgainWithOtherParts(t *testing.T) {
	u := newUploads(t)
	in := u.small("a", "one", "two")
	_, _, err := u.CompleteMultipartUpload(u.ctx, in)
	require.NoError(t, err)
	in.MultipartUpload.Parts = in.MultipartUpload.Parts[:1]
	_, _, err = u.CompleteMultipartUpload(u.ctx, in)
	if known, ok := errors.AsType[s3err.S3Error](err); !ok || known.StatusCode() != http.StatusNotFound {
		t.Errorf("got %v, want NoSuchUpload", err)
	}
}

// TestCompleteConditions: If-None-Match and If-Match hold for what is there when the object would appear.
func TestCompleteConditions(t *testing.T) {
	u := newUploads(t)
	for i, c := range []struct {
		match, none *string
		want        s3err.ErrorCode
	}{
		{nil, pointer("*"), -1},
		{nil, pointer("*"), s3err.ErrPreconditionFailed},
		{pointer("other"), nil, s3err.ErrPreconditionFailed},
		{pointer(strings.Trim(wholeETag("0"), `"`)), nil, -1},
	} {
		in := u.small("a", fmt.Sprint(i))
		in.IfMatch, in.IfNoneMatch = c.match, c.none
		_, _, err := u.CompleteMultipartUpload(u.ctx, in)
		if c.want < 0 && err != nil || c.want >= 0 && !errors.Is(err, s3err.GetAPIError(c.want)) {
			t.Errorf("%d: %v", i, err)
		}
	}
	if _, body := u.object("/bkt/a"); body != "3" {
		t.Errorf("the object is %q", body)
	}
}

// TestLatePart: a part that was sent twice, and arrives again while the upload is being completed, spoils nothing.
func TestLatePart(t *testing.T) {
	u := newUploads(t)
	in := u.small("a", "one", "two")
	number := int32(2)
	_, err := u.UploadPart(u.ctx, &s3.UploadPartInput{
		Bucket: pointer("bkt"), Key: pointer("a"), UploadId: in.UploadId, PartNumber: &number,
		Body: strings.NewReader("two"), ContentLength: pointer(int64(3)),
	})
	if !errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchUpload)) {
		t.Error(err)
	}
	// This one is so late that it replaces the part after the plan was made.
	up, err := u.upload(u.ctx, "bkt", "a", *in.UploadId)
	u.must(err)
	w, err := u.c.Create(u.ctx, up.dir, partName(1), client.CreateOptions{})
	u.must(err)
	w.Write([]byte("one"))
	sum := md5.Sum([]byte("one"))
	w.SetXattrs(map[string][]byte{etagAttr: validFor(w.ID(), hex.EncodeToString(sum[:]))})
	_, err = w.Close(u.ctx)
	u.must(err)
	if _, _, err = u.CompleteMultipartUpload(u.ctx, in); !errors.Is(err, s3err.GetAPIError(s3err.ErrEntityTooSmall)) {
		t.Errorf("there was no new plan: %v", err)
	}
}

// TestAbort: nothing is left of an upload that was aborted, or to which nothing happened for a week.
func TestAbort(t *testing.T) {
	u := newUploads(t)
	id, other := u.begin("a"), u.begin("a")
	u.put("a", id, 1, "one")
	u.put("a", other, 1, "one")
	in := &s3.AbortMultipartUploadInput{Bucket: pointer("bkt"), Key: pointer("a"), UploadId: &id}
	up, err := u.upload(u.ctx, "bkt", "a", id)
	u.must(err)
	u.must(u.AbortMultipartUpload(u.ctx, in))
	_, _, err = u.storePart(u.ctx, up, 2, strings.NewReader("late"), 4, checksum{})
	if !errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchUpload)) {
		t.Errorf("a part that was under way: %v", err)
	}
	if err := u.AbortMultipartUpload(u.ctx, in); !errors.Is(err, s3err.GetAPIError(s3err.ErrNoSuchUpload)) {
		t.Error(err)
	}
	now := eggs.TimeOf(time.Now())
	for _, c := range []struct {
		age, advance time.Duration // by the gateway's clock; of the cluster's clock
		want         string
	}{
		{abandonedAfter + time.Hour, 0, hidden}, // a gateway whose clock was ahead removed running uploads
		{abandonedAfter - time.Hour, abandonedAfter + time.Hour, hidden},
		{abandonedAfter + time.Hour, 0, ""},
	} {
		u.w.Advance(c.advance)
		u.must(u.clean(u.ctx, now+eggs.Time(c.age)))
		if got := u.names(); got != c.want {
			t.Errorf("after %v there is %q", c.age, got)
		}
	}
}

// TestUploadPartCopy: a part can be a range of an object.
func TestUploadPartCopy(t *testing.T) {
	u := newUploads(t)
	u.must(u.writeSmall(u.ctx, u.dir, "from", []byte("0123456789"), nil))
	for span, want := range map[string]string{"": "0123456789", "bytes=2-4": "234", "bytes=8-": "89"} {
		id := u.begin("to")
		out, err := u.UploadPartCopy(u.ctx, &s3.UploadPartCopyInput{
			Bucket: pointer("bkt"), Key: pointer("to"), UploadId: &id, PartNumber: pointer(int32(1)),
			CopySource: pointer("bkt/from"), CopySourceRange: &span,
		})
		u.must(err)
		_, _, err = u.CompleteMultipartUpload(u.ctx,
			completion("to", id, types.CompletedPart{PartNumber: pointer(int32(1)), ETag: out.ETag}))
		u.must(err)
		if _, body := u.object("/bkt/to"); body != want {
			t.Errorf("%s: %q", span, body)
		}
	}
}
