package gateway

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3err"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// innerGateway creates an account and a settings file as a gateway with the top directory top stores them. It returns a
// function that checks that they still exist.
func (s *store) innerGateway(top eggs.InodeID) (check func()) {
	base := memcluster.Mkdir(s, s.c, top, hidden)
	for _, name := range []string{"users", "buckets"} {
		require.NoError(s, s.writeSmall(s.ctx, memcluster.Mkdir(s, s.c, base, name), "ann", []byte("secret"), nil))
	}
	before := s.tree()
	return func() {
		s.Helper()
		if after := s.tree(); after != before {
			s.Errorf("the bucket contained %q, and now contains %q", before, after)
		}
	}
}

// TestSweepKeepsAccounts: the sweep took the accounts of a gateway whose top directory is a bucket for stale uploads.
func TestSweepKeepsAccounts(t *testing.T) {
	s := newStore(t)
	defer s.innerGateway(s.bucket)()
	s.w.Advance(2 * abandonedAfter)
	require.NoError(t, s.clean(s.ctx, eggs.TimeOf(time.Now().Add(2*abandonedAfter))))
}

// TestDeleteBucketKeepsAccounts: DeleteBucket removed them together with the uploads.
func TestDeleteBucketKeepsAccounts(t *testing.T) {
	s := newStore(t)
	check := s.innerGateway(s.bucket)
	wantCode(t, s.DeleteBucket(s.ctx, "bkt"), s3err.ErrBucketNotEmpty)
	check()
}

// TestNestedAccountsAreNoObjects: the accounts of a gateway deeper in a bucket could be listed, read and replaced.
func TestNestedAccountsAreNoObjects(t *testing.T) {
	s := newStore(t)
	defer s.innerGateway(memcluster.Mkdir(t, s.c, s.bucket, "team"))()
	const key = "team/.eggss3/users/ann"
	s.missing(key)
	for _, q := range []query{{}, {prefix: "team/", delimiter: "/"}, {prefix: "team/.eggss3/users/"}} {
		q.most = 10
		if l, err := s.list(s.ctx, s.bucket, q); err != nil || l.count() != 0 {
			t.Errorf("%+v lists %+v, %v", q, l, err)
		}
	}
	if _, err := s.PutObject(s.ctx, putting("team/.eggss3/users/bob", "x")); err == nil {
		t.Error("PutObject created an account")
	}
	_, err := s.DeleteObject(s.ctx, &s3.DeleteObjectInput{Bucket: pointer("bkt"), Key: pointer(key)})
	require.NoError(t, err)
}
