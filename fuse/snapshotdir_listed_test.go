package fuse

import (
	"fmt"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// A listing of a past time answers one lookup of each file, for a short while.
func TestPastListingAnswersLookups(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var c Config
		c.setDefaults()
		w := memcluster.New(t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")})
		api := w.Client()
		f := newFileSystem(c, api, api, false)
		defer f.vfs.Close()
		const files = 100
		for i := range files {
			memcluster.Put(t, api, eggs.Root, fmt.Sprint(i), i)
		}
		time.Sleep(time.Minute)
		look := func(parent uint64, name string) (out gofuse.EntryOut) {
			if st := f.Lookup(nil, &gofuse.InHeader{NodeId: parent}, name, &out); !st.Ok() {
				t.Fatalf("%s: %v", name, st)
			}
			return out
		}
		dir := look(look(gofuse.FUSE_ROOT_ID, snapshotDirName).NodeId, "5s").NodeId
		list := func() {
			_, _, err := (&snapshotListing{fs: f, dir: f.snapshots.get(dir), node: dir}).list(t.Context(), 0)
			require.NoError(t, err)
		}
		statAll := func(when string, queriesEach int) {
			before := w.Count(wire.MethodShardQuery)
			for i := range files {
				if size := look(dir, fmt.Sprint(i)).Size; size != uint64(i) {
					t.Fatalf("%s: file %d has %d bytes", when, i, size)
				}
			}
			if n := w.Count(wire.MethodShardQuery) - before; n < queriesEach*files || n > queriesEach*files+2 {
				t.Errorf("%s: %d queries for %d files", when, n, files)
			}
		}
		list()
		statAll("after a listing", 0)
		statAll("again", 1)
		list()
		time.Sleep(listedTime)
		statAll("late", 1)
	})
}
