package gateway

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/lifecycle"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/history"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const noncurrentInThree = "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>"

func (s *store) enableVersioning() {
	s.Helper()
	require.NoError(s, s.PutBucketVersioning(s.ctx, "bkt", types.BucketVersioningStatusEnabled))
}

// setOwnPolicy sets policies on the bucket's directory.
func (s *store) setOwnPolicy(p *wire.Policies) {
	require.NoError(s, s.w.operator().SetPolicy(bg, s.bucket, p, 0))
}

// collectAfter advances the cluster's clock, and runs a collector.
func (s *store) collectAfter(d time.Duration) {
	s.w.Advance(d)
	_, err := gc.NewCollector(gc.Config{Client: s.w.World.Client()}).CollectAll(bg)
	require.NoError(s, err)
}

// wantRetained checks the contents of all files that the cluster has for a name in the bucket's directory.
func (s *store) wantRetained(name, want string) {
	s.Helper()
	edges, err := s.c.History().Edges(bg, s.bucket, name, 0)
	require.NoError(s, err)
	got := ""
	for _, e := range edges {
		if e.Attr != nil {
			text, err := s.c.readSmall(bg, e.Target)
			require.NoError(s, err)
			got += string(text)
		}
	}
	if got != want {
		s.Errorf("%s has the versions %q, want %q", name, got, want)
	}
}

func (s *store) putEach(key, contents string) {
	for _, c := range contents {
		s.put(key, string(c))
	}
}

// TestVersionsStayUntilDeleted: noncurrent versions vanished after a day, and no rule could keep them for longer.
func TestVersionsStayUntilDeleted(t *testing.T) {
	s := newStore(t)
	rules := s.setRules("<Prefix>log</Prefix>" + noncurrentInThree)
	s.enableVersioning()
	first := s.putVersion("doc", "1")
	s.putEach("doc", "23")
	s.putEach("log", "123")
	remove := func() error {
		_, err := s.DeleteObject(s.ctx, &s3.DeleteObjectInput{Bucket: new("bkt"), Key: new("doc"), VersionId: &first})
		return err
	}
	s.collectAfter(23 * time.Hour)
	if err := remove(); !errors.Is(err, errProtected) {
		t.Errorf("a deletion within a day: %v", err)
	}
	s.collectAfter(400 * lifecycle.Day)
	s.expireIn(2, rules)
	s.wantRetained("log", "123")
	s.expireIn(5, rules)
	s.wantRetained("log", "3")
	s.wantRetained("doc", "123")
	require.NoError(t, remove())
	s.wantRetained("doc", "23")
}

// TestUntilDeletedProtects: any client key can set the policy, so it must not open current, recent or locked versions.
func TestUntilDeletedProtects(t *testing.T) {
	s := newStore(t)
	s.enableVersioning()
	s.putEach("a", "12")
	h := s.c.History()
	edges, err := h.Edges(bg, s.bucket, "a", 0)
	require.NoError(t, err)
	lock := eggs.ObjectLock{Until: localTime() + eggs.Time(30*lifecycle.Day)}
	require.NoError(t, h.SetObjectLock(bg, edges[0], lock, false))
	s.w.Advance(2 * lifecycle.Day)
	s.put("a", "3")
	edges, err = h.Edges(bg, s.bucket, "a", 0)
	require.NoError(t, err)
	for i, e := range edges {
		for _, bypass := range []bool{false, true} {
			if err := h.DeleteVersion(bg, e, history.Conditions{BypassGovernance: bypass}); !errors.Is(err, eggs.Permission) {
				t.Errorf("version %d, bypass %t: %v", i+1, bypass, err)
			}
		}
	}
	s.wantRetained("a", "123")
}

// TestRetentionOfBuckets: a chosen policy stays, and so does that of a bucket that had versioning. The operator is told.
func TestRetentionOfBuckets(t *testing.T) {
	for want, prepare := range map[string]func(*store){
		"until-deleted": func(*store) {},
		"30d+2":         func(s *store) { s.setOwnPolicy(memcluster.Policy(30*lifecycle.Day, 2)) },
		"1h":            func(s *store) { s.setOwnPolicy(memcluster.Policy(time.Hour, 0)) },
		"1d": func(s *store) {
			asReleased := func(x *settings) { x.Versioning = []versioning{{Status: types.BucketVersioningStatusEnabled}} }
			require.NoError(s, s.change(s.ctx, "bkt", asReleased))
		},
	} {
		s := newStore(t)
		prepare(s)
		s.enableVersioning()
		all, err := DescribeBuckets(bg, s.Gateway)
		if err != nil || !reflect.DeepEqual(all, []BucketInfo{{Name: "bkt", Versioning: "Enabled", Retention: want}}) {
			t.Errorf("%v, %v; want the retention %s", all, err, want)
		}
		var log strings.Builder
		s.log = slog.New(slog.NewTextHandler(&log, nil))
		WarnOfBuckets(bg, s.Gateway)
		if strings.Contains(log.String(), "bucket=bkt retention="+want) == (want == "until-deleted") {
			t.Errorf("%s: the log has %q", want, log.String())
		}
	}
}

// TestVersioningThatErases: versioning was enabled below /home, whose retention then erased the versions after a week.
func TestVersioningThatErases(t *testing.T) {
	week, kept := memcluster.Policy(7*lifecycle.Day, 0), retention.Tags(retention.UntilDeleted)
	budget := &wire.Policies{History: &wire.HistoryPolicy{MaxBytes: 1 << 30}}
	for name, c := range map[string]struct {
		above, own *wire.Policies
		cause      string // empty: it is accepted
	}{
		"inherited retention":          {week, nil, "inherited policy snapshot=7d"},
		"own retention below a budget": {budget, week, "budget"},
		"own retention":                {week, week, ""},
		"inherited until-deleted":      {kept, budget, ""},
		"budget without a retention":   {budget, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			s.setPolicy(c.above)
			if c.own != nil {
				s.setOwnPolicy(c.own)
			}
			if c.cause != "" {
				err := s.PutBucketVersioning(s.ctx, "bkt", types.BucketVersioningStatusEnabled)
				wantRefusal(t, err, "InvalidBucketState", c.cause)
				wantRefusal(t, err, "InvalidBucketState", "eggs policy set /bkt snapshot=until-deleted")
				if got, err := s.GetBucketVersioning(s.ctx, "bkt"); err != nil || got.Status != nil {
					t.Errorf("after the refusal: %v, %v", got.Status, err)
				}
				s.setOwnPolicy(kept)
			}
			s.enableVersioning()
		})
	}
}

// TestInheritedRetentionStays: object lock is accepted below a retention, and so is a repeated request for versioning.
func TestInheritedRetentionStays(t *testing.T) {
	s := newStore(t)
	s.enableVersioning()
	require.NoError(t, s.c.SetPolicy(bg, s.bucket, nil, client.TagSnapshot))
	s.setPolicy(memcluster.Policy(7*lifecycle.Day, 0))
	s.enableVersioning()
	require.NoError(t, s.CreateBucket(s.ctx, &s3.CreateBucketInput{Bucket: new("locked"), ObjectLockEnabledForBucket: new(true)}, nil))
	require.NoError(t, s.PutBucketVersioning(s.ctx, "locked", types.BucketVersioningStatusEnabled))
}

// TestBudgetOfBucket: the list of buckets promised a retention of 7d, while a budget erased versions earlier.
func TestBudgetOfBucket(t *testing.T) {
	s := newStore(t)
	expect := func(dir eggs.InodeID, set *wire.Policies, want int64) {
		t.Helper()
		require.NoError(t, s.w.operator().SetPolicy(bg, dir, set, 0))
		all, err := DescribeBuckets(bg, s.Gateway)
		if err != nil || len(all) != 1 || all[0].BudgetBytes != want {
			t.Errorf("after setting %v: %v, %v; want a budget of %d", set, all, err, want)
		}
	}
	budget := func(bytes uint64) *wire.Policies {
		return &wire.Policies{History: &wire.HistoryPolicy{MaxBytes: bytes}}
	}
	bucket, err := s.c.Stat(bg, s.bucket)
	require.NoError(t, err)
	expect(s.bucket, retention.Tags(eggs.SnapshotPolicy{KeepFor: 7 * lifecycle.Day}), 0)
	expect(bucket.Owner, budget(2<<30), 2<<30)
	expect(s.bucket, budget(3<<30), 2<<30)
	expect(s.bucket, budget(1<<30), 1<<30)
	expect(s.bucket, retention.Tags(retention.UntilDeleted), 0)
}

// TestNullSweep: what was overwritten without versioning is invisible, and must not stay for ever.
func TestNullSweep(t *testing.T) {
	s := newStore(t)
	s.putEach("before", "12")
	s.put("gone", "1")
	require.NoError(t, s.c.Unlink(bg, s.bucket, "gone", 0))
	s.enableVersioning()
	s.putEach("before", "34")
	s.putEach("paused", "12")
	require.NoError(t, s.PutBucketVersioning(s.ctx, "bkt", types.BucketVersioningStatusSuspended))
	s.putEach("paused", "345")
	s.enableVersioning()
	s.put("paused", "6")
	listed := fmt.Sprint(s.versions())
	require.NoError(t, s.clean(bg, localTime()))
	s.wantRetained("before", "1234")
	s.w.Advance(2 * lifecycle.Day)
	require.NoError(t, s.clean(bg, localTime()+eggs.Time(2*lifecycle.Day)))
	s.wantRetained("before", "234")
	s.wantRetained("gone", "")
	s.wantRetained("paused", "1256")
	if now := fmt.Sprint(s.versions()); now != listed {
		t.Errorf("the versions are %s, and were %s", now, listed)
	}
}

// TestDeleteBucketWithKeptVersions: old versions keep a bucket, and a deleted bucket keeps nothing for ever.
func TestDeleteBucketWithKeptVersions(t *testing.T) {
	s := newStore(t)
	s.enableVersioning()
	s.put("a", "1")
	err := removeBucketDir(bg, s.c, s.w.root, "bkt", s.bucket) // as after a concurrent put
	if keeps, _ := keepsUntilDeleted(bg, s.c, s.bucket); !errors.Is(err, eggs.NotEmpty) || !keeps {
		t.Errorf("the removal of a bucket with an object: %v; it keeps its policy: %t", err, keeps)
	}
	require.NoError(t, s.c.Unlink(bg, s.bucket, "a", 0))
	err = s.DeleteBucket(s.ctx, "bkt")
	if refusal, _ := errors.AsType[s3err.BucketError](err); refusal.Code != "BucketNotEmpty" ||
		!strings.Contains(refusal.Description, "versions=deletable") {
		t.Errorf("with a version that has just ended: %v", err)
	}
	_, err = gc.NewCollector(gc.Config{Client: s.w.Client()}).CollectNow(bg, s.bucket, "a")
	require.NoError(t, err)
	symlink, err := s.c.Symlink(bg, s.bucket, "unlisted", "a", client.CreateOptions{})
	require.NoError(t, err)
	require.NoError(t, s.c.Unlink(bg, s.bucket, "unlisted", 0))
	require.NoError(t, s.DeleteBucket(s.ctx, "bkt"))
	s.collectAfter(2 * lifecycle.Day)
	if _, err := s.w.Client().Stat(bg, symlink.ID); !errors.Is(err, eggs.NotExist) {
		t.Errorf("the version of the deleted bucket: %v", err)
	}
}

// TestRetentionOfLockedBucket: object lock enables versioning too. The directory of the uploads has no versions.
func TestRetentionOfLockedBucket(t *testing.T) {
	s := newStore(t)
	require.NoError(t, s.CreateBucket(s.ctx, &s3.CreateBucketInput{Bucket: new("locked"), ObjectLockEnabledForBucket: new(true)}, nil))
	_, err := s.CreateMultipartUpload(s.ctx, s3response.CreateMultipartUploadInput{Bucket: new("locked"), Key: new("a")})
	require.NoError(t, err)
	for p, want := range map[string]bool{"/locked": true, "/locked/" + hidden: false} {
		dir, err := s.c.Walk(bg, p)
		require.NoError(t, err)
		if keeps, err := keepsUntilDeleted(bg, s.c, dir.ID); keeps != want || err != nil {
			t.Errorf("%s keeps versions until they are deleted: %t, %v", p, keeps, err)
		}
	}
}
