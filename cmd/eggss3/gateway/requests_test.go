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
	"eggsfs/internal/maintenance/usage"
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
	for i, want := range [][2]int{{6, 4}, {4, 3}} {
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
