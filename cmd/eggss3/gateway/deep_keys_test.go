package gateway

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// newBubbleStore returns a store on three nodes whose commits take time, so that concurrent requests overlap.
func newBubbleStore(t *testing.T, run uint64) *store {
	s := newStoreOf(t, memcluster.Config{Nodes: 3, Network: memnet.New(run).Host("127.0.0.1")})
	s.w.SlowCommits(2 * time.Millisecond)
	return s
}

// putChunks puts n objects with the keys of a Zarr 3 array, and returns these.
func (s *store) putChunks(n int) []string {
	keys := make([]string, n)
	var all sync.WaitGroup
	for i := range keys {
		keys[i] = fmt.Sprintf("c/%d/0/0", i)
		all.Go(func() { s.putOrError(keys[i], "x") })
	}
	all.Wait()
	return keys
}

// putOrError is put for any goroutine.
func (s *store) putOrError(key, contents string) {
	if _, err := s.PutObject(s.ctx, putting(key, contents)); err != nil {
		s.Errorf("put %s: %v", key, err)
	}
}

// deleteAll deletes keys in one request.
func (s *store) deleteAll(keys []string) {
	all := &types.Delete{}
	for _, key := range keys {
		all.Objects = append(all.Objects, types.ObjectIdentifier{Key: &key})
	}
	out, err := s.DeleteObjects(s.ctx, &s3.DeleteObjectsInput{Bucket: pointer("bkt"), Delete: all})
	if err != nil || len(out.Deleted) != len(keys) {
		s.Errorf("%d of %d keys are deleted: %v %v", len(out.Deleted), len(keys), out.Error, err)
	}
}

// treeOf returns what tree shows of a bucket that has these keys and no empty directory.
func treeOf(keys []string) string {
	all := make(map[string]bool)
	for _, key := range keys {
		all[key] = true
		for dir := path.Dir(key); dir != "."; dir = path.Dir(dir) {
			all[dir+"/"] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(all)), " ")
}

// TestBatchSharesRemovals: a batch removed its emptied directories one by one, each with a commit of the coordinator.
// That took a minute for 1,000 keys on a busy machine, which is as long as boto3 waits.
func TestBatchSharesRemovals(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const chunks = 100
		s := newBubbleStore(t, seed.Get(t))
		keys := s.putChunks(chunks)
		time.Sleep(5 * time.Second) // the registrations in the new directories end
		commits, requests := s.w.Groups()[eggs.CDCGroup], s.w.Count(wire.MethodCdc)
		s.deleteAll(keys)
		if n := s.w.Groups()[eggs.CDCGroup] - commits; n > chunks/4 {
			t.Errorf("the coordinator has committed %d times", n)
		}
		if n := s.w.Count(wire.MethodCdc) - requests; n != 2*chunks+1 {
			t.Errorf("%d requests for %d directories", n, 2*chunks+1)
		}
		s.wantTree("")
	})
}

// TestDeepListLeasesAhead: a list of deep keys took a query for each of their directories.
func TestDeepListLeasesAhead(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newBubbleStore(t, seed.Get(t))
		keys := s.putChunks(400)
		slices.Sort(keys)
		time.Sleep(time.Minute)
		cold := gatewayTo(s.w, "/")
		for i, limit := range []int{200, 5} {
			before := s.w.Count(wire.MethodShardQuery)
			in := &s3.ListObjectsV2Input{Bucket: pointer("bkt"), MaxKeys: pointer(int32(1000))}
			out, err := cold.ListObjectsV2(s.ctx, in)
			require.NoError(t, err)
			var got []string
			for _, o := range out.Contents {
				got = append(got, *o.Key)
			}
			n := s.w.Count(wire.MethodShardQuery) - before
			if t.Logf("list %d: %d queries", i+1, n); n > limit || !slices.Equal(got, keys) {
				t.Errorf("it has %d keys, and may take %d queries", len(got), limit)
			}
		}
	})
}

// TestPutsBesideBatchDelete: two gateways delete batches and put objects in the same directories at once. No put is
// lost, no empty directory is left, and a mount can finish the file that it is writing.
func TestPutsBesideBatchDelete(t *testing.T) {
	for run := range seed.Runs(t, seed.Sample(t, 4, 8)) {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) { putsBesideBatchDelete(t, run) })
		})
	}
}

func putsBesideBatchDelete(t *testing.T, run uint64) {
	const chunks, puts = 24, 12
	r := rand.New(rand.NewPCG(run, 0))
	s := newBubbleStore(t, run)
	gateways := []*store{s, {TB: t, Gateway: gatewayTo(s.w, "/"), ctx: s.ctx}}
	old := s.putChunks(chunks)
	time.Sleep(time.Duration(r.IntN(2)) * 5 * time.Second) // with or without registrations in the new directories

	mount := s.w.ClientWith(client.Options{Lease: true})
	dir, err := mount.Walk(bg, "/bkt/c/0/0")
	require.NoError(t, err)
	file, err := mount.Create(bg, dir.ID, "mounted", client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)

	var batches [2][]string
	for _, key := range old {
		for _, i := range [][]int{{0}, {1}, {0, 1}}[r.IntN(3)] {
			batches[i] = append(batches[i], key)
		}
	}
	var all sync.WaitGroup
	for i, g := range gateways {
		all.Go(func() { g.deleteAll(batches[i]) })
	}
	want := make(map[string]string)
	for i := range puts {
		key := fmt.Sprintf("c/%d/%snew%d", 1+r.IntN(chunks-1), []string{"", "0/", "0/", "1/"}[r.IntN(4)], i)
		contents := key
		if i == 0 { // the gateway cannot write it again
			contents = strings.Repeat("x", heldBody+1)
		}
		want[key] = contents
		g, pause := gateways[r.IntN(2)], time.Duration(r.Int64N(int64(40*time.Millisecond)))
		all.Go(func() {
			time.Sleep(pause)
			g.putOrError(key, contents)
		})
	}
	all.Wait()
	_, err = file.Close(bg)
	require.NoError(t, err)
	want["c/0/0/mounted"] = ""

	for key, contents := range want {
		for _, g := range gateways {
			g.holds(key, contents)
		}
	}
	left := slices.Sorted(maps.Keys(want))
	s.wantTree(treeOf(left))
	time.Sleep(5 * time.Second) // the mount's registration ends
	for i, g := range gateways {
		all.Go(func() { g.deleteAll(left[i*len(left)/2 : (i+1)*len(left)/2]) })
	}
	all.Wait()
	s.wantTree("")
	memcluster.Check(t, s.w.operator())
}

// roundTrips is a tree that counts its reads. In a bubble the clock then counts those that follow each other.
type roundTrips struct {
	tree
	reads atomic.Int64
}

// roundTrip is the fake time of a read. The cluster's own delays vanish beside it.
const roundTrip = time.Second

func (r *roundTrips) readDir(ctx context.Context, dirs []eggs.InodeID, after string, limit int) ([]found, bool, error) {
	r.reads.Add(1)
	time.Sleep(roundTrip)
	return r.tree.readDir(ctx, dirs, after, limit)
}

// TestListReadsDeepKeysAhead: only one level was read ahead, so a list waited for the lowest directory of each key. And
// it read ahead the neighbours of its prefix, which it never shows.
func TestListReadsDeepKeysAhead(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const chunks = 64
		s := newBubbleStore(t, seed.Get(t))
		s.putChunks(chunks)
		for _, c := range []struct {
			prefix             string
			keys, reads, waits int
		}{
			{prefix: "", keys: chunks, reads: 2 + 2*chunks, waits: 2 + 2*chunks/readsAhead},
			{prefix: "c/1/", keys: 1, reads: 3, waits: 3},
			{prefix: "c/1", keys: 11, reads: 1 + 2*11, waits: 3},
		} {
			counted, began, keys := &roundTrips{tree: now{s.c}}, time.Now(), 0
			cursor, err := openAt(bg, counted, s.bucket, c.prefix, "", listPage)
			require.NoError(t, err)
			require.NoError(t, cursor.walk(query{prefix: c.prefix}, func(string, bool, *found) bool {
				keys++
				return true
			}))
			reads, waits := int(counted.reads.Load()), int(time.Since(began)/roundTrip)
			if keys != c.keys || reads != c.reads || waits > c.waits {
				t.Errorf("%d keys, %d reads, %d waits; want %+v", keys, reads, waits, c)
			}
		}
	})
}

// TestParentSkipsAttributes: each change of a directory cost all keys below it a request for its attributes.
func TestParentSkipsAttributes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newBubbleStore(t, seed.Get(t))
		s.putChunks(1)
		c, err := s.c.Walk(bg, "/bkt/c")
		require.NoError(t, err)
		memcluster.Mkdir(t, s.c, c.ID, "empty")
		want, err := s.c.Walk(bg, "/bkt/c/0/0")
		require.NoError(t, err)
		require.NoError(t, s.c.Rmdir(bg, c.ID, "empty"))
		queries := s.w.Count(wire.MethodShardQuery)
		got, err := s.parent(bg, s.bucket, place{dirs: []string{"c", "0", "0"}})
		if queries = s.w.Count(wire.MethodShardQuery) - queries; got != want.ID || queries != 0 {
			t.Errorf("%v after %d queries, want %v: %v", got, queries, want.ID, err)
		}
	})
}
