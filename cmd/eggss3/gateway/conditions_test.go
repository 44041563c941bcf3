package gateway

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
)

// store puts an object and returns its ETag as a condition names it.
func (u *uploads) store(key, body string) *string {
	u.Helper()
	out, err := u.PutObject(u.ctx, putting(key, body))
	u.must(err)
	return pointer(strings.Trim(out.ETag, `"`))
}

// oneWinner runs requests concurrently and returns the only one that succeeded. The others must fail with lost.
func oneWinner(t *testing.T, n int, lost s3err.ErrorCode, request func(i int) error) int {
	t.Helper()
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = request(i) })
	}
	wg.Wait()
	var winners []int
	for i, err := range errs {
		if err == nil {
			winners = append(winners, i)
		} else if !errors.Is(err, s3err.GetAPIError(lost)) {
			t.Fatalf("request %d: %v", i, err)
		}
	}
	if len(winners) != 1 {
		t.Fatalf("requests %v succeeded, want one", winners)
	}
	return winners[0]
}

// TestCompleteIfMatchRace: If-Match was checked before an unconditional rename, so several uploads replaced the same
// object. The losers leave nothing but the object, and can still be completed.
func TestCompleteIfMatchRace(t *testing.T) {
	u := newUploads(t)
	gateways := []*Gateway{u.Gateway, u.gateway(client.Options{})}
	for round := range 5 {
		etag := u.store("a", fmt.Sprint("round ", round))
		var ins [4]*s3.CompleteMultipartUploadInput
		for i := range ins {
			ins[i] = u.small("a", fmt.Sprint(i))
			ins[i].IfMatch = etag
		}
		winner := oneWinner(t, len(ins), s3err.ErrPreconditionFailed, func(i int) error {
			_, _, err := gateways[i%2].CompleteMultipartUpload(u.ctx, ins[i])
			return err
		})
		if _, body := u.object("/bkt/a"); body != fmt.Sprint(winner) {
			t.Fatalf("upload %d won, but the object is %q", winner, body)
		}
		if names := u.names(); strings.Contains(names, stagedPrefix) {
			t.Fatalf("the bucket contains %q", names)
		}
		loser := (winner + 1) % len(ins)
		ins[loser].IfMatch = nil
		_, _, err := u.CompleteMultipartUpload(u.ctx, ins[loser])
		u.must(err)
		if _, body := u.object("/bkt/a"); body != fmt.Sprint(loser) {
			t.Fatalf("upload %d was completed, but the object is %q", loser, body)
		}
	}
}

// TestCompleteInterruptedWhileStaged: S3 does not show an object that a crashed gateway left under its temporary name,
// and each way to end the upload removes that name.
func TestCompleteInterruptedWhileStaged(t *testing.T) {
	u := newUploads(t)
	for _, c := range []struct {
		name, want string
		end        func(in *s3.CompleteMultipartUploadInput) error
	}{
		{"repeat", "new", func(in *s3.CompleteMultipartUploadInput) error {
			_, _, err := u.CompleteMultipartUpload(u.ctx, in)
			return err
		}},
		{"abort", "old", func(in *s3.CompleteMultipartUploadInput) error {
			return u.AbortMultipartUpload(u.ctx, &s3.AbortMultipartUploadInput{
				Bucket: in.Bucket, Key: in.Key, UploadId: in.UploadId,
			})
		}},
		{"expiry", "old", func(*s3.CompleteMultipartUploadInput) error {
			u.w.Advance(abandonedAfter + time.Hour)
			return u.clean(u.ctx, eggs.TimeOf(time.Now().Add(abandonedAfter+time.Hour)))
		}},
	} {
		in := u.small("a", "new")
		in.IfMatch = u.store("a", "old")
		up, err := u.upload(u.ctx, "bkt", "a", *in.UploadId)
		u.must(err)
		what, _, err := u.plan(u.ctx, up, in)
		u.must(err)
		_, err = u.join(u.ctx, up, place{name: "a"}, what)
		u.must(err)
		u.must(u.c.Rename(u.ctx, up.dir, uploadObject, u.dir, stagedPrefix+up.id, false))
		if l, err := u.list(u.ctx, u.dir, query{most: 10}); err != nil || l.count() != 1 {
			t.Errorf("%s: listed %+v, %v", c.name, l, err)
		}
		u.must(c.end(in))
		if _, body := u.object("/bkt/a"); body != c.want || u.names() != "a" {
			t.Errorf("%s: the object is %q, and the bucket contains %q", c.name, body, u.names())
		}
	}
}

// TestCopyIfMatchRace: of several copies that replace the same object, one succeeds.
func TestCopyIfMatchRace(t *testing.T) {
	u := newUploads(t)
	gateways := []*Gateway{u.Gateway, u.gateway(client.Options{})}
	u.store("from", "new")
	in := s3response.CopyObjectInput{Bucket: pointer("bkt"), Key: pointer("to"), CopySource: pointer("bkt/from")}
	target := Conditions{IfMatch: u.store("to", "old")}
	oneWinner(t, 4, s3err.ErrPreconditionFailed, func(i int) error {
		_, err := gateways[i%2].CopyObjectIf(u.ctx, in, target)
		return err
	})
	in.Key, in.MetadataDirective = pointer("from"), types.MetadataDirectiveReplace
	_, err := u.CopyObjectIf(u.ctx, in, target) // onto itself
	wantCode(t, err, s3err.ErrPreconditionFailed)
}

// TestConditionalDelete: a delete with If-Match succeeded for an object that another request had deleted, and a delete
// with a version id ignored its conditions.
func TestConditionalDelete(t *testing.T) {
	u := newUploads(t)
	gateways := []*Gateway{u.Gateway, u.gateway(client.Options{})}
	in := s3.DeleteObjectInput{Bucket: pointer("bkt"), Key: pointer("a"), IfMatch: u.store("a", "old")}
	oneWinner(t, 4, s3err.ErrNoSuchKey, func(i int) error {
		_, err := gateways[i%2].DeleteObject(u.ctx, &in)
		return err
	})

	u.store("a", "new")
	out, err := u.DeleteObjects(u.ctx, &s3.DeleteObjectsInput{Bucket: in.Bucket, Delete: &types.Delete{
		Objects: []types.ObjectIdentifier{
			{Key: in.Key, ETag: in.IfMatch},
			{Key: in.Key, Size: pointer(int64(9))},
			{Key: pointer("missing"), ETag: in.IfMatch},
			{Key: in.Key, ETag: in.IfMatch, VersionId: pointer("1")},
			{Key: in.Key, ETag: new(string)},
			{Key: in.Key, ETag: pointer(`""`)},
		},
	}})
	u.must(err)
	var codes []string
	for _, e := range out.Error {
		codes = append(codes, *e.Code)
	}
	const want = "PreconditionFailed PreconditionFailed NoSuchKey NotImplemented PreconditionFailed PreconditionFailed"
	if got := strings.Join(codes, " "); got != want {
		t.Errorf("errors: %s", got)
	}
	if _, body := u.object("/bkt/a"); body != "new" {
		t.Errorf("the object is %q", body)
	}
}
