package fsck_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testnode"
	"eggsfs/internal/testing/testtree"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// world is a cluster of one real node with eight disks.
type world struct {
	testing.TB
	ctx  context.Context
	c    *client.Client
	data string
	stop func()
	step uint32 // of the transaction that plants faults

	filesOnly bool // every block has a file
}

// start leaves some directories and files there: small ones, and ones that have blocks.
func start(t testing.TB) *world { return startWith(t, false) }

func startWith(t testing.TB, filesOnly bool) *world {
	w := &world{TB: t, ctx: t.Context(), data: t.TempDir(), filesOnly: filesOnly}
	w.open()
	for d := range 4 {
		dir := w.mkdir(eggs.Root, fmt.Sprint("dir", d))
		for f := range 6 {
			w.file(dir, fmt.Sprint("file", f), f%3*50_000+10)
		}
	}
	return w
}

func (w *world) config() node.Config {
	cfg := testnode.Config(w.data, 8)
	cfg.TestDisks.BlockFiles = w.filesOnly
	return cfg
}

// open starts the node of the data folder. What stop ends may be opened again.
func (w *world) open() {
	w.Helper()
	n := testnode.Start(w, w.config())
	c, err := client.Open(w.ctx, client.Config{
		Addrs: []string{n.Addr()}, KeyFile: filepath.Join(w.data, "cluster.key"),
	})
	w.must(err)
	w.Cleanup(func() { c.Close() })
	w.c, w.stop = c, func() {
		c.Close()
		n.Close()
	}
}

func (w *world) must(err error) {
	w.Helper()
	require.NoError(w, err)
}

func (w *world) mkdir(dir eggs.InodeID, name string) eggs.InodeID {
	w.Helper()
	return memcluster.Mkdir(w, w.c, dir, name)
}

func (w *world) file(dir eggs.InodeID, name string, size int) eggs.InodeID {
	w.Helper()
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(data) // it never fails
	return testtree.Write(w.ctx, w, w.c, dir, name, data, client.CreateOptions{Mode: 0o644})
}

// plant has a shard run one of the coordinator's verbs, of a transaction that the coordinator does not know.
func (w *world) plant(shard eggs.ShardID, v *wire.Verb) {
	w.Helper()
	w.step++
	r, err := w.c.Fenced().Do(w.ctx, &wire.ShardRequest{
		Shard: uint32(shard), Fence: &wire.Fence{Transaction: 1 << 40, Step: w.step}, Verbs: []*wire.Verb{v},
	})
	w.must(err)
	w.must(r.Error.AsError())
}

func (w *world) edge(dir eggs.InodeID, name string, target eggs.InodeID) {
	w.Helper()
	w.plant(dir.Shard(), &wire.Verb{Verb: &wire.Verb_CreateEdge{
		CreateEdge: &wire.CreateEdge{
			Dir: uint64(dir), Name: name, Target: uint64(target), Usage: &wire.Usage{Bytes: 10}, // as w.file(…, 10) makes it
		},
	}})
}

func (w *world) lock(dir eggs.InodeID, name string) {
	w.Helper()
	w.plant(dir.Shard(), &wire.Verb{Verb: &wire.Verb_LockEdge{LockEdge: &wire.LockEdge{Dir: uint64(dir), Name: name}}})
}

func (w *world) inode(id, owner eggs.InodeID) {
	w.Helper()
	w.plant(id.Shard(), &wire.Verb{Verb: &wire.Verb_CreateDirectory{
		CreateDirectory: &wire.CreateDirectory{Id: uint64(id), Owner: uint64(owner), Mode: 0o755},
	}})
}

func (w *world) check(repair bool) *fsck.Report {
	w.Helper()
	last := 0.0
	r, err := fsck.Run(w.ctx, fsck.Config{Client: w.c, Repair: repair, Progress: func(done float64) {
		if done <= last || done > 1 {
			w.Errorf("the progress went from %v to %v", last, done)
		}
		last = done
	}})
	w.must(err)
	if last < 0.9 {
		w.Errorf("at the end the progress was %v", last)
	}
	return r
}

// faults are a report's faults, as "invariant count what".
func faults(r *fsck.Report) (all []string) {
	for _, f := range r.Faults {
		all = append(all, fmt.Sprint(f.Invariant, " ", f.Count, " ", f.What))
	}
	return all
}

func dirID(n uint64) eggs.InodeID { return eggs.MakeInodeID(eggs.KindDirectory, 1<<40+n) }

// TestTree plants each fault that only several groups together can show, one after the other: a check that
// can't fail proves nothing.
func TestTree(t *testing.T) {
	needs.Time(t)
	w := start(t)
	r := w.check(false)
	if r.Found() > 0 || len(r.Unchecked) > 0 || r.Files != 24 || r.Directories != 5 || r.Disks != 8 {
		t.Fatalf("a new cluster: %+v %v", r, faults(r))
	}
	for i, c := range []struct {
		say   string
		plant func(dir eggs.InodeID)
		want  []string
	}{
		{"a file without a name", func(dir eggs.InodeID) {
			w.file(dir, "x", 10)
			w.lock(dir, "x")
			w.plant(dir.Shard(), &wire.Verb{Verb: &wire.Verb_UnlockEdge{
				UnlockEdge: &wire.UnlockEdge{Dir: uint64(dir), Name: "x", Moved: true},
			}})
		}, []string{"6 1 files without a name"}},
		{"a file with a name in two directories", func(dir eggs.InodeID) {
			w.edge(w.mkdir(dir, "other"), "y", w.file(dir, "x", 10))
		}, []string{"6 1 files with two owning names"}},
		{"a name of a file that is not there", func(dir eggs.InodeID) {
			id := eggs.MakeInodeID(eggs.KindFile, 1<<40)
			for id.Shard() == dir.Shard() {
				id++
			}
			w.edge(dir, "x", id)
		}, []string{"7 1 names that point to nothing"}},
		{"a directory without a name", func(dir eggs.InodeID) { w.inode(dirID(1), dir) }, []string{
			"8 1 directories without a name", "10 1 directories whose parent the coordinator has wrong",
		}},
		{"a second name in the owner", func(dir eggs.InodeID) {
			w.edge(dir, "y", w.mkdir(dir, "x"))
		}, []string{"8 1 directories with two names"}},
		{"a name in another directory than the owner", func(dir eggs.InodeID) {
			other := w.mkdir(dir, "other")
			memcluster.Apart(t, w.c, other)
			w.edge(other, "y", w.mkdir(dir, "x"))
		}, []string{"8 1 directories in another than their owner"}},
		{"a removed directory that is still named", func(dir eggs.InodeID) {
			x := w.mkdir(dir, "x")
			w.plant(x.Shard(), &wire.Verb{Verb: &wire.Verb_RemoveOwner{
				RemoveOwner: &wire.RemoveOwner{Dir: uint64(x), Time: 1},
			}})
		}, []string{
			"8 1 removed directories with a name", "10 1 directories that only the coordinator knows",
			"13 1 removed directories that no past name leads to",
		}},
		{"two directories in each other", func(eggs.InodeID) {
			w.inode(dirID(2), dirID(3))
			w.inode(dirID(3), dirID(2))
			w.edge(dirID(2), "three", dirID(3))
			w.edge(dirID(3), "two", dirID(2))
		}, []string{
			"9 2 directories out of the root's reach", "10 2 directories whose parent the coordinator has wrong",
		}},
		{"a directory of which its parent has another count", func(dir eggs.InodeID) {
			x := w.mkdir(dir, "x")
			_, err := w.c.Shard(w.ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_ReportUsage{ReportUsage: &wire.ReportUsage{
				Dir: uint64(dir), Child: uint64(x), Usage: &wire.Usage{Files: 7, Stamp: 1},
			}}})
			w.must(err)
		}, []string{"46 1 directories of which their parent has another count"}},
		{"a lock without its transaction", func(dir eggs.InodeID) {
			w.file(dir, "x", 10)
			w.lock(dir, "x")
		}, []string{"12 1 names locked for ever"}},
	} {
		dir := w.mkdir(eggs.Root, fmt.Sprint("plant", i))
		memcluster.Apart(t, w.c, dir) // a shard sees by itself what is wrong within it
		c.plant(dir)
		before := r
		r = w.check(false)
		known := grown(before, r)
		if len(known) != len(c.want) || slices.ContainsFunc(c.want, func(s string) bool { return !known[s] }) {
			t.Errorf("%s: %v, want %q", c.say, known, c.want)
		}
	}
}

// grown are the faults that a report has more than the one before.
func grown(before, after *fsck.Report) map[string]bool {
	was, more := map[string]int{}, map[string]bool{}
	for _, f := range before.Faults {
		was[f.What] = f.Count
	}
	for _, f := range after.Faults {
		if n := f.Count - was[f.What]; n != 0 {
			more[fmt.Sprint(f.Invariant, " ", n, " ", f.What)] = true
		}
	}
	return more
}

// collect frees what is no longer kept.
func (w *world) collect() {
	w.Helper()
	_, err := gc.NewCollector(gc.Config{Client: w.c}).CollectAll(w.ctx)
	w.must(err)
}

// blockFiles lists the files of blocks on all disks.
func (w *world) blockFiles() []string {
	files, err := filepath.Glob(filepath.Join(w.data, "blocks", "*", "blocks", "*", "*"))
	w.must(err)
	slices.Sort(files)
	return files
}

// blocksOfNewFile makes a file, and lists the files of its blocks.
func (w *world) blocksOfNewFile(dir eggs.InodeID, name string) []string {
	before := w.blockFiles()
	w.file(dir, name, 60_000)
	return slices.DeleteFunc(w.blockFiles(), func(f string) bool { return slices.Contains(before, f) })
}

// TestBlocks takes blocks from disks and puts others there. Repair fixes that; what is beyond parity is reported, and
// stays lost.
func TestBlocks(t *testing.T) {
	needs.Time(t)
	w := startWith(t, true)
	dir := w.mkdir(eggs.Root, "d")
	w.must(w.c.SetPolicy(w.ctx, dir, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	before := w.blockFiles()
	leak := w.blocksOfNewFile(dir, "gone")[0]
	bytesOf, err := os.ReadFile(leak)
	w.must(err)
	w.must(w.c.Unlink(w.ctx, dir, "gone", 0))
	w.collect()
	w.must(os.WriteFile(leak, bytesOf, 0o600))
	w.must(os.Remove(before[0]))
	short := before[len(before)-1]
	w.must(os.Truncate(short, 5000))

	r := w.check(false)
	want := []string{"21 2 missing or cut-off blocks", "24 1 leaked blocks"}
	if got := faults(r); !slices.Equal(got, want) {
		t.Fatalf("%v, want %v", got, want)
	}
	if !strings.Contains(strings.Join(r.Faults[1].Examples, ""), filepath.Base(leak)) {
		t.Errorf("the leaked block %s is not named: %v", leak, r.Faults[1].Examples)
	}
	for _, e := range r.Faults[0].Examples {
		if !strings.Contains(e, ": /dir") {
			t.Errorf("a missing block without the path of its file: %s", e)
		}
	}
	// The check has reported the missing blocks, so the node may have rebuilt them by now. The leak is left to repair.
	if r := w.check(true); r.Repaired() != r.Found() || !slices.Contains(faults(r), want[1]) || len(r.Unchecked) > 0 {
		t.Fatalf("repair: %d of %v, unchecked: %q", r.Repaired(), faults(r), r.Unchecked)
	}
	w.collect() // the blocks that were replaced
	if r := w.check(false); r.Found() > 0 {
		t.Fatalf("after the repair: %v", faults(r))
	}
	if _, err := os.Stat(leak); err == nil {
		t.Error("the leaked block is still there")
	}
	for _, f := range w.blockFiles() {
		w.must(os.Remove(f))
	}
	r = w.check(false)
	if got := faults(r); len(got) != 2 || !strings.HasSuffix(got[1], "content lost") {
		t.Errorf("all blocks gone: %v", got)
	}
}

// TestSegments: a new cluster keeps small blocks in segments. Their index can be deleted; the blocks of deleted
// segments are found missing, and are rebuilt.
func TestSegments(t *testing.T) {
	needs.Time(t)
	w := start(t)
	segments, err := filepath.Glob(filepath.Join(w.data, "blocks", "*", "segments", "*"))
	if err != nil || len(segments) == 0 || len(w.blockFiles()) > 0 {
		t.Fatal(segments, w.blockFiles(), err)
	}
	blocks := w.check(false).Blocks
	w.stop()
	w.must(os.Remove(segments[0]))
	w.must(os.RemoveAll(filepath.Join(filepath.Dir(segments[len(segments)-1]), "..", "index")))
	w.open()
	if r := w.check(true); r.Repaired() != r.Found() || len(r.Unchecked) > 0 {
		t.Fatalf("repaired %d of %v, unchecked: %q", r.Repaired(), faults(r), r.Unchecked)
	}
	w.collect() // the blocks that were replaced
	if r := w.check(false); r.Found() > 0 || r.Blocks != blocks {
		t.Fatalf("%d of %d blocks: %v", r.Blocks, blocks, faults(r))
	}
}

// TestRebuild: a missing block counts as repaired whether fsck or a node rebuilds it.
func TestRebuild(t *testing.T) {
	needs.Time(t)
	w := startWith(t, true)
	dir := w.mkdir(eggs.Root, "d")
	for _, nodeFirst := range []bool{false, true} {
		w.must(os.Remove(w.blocksOfNewFile(dir, fmt.Sprint(nodeFirst))[0]))
		r, err := fsck.Run(w.ctx, fsck.Config{Client: w.c, Repair: true, Progress: func(done float64) {
			if nodeFirst && done >= 0.98 { // all shards are checked, and fsck has rebuilt nothing yet
				nodeFirst = false
				wait.Until(t, "the node rebuilds the block", func() bool { return w.check(false).Found() == 0 })
			}
		}})
		w.must(err)
		if r.Found() != 1 || r.Repaired() != 1 || len(r.Unchecked) > 0 || nodeFirst {
			t.Errorf("repaired %d of %v, unchecked: %q", r.Repaired(), faults(r), r.Unchecked)
		}
	}
}

// TestUnreachable: what can't be checked is no fault, but the report says that it was not checked.
func TestUnreachable(t *testing.T) {
	needs.Time(t)
	w := start(t)
	disk := filepath.Join(w.data, "blocks", "03")
	w.must(os.RemoveAll(filepath.Join(disk, "blocks")))
	w.must(os.WriteFile(filepath.Join(disk, "blocks"), nil, 0o600)) // where a folder should be
	r := w.check(false)
	if r.Found() > 0 || len(r.Unchecked) != 1 || !strings.HasPrefix(r.Unchecked[0], "disk ") || r.Disks != 7 {
		t.Errorf("one disk of eight can't be listed: %+v %v", r, faults(r))
	}
}

// TestRetired: blocks on retired disks are rebuilt, so they are no fault; but not when a span has lost more of them
// than its parity makes up for, which must never pass as clean. Blocks of retired disks that are still served can be
// read, and were reported as lost content.
func TestRetired(t *testing.T) {
	needs.Time(t)
	w := startWith(t, true)
	facts, err := w.c.QueryCDC(w.ctx, &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
	w.must(err)
	const maskRetired = 4
	for _, d := range facts.GetFacts().GetDisks() {
		_, err := w.c.CDC(w.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
			Disk: &wire.DiskFact{Id: d.Id, Node: d.Node, Retired: true}, Mask: maskRetired,
		}}})
		w.must(err)
	}
	if got := faults(w.check(false)); len(got) != 0 {
		t.Errorf("all disks are retired, and served: %v", got)
	}
	disks, err := filepath.Glob(filepath.Join(w.data, "blocks", "*", "blocks"))
	w.must(err)
	for _, d := range disks {
		w.must(os.RemoveAll(d))
	}
	if got := faults(w.check(false)); len(got) != 1 || !strings.HasSuffix(got[0], "content lost") {
		t.Errorf("all disks are retired, and their blocks are gone: %v", got)
	}
}

// TestBusy checks again and again while clients make, move and remove things: what is half done is no fault.
func TestBusy(t *testing.T) {
	needs.Time(t)
	w := start(t)
	ctx, cancel := context.WithCancel(w.ctx)
	var wg sync.WaitGroup
	var done atomic.Int64
	for i := range 4 {
		a, b := w.mkdir(eggs.Root, fmt.Sprint("a", i)), w.mkdir(eggs.Root, fmt.Sprint("b", i))
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				name := fmt.Sprint("x", n%3)
				if d, err := w.c.Mkdir(ctx, a, name, client.CreateOptions{Mode: 0o755}); err == nil {
					f, err := w.c.Create(ctx, d.ID, "f", client.CreateOptions{Mode: 0o644})
					if err != nil {
						continue
					}
					f.Write(bytes.Repeat([]byte{byte(n)}, 30_000))
					f.Close(ctx)
					w.c.Rename(ctx, d.ID, "f", b, name, false)
				}
				w.c.Rename(ctx, a, name, b, "moved", false) // a directory, to another parent
				w.c.Rename(ctx, b, "moved", a, name, false)
				if w.c.Rmdir(ctx, a, name) == nil {
					done.Add(1)
				}
				if n%2 == 0 {
					w.c.Unlink(ctx, b, name, 0)
				}
			}
		})
	}
	const enough = 10 // directories made, moved and removed, or nothing is shown
	limit := time.Now().Add(3 * time.Minute)
	for i := 0; i < 12 || done.Load() < enough && time.Now().Before(limit); i++ {
		if r := w.check(false); r.Found() > 0 || len(r.Unchecked) > 0 {
			t.Errorf("while clients work: %v %+v", faults(r), r)
		}
	}
	cancel()
	wg.Wait()
	if n := done.Load(); n < enough {
		t.Fatalf("only %d rounds were done meanwhile", n)
	}
}
