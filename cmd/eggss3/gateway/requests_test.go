package gateway

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// TestDeepKeysShareRequests: concurrent puts each sent a mkdir for a missing directory of their keys, and concurrent
// gets each fetched it.
func TestDeepKeysShareRequests(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const depth, objects = 10, 20
		s := newBubbleStore(t, seed.Get(t))
		each := func(f func(key string)) {
			var all sync.WaitGroup
			for i := range objects {
				all.Go(func() { f(fmt.Sprint(strings.Repeat("d/", 1+i%depth), i)) })
			}
			all.Wait()
		}
		before := s.w.Count(wire.MethodCdc)
		each(func(key string) { s.putOrError(key, key) })
		if n := s.w.Count(wire.MethodCdc) - before; n != depth {
			t.Errorf("%d mkdirs for %d directories", n, depth)
		}

		time.Sleep(time.Minute) // the registrations in the new directories end
		cold := &store{TB: t, Gateway: gatewayTo(s.w, "/"), ctx: s.ctx}
		cold.missing("none")
		s.w.AfterRequest(func(wire.Method) { time.Sleep(5 * time.Millisecond) })
		before = s.w.Count(wire.MethodShardQuery)
		each(func(key string) { cold.holds(key, key) })
		if n := s.w.Count(wire.MethodShardQuery) - before; n > depth+objects {
			t.Errorf("%d queries for %d objects in %d directories", n, objects, depth)
		}
		s.w.AfterRequest(nil)
	})
}

// TestSharedMkdirFails: a request that has waited for the mkdir of another gets neither its error nor its owner.
func TestSharedMkdirFails(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newBubbleStore(t, seed.Get(t))
		var first sync.WaitGroup
		first.Go(func() {
			_, _, err := s.findOrMake(s.ctx, dirName{s.bucket, "d"}, false, func() (eggs.InodeID, error) {
				time.Sleep(2 * time.Second)
				return 0, eggs.Canceled
			})
			if !errors.Is(err, eggs.Canceled) {
				t.Error(err)
			}
		})
		time.Sleep(time.Second)
		impatient, cancel := context.WithTimeout(s.ctx, time.Second/2)
		defer cancel()
		_, err := s.PutObject(impatient, putting("d/a", "x"))
		wantCode(t, err, s3err.ErrSlowDown)
		_, err = s.PutObject(request{bg, auth.Account{Access: "ben", UserID: 2, GroupID: 3}}, putting("d/b", "x"))
		require.NoError(t, err)
		if a, err := s.c.Walk(bg, "/bkt/d"); a.UID != 2 || a.GID != 3 {
			t.Errorf("the directory belongs to %d:%d: %v", a.UID, a.GID, err)
		}
		first.Wait()
	})
}

// onePart uploads a part, and returns the request that completes its upload.
func (u *uploads) onePart(key, body string) *s3.CompleteMultipartUploadInput {
	u.Helper()
	id := u.begin(key)
	return completion(key, id, u.put(key, id, 1, body))
}

// TestUploadRequests bounds the changes that the gateway sends for an upload of one part: they were 13.
func TestUploadRequests(t *testing.T) {
	u := newUploads(t)
	u.begin("open") // it keeps the directory of uploads
	upload := func(key string) (toShards, toCoordinator int) {
		toShards, toCoordinator = u.w.Count(wire.MethodShard), u.w.Count(wire.MethodCdc)
		_, _, err := u.CompleteMultipartUpload(u.ctx, u.onePart(key, key))
		u.must(err)
		return u.w.Count(wire.MethodShard) - toShards, u.w.Count(wire.MethodCdc) - toCoordinator
	}
	// The first upload also opens a session, leases ids and makes the key's directory.
	for i, want := range [][2]int{{6, 3}, {4, 2}} {
		if toShards, toCoordinator := upload(fmt.Sprint("new/", i)); toShards > want[0] || toCoordinator > want[1] {
			t.Errorf("upload %d: %d requests to shards and %d to the coordinator, want at most %v",
				i, toShards, toCoordinator, want)
		}
	}
	memcluster.Check(t, u.w.operator())
}

// TestCompleteInPlaceKilled: a gateway is killed after each packet of a completion that stores no plan, while another
// one completes the same upload. The key gets one version, and nothing is left of the upload.
func TestCompleteInPlaceKilled(t *testing.T) {
	u := newUploads(t)
	var all sync.WaitGroup
	for i := range 32 {
		key := fmt.Sprintf("d%d/a", i)
		in := u.onePart(key, "one")
		all.Go(func() {
			ctx, cancel := context.WithCancel(u.ctx)
			defer cancel()
			n := &fragile{Network: wire.Machine, dead: cancel}
			n.left.Store(int64(i + i/2))
			var killed sync.WaitGroup
			defer killed.Wait()
			killed.Go(func() { _, _, _ = u.gateway(client.Options{Network: n}).CompleteMultipartUpload(ctx, in) })
			if i%4 != 0 {
				killed.Wait()
			}
			if out, _, err := u.CompleteMultipartUpload(u.ctx, in); err != nil || *out.ETag != wholeETag("one") {
				t.Errorf("gateway %d: %+v, %v", i, out, err)
			}
		})
	}
	all.Wait()
	for i := range 32 {
		key := fmt.Sprintf("d%d/a", i)
		versions, err := u.versionsOf(u.ctx, u.dir, key)
		if _, body := u.object("/bkt/" + key); body != "one" || len(versions) != 1 {
			t.Errorf("gateway %d: %q in %d versions: %v", i, body, len(versions), err)
		}
	}
	if _, err := u.c.Lookup(u.ctx, u.dir, hidden); !errors.Is(err, eggs.NotExist) {
		t.Errorf("uploads are left: %v", err)
	}
}

// TestCompleteInOtherShard: the key's directory is made elsewhere during the upload, so the object has to move.
func TestCompleteInOtherShard(t *testing.T) {
	u := newUploads(t)
	in := u.onePart("d/a", "one")
	up, err := u.upload(u.ctx, "bkt", "d/a", *in.UploadId)
	u.must(err)
	far := up.dir + 1
	for far.Shard() == up.dir.Shard() {
		far++
	}
	_, err = u.c.Mkdir(u.ctx, u.dir, "d", client.CreateOptions{Mode: 0o755, Beside: far})
	u.must(err)
	_, _, err = u.CompleteMultipartUpload(u.ctx, in)
	u.must(err)
	if _, body := u.object("/bkt/d/a"); body != "one" || u.names() != "d" {
		t.Errorf("the object is %q, and the bucket contains %q", body, u.names())
	}
}

// TestCompleteInFullBucket: the parts fill most of the bucket's quota, which must not count them twice.
func TestCompleteInFullBucket(t *testing.T) {
	u := newUploads(t)
	u.must(u.w.operator().SetPolicy(u.ctx, u.dir, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 5000}}, 0))
	in := u.onePart("a", strings.Repeat("x", 4000))
	reporter := usage.NewReporter(usage.Config{Client: u.w.operator(), Interval: time.Millisecond})
	for left := 1; left > 0; {
		var err error
		left, err = reporter.Round(u.ctx)
		u.must(err)
	}
	_, _, err := u.CompleteMultipartUpload(u.ctx, in)
	u.must(err)
}

// TestUploadTellsNoCollector: each upload made the collectors revisit all directories that retain anything.
func TestUploadTellsNoCollector(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		u := newUploads(t)
		if versioned {
			u.must(u.w.operator().SetPolicy(u.ctx, u.dir, retention.Tags(retention.UntilDeleted), 0))
		}
		notice := func() int64 {
			facts, err := clusterfacts.Fetch(u.ctx, u.w.operator())
			u.must(err)
			return facts.GetPolicies()
		}
		before := notice()
		for _, key := range []string{"a", "b/c"} {
			_, _, err := u.CompleteMultipartUpload(u.ctx, u.onePart(key, "x"))
			u.must(err)
		}
		if notice() != before {
			t.Errorf("versioned %v: an upload has told all collectors", versioned)
		}
	}
}

// TestCompleteBesidePlan: one request has found no plan. Another then stores a plan with a different part,
// and joins it. Only one may succeed.
func TestCompleteBesidePlan(t *testing.T) {
	u := newUploads(t)
	id := u.begin("a")
	first, second := completion("a", id, u.put("a", id, 1, "one")), completion("a", id, u.put("a", id, 2, "two"))
	up, err := u.upload(u.ctx, "bkt", "a", id)
	u.must(err)
	p, _ := placeOf("a")
	planA, _, err := u.plan(u.ctx, up, first)
	u.must(err)
	planB, _, err := u.plan(u.ctx, up, second)
	u.must(err)
	u.must(u.writePlan(u.ctx, up, planB))
	_, err = u.assemble(u.ctx, up, p, planB)
	u.must(err)
	_, errA := u.joinInPlace(u.ctx, up, p, first, planA)
	_, errB := u.publish(u.ctx, up, p, second)
	if _, body := u.object("/bkt/a"); errA == nil && errB == nil {
		t.Errorf("two completions of one upload have succeeded; the object is %q", body)
	}
}

// TestCompleteOverOddTargets completes in one request over a hard link, and over a file of another shard.
func TestCompleteOverOddTargets(t *testing.T) {
	for _, ifMatch := range []bool{false, true} {
		u := newUploads(t)
		op := u.w.operator()
		far := u.dir + 1
		for far.Shard() == u.dir.Shard() {
			far++
		}
		other, err := op.Mkdir(u.ctx, u.dir, "other", client.CreateOptions{Mode: 0o755, Beside: far})
		u.must(err)
		memcluster.Put(t, op, other.ID, "moved", 10)
		u.must(op.Rename(u.ctx, other.ID, "moved", u.dir, "moved", false))
		memcluster.Put(t, op, other.ID, "linked", 10)
		_, err = op.Link(u.ctx, other.ID, "linked", u.dir, "link")
		u.must(err)
		for _, key := range []string{"moved", "link"} {
			in := u.onePart(key, "new")
			if ifMatch {
				head, err := u.HeadObject(u.ctx, &s3.HeadObjectInput{Bucket: pointer("bkt"), Key: &key})
				u.must(err)
				in.IfMatch = new(strings.Trim(*head.ETag, `"`))
			}
			if _, _, err := u.CompleteMultipartUpload(u.ctx, in); err != nil {
				t.Errorf("%s, If-Match %v: %v", key, ifMatch, err)
			} else if _, body := u.object("/bkt/" + key); body != "new" {
				t.Errorf("%s is %q", key, body)
			}
		}
		if _, body := u.object("/bkt/other/linked"); len(body) != 10 {
			t.Errorf("the other name has %q", body)
		}
		memcluster.Check(t, op)
	}
}

// TestUploadsSpreadDirectories: the directories that uploads make for their keys must not fill one shard.
func TestUploadsSpreadDirectories(t *testing.T) {
	u := newUploads(t)
	shards := map[eggs.ShardID]int{}
	for i := range 30 {
		_, _, err := u.CompleteMultipartUpload(u.ctx, u.onePart(fmt.Sprintf("p%d/a", i), "x"))
		u.must(err)
		a, err := u.c.Walk(u.ctx, fmt.Sprint("/bkt/p", i))
		u.must(err)
		shards[a.ID.Shard()]++
	}
	if len(shards) < 8 {
		t.Errorf("30 directories are in %d shards", len(shards))
	}
}
