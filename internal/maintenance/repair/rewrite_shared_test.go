package repair_test

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// predictedRewrite rewrites some paths together, and fails unless a dry run has predicted the totals and the files that
// fail.
func predictedRewrite(t *testing.T, c *client.Client, paths ...string) (repair.RewriteStats, map[string]error) {
	t.Helper()
	run := func(dry bool) (repair.RewriteStats, map[string]error) {
		var mu sync.Mutex
		failed := make(map[string]error)
		onFailure := func(p string, _ bool, err error) {
			mu.Lock()
			defer mu.Unlock()
			failed[p] = err
		}
		r := repair.NewRewriter(newWorker(c), repair.RewriteConfig{Client: c, DryRun: dry, Failed: onFailure})
		require.NoError(t, errors.Join(r.RunAll(bg, paths)...))
		return r.Stats(), failed
	}
	dry, wouldFail := run(true)
	stats, failed := run(false)
	if !reflect.DeepEqual(dry, stats) || !maps.EqualFunc(wouldFail, failed, func(_, _ error) bool { return true }) {
		t.Errorf("%v: the run did %+v, %v; the dry run said %+v, %v", paths, stats, failed, dry, wouldFail)
	}
	return stats, failed
}

// wantFailed fails unless exactly these paths have failed, each with an error that contains the text.
func wantFailed(t *testing.T, failed map[string]error, text string, paths ...string) {
	t.Helper()
	for _, p := range paths {
		if !strings.Contains(fmt.Sprint(failed[p]), text) {
			t.Errorf("%s: %v, want %q", p, failed[p], text)
		}
	}
	if len(failed) != len(paths) {
		t.Errorf("failed: %v, want %v", failed, paths)
	}
}

// copiedFile is /keep/f of two spans, and its copy /scratch/f.
type copiedFile struct {
	keep, scratch, original, copy eggs.InodeID
}

func newCopiedFile(t *testing.T, c *client.Client) (x copiedFile) {
	t.Helper()
	x.keep, x.scratch = memcluster.Mkdir(t, c, eggs.Root, "keep"), memcluster.Mkdir(t, c, eggs.Root, "scratch")
	x.original = memcluster.Put(t, c, x.keep, "f", 2<<16)
	x.copy = copyOf(t, c, x.original, x.scratch, "f")
	return x
}

// TestRewriteOfCopy: a copy that was rewritten from 4+2 to 7+2 took its original along, and the other directory's next
// rewrite converted both back. A refusal came after the upload, and the dry run did not predict it.
func TestRewriteOfCopy(t *testing.T) {
	needs.Time(t)
	w, c := newLargeWorld(t)
	x := newCopiedFile(t, c)
	blocks := w.Blocks()
	for _, parity := range [][2]uint32{{7, 2}, {4, 1}, {10, 4}, {2, 2}} {
		setParity(t, c, x.scratch, parity[0], parity[1])
		_, failed := predictedRewrite(t, c, "/scratch")
		wantFailed(t, failed, "outside the given paths", "/scratch/f")
		_, failed = predictedRewrite(t, c, "/")
		wantFailed(t, failed, "with /keep/f, whose policy", "/scratch/f")
	}
	setParity(t, c, x.keep, 7, 2)
	_, failed := predictedRewrite(t, c, "/keep")
	wantFailed(t, failed, "--reflink=never", "/keep/f")
	if wantParity(t, c, "4+2", x.original, x.copy); w.Blocks() != blocks {
		t.Errorf("refused rewrites have uploaded %d blocks", w.Blocks()-blocks)
	}

	setParity(t, c, x.scratch, 7, 2)
	stats, failed := predictedRewrite(t, c, "/keep", "/scratch", "/keep/f")
	if wantFailed(t, failed, ""); stats.Examined != 2 || stats.Rewritten != 2 || stats.Spans != 2 {
		t.Errorf("%+v, want 2 files and 2 spans", stats)
	}
	wantParity(t, c, "7+2", x.original, x.copy)

	setParity(t, c, x.scratch, 7, 3)
	for _, spans := range []uint64{2, 0} {
		stats, failed = predictedRewrite(t, c, "/")
		if wantFailed(t, failed, "with /scratch/f", "/keep/f"); stats.Spans != spans {
			t.Errorf("%+v, want %d spans", stats, spans)
		}
	}
	wantParity(t, c, "7+3", x.original, x.copy)
	noLeaks(t, w, c)
}

// TestRewriteOfNarrowCopy: a copy whose policy matched a narrow span kept its original from being widened.
func TestRewriteOfNarrowCopy(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	openNodes(w, c, 2)
	x := newCopiedFile(t, c)
	setParity(t, c, x.scratch, 2, 2)
	_, failed := predictedRewrite(t, c, "/scratch")
	wantFailed(t, failed, "outside the given paths", "/scratch/f")
	if s := spansOf(t, c, x.original)[0]; s.Want.String() != "4+2" {
		t.Errorf("the original is %s and wants %s", s.Parity, s.Want)
	}
	independent := copyOf(t, c, x.original, x.scratch, "g") // widening would give it more data blocks than it asks for
	wantParity(t, c, "2+2", independent)
}

// TestAddedParityKeepsSpread: 1+2 on three nodes survives the loss of two, and 1+3 on two nodes does not.
func TestAddedParityKeepsSpread(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	setParity(t, c, eggs.Root, 1, 2)
	x := newCopiedFile(t, c)
	setParity(t, c, x.scratch, 1, 3)
	openNodes(w, c, 2)
	_, failed := predictedRewrite(t, c, "/scratch")
	wantFailed(t, failed, "fewer failure domains", "/scratch/f")
	wantParity(t, c, "1+2", x.original)
}

// TestRewriteOfDeletedHolder: the copies of a deleted file could not lose parity, which blocked a drain. So would the
// spans that the deleted file keeps although no copy uses them.
func TestRewriteOfDeletedHolder(t *testing.T) {
	needs.Time(t)
	w, c := newLargeWorld(t)
	source, data := putBytes(t, c, "source", 3<<16)
	part, err := c.Create(bg, eggs.Root, "part", client.CreateOptions{Beside: source})
	require.NoError(t, err)
	first := share.Extent{Size: 2 << 16, Holder: source}
	require.NoError(t, part.(share.Writer).Share(&share.Source{ID: source}, first))
	_, err = part.Close(bg)
	require.NoError(t, err)
	require.NoError(t, c.Unlink(bg, eggs.Root, "source", 0))
	collected(t, c)
	setParity(t, c, eggs.Root, 2, 1)

	open, err := c.Retain(bg, part.ID())
	require.NoError(t, err)
	_, failed := predictedRewrite(t, c, "/")
	wantFailed(t, failed, "or open", "/part")
	open.Abort()
	wait.Until(t, "the retained version is collected", func() bool {
		collected(t, c)
		_, failed = rewrite(t, repair.RewriteConfig{Client: c, DryRun: true}, "/")
		return len(failed) == 0
	})

	stats, failed := predictedRewrite(t, c, "/part")
	wantFailed(t, failed, "")
	if collected(t, c); stats.Rewritten != 1 || w.Blocks() != 3*3 {
		t.Errorf("%+v left %d blocks, want three spans of 2+1", stats, w.Blocks())
	}
	reads(t, c, part.ID(), data[:first.Size])
	noLeaks(t, w, c)
}

// TestRewriteOfManyCopies: a walk that can't keep all sharing files in memory still processes each once, with its
// old versions.
func TestRewriteOfManyCopies(t *testing.T) {
	needs.Time(t)
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	ids := []eggs.InodeID{memcluster.Put(t, c, eggs.Root, "plain", 1<<16)}
	for i, dir := 0, eggs.Root; i < 3; i++ {
		memcluster.Apart(t, c, dir)
		dir = memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint(i))
		old := memcluster.Put(t, c, dir, "f", 2<<16)
		ids = append(ids, old, copyOf(t, c, old, dir, "f"))
	}
	setParity(t, c, eggs.Root, 2, 1)
	for _, dry := range []bool{true, false} {
		onFailure := func(p string, _ bool, err error) { t.Error(p, err) }
		r := repair.NewRewriter(newWorker(c), repair.RewriteConfig{Client: c, DryRun: dry, Failed: onFailure})
		r.SetMaxDeferred(1)
		require.NoError(t, r.Run(bg, "/"))
		if s := r.Stats(); s.Examined != 7 || s.Rewritten != 7 || s.Spans != 7 {
			t.Errorf("dry run: %v: %+v, want 7 files and spans", dry, s)
		}
	}
	wantParity(t, c, "2+1", ids...)
}

// TestProvisionalCopy: the automatic rewrite gave a shared span the policy of whichever file it found first, or
// recorded that one of them had chosen to have no parity.
func TestProvisionalCopy(t *testing.T) {
	for _, x := range []struct {
		d, p uint32 // of the copy; 0: as the original
		want string
	}{{0, 0, "4+2"}, {1, 0, "1+2"}, {2, 3, "1+3"}} {
		w := memcluster.New(t, memcluster.Config{})
		c := w.Client()
		early := earlyClient(t, w, 1)
		f := newCopiedFile(t, early)
		if setParity(t, c, eggs.Root, 4, 2); x.d > 0 {
			setParity(t, c, f.scratch, x.d, x.p)
		}
		_, failed := rewrite(t, repair.RewriteConfig{Client: c, Provisional: true}, "/")
		wantFailed(t, failed, "")
		wantParity(t, c, x.want, f.original, f.copy)
	}
}

// TestDryRunOfLostFile: the dry run promised to rewrite a file that is known to be lost.
func TestDryRunOfLostFile(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	id, _ := putBytes(t, c, "f", 60_000)
	span := spansOf(t, c, id)[0]
	for _, b := range span.Blocks[:3] {
		w.Disk(eggs.DiskID(b.Disk)).Lose()
	}
	_, err := c.Shard(bg, id.Shard(), &wire.Verb{Verb: &wire.Verb_MarkDamaged{
		MarkDamaged: &wire.MarkDamaged{File: uint64(id), Damaged: span.BlockIDs()[:3]},
	}})
	require.NoError(t, err)
	setParity(t, c, eggs.Root, 2, 1)
	if stats, _ := predictedRewrite(t, c, "/"); stats.Failed != 1 {
		t.Errorf("%+v", stats)
	}
}
