package repair_test

import (
	"bytes"
	"cmp"
	"errors"
	"math/rand"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// openFile is a file under construction, and what was written to it.
type openFile struct {
	client.FileWriter
	t    *testing.T
	data []byte
}

func newOpenFile(t *testing.T, c *client.Client) *openFile {
	w, err := c.CreateFile(bg, eggs.Root, "open", client.CreateOptions{})
	require.NoError(t, err)
	f := &openFile{FileWriter: w, t: t}
	f.add(200_000)
	require.NoError(t, f.Save(bg))
	return f
}

func (f *openFile) add(n int) {
	more := make([]byte, n)
	rand.New(rand.NewSource(int64(len(f.data)))).Read(more)
	_, err := f.Write(more)
	require.NoError(f.t, err)
	f.data = append(f.data, more...)
}

func (f *openFile) readBack() {
	f.t.Helper()
	got := make([]byte, len(f.data))
	if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, f.data) {
		f.t.Fatalf("the writer reads other bytes than it wrote: %v", err)
	}
}

func (f *openFile) finish(w *memcluster.World, c *client.Client) {
	f.t.Helper()
	memcluster.Check(f.t, c)
	collected(f.t, c)
	f.readBack()
	f.add(100_000)
	_, err := f.Close(bg)
	require.NoError(f.t, err)
	reads(f.t, c, f.ID(), f.data)
	noLeaks(f.t, w, c)
}

func safetyOf(t *testing.T, c *client.Client, gone ...eggs.DiskID) *wire.Safety {
	t.Helper()
	s, _, err := cut.CountSafety(bg, c, nil, gone)
	require.NoError(t, err)
	return s
}

func disksOfSpan(s *client.BlockSpan) (disks []eggs.DiskID) {
	for _, b := range s.Blocks {
		disks = append(disks, eggs.DiskID(b.Disk))
	}
	return disks
}

// What a job had synced while a node was down was neither counted nor spread until its close. That includes a file
// that was saved before protocol 26, and has had no request since.
func TestOpenFileIsSpreadAndWidened(t *testing.T) {
	needs.Time(t)
	for _, cfg := range []memcluster.Config{
		{Nodes: 3, Disks: 3}, {Nodes: 3, Disks: 2}, {Nodes: 3, Disks: 3, Protocol: wire.OpenFilesVersion - 1},
	} {
		w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(0, 0))
		openNodes(w, c, 2)
		f := newOpenFile(t, c)
		f.readBack()
		w.Protocol = wire.MaxVersion
		if safetyOf(t, c).Incomplete > 0 {
			_, err := c.Shard(bg, f.ID().Shard(), &wire.Verb{Verb: &wire.Verb_AssessSpans{AssessSpans: &wire.AssessSpans{}}})
			require.NoError(t, err)
		}
		unsafe := func() uint64 {
			s := safetyOf(t, c)
			return max(s.AtRisk.GetBytes(), s.BelowPolicy.GetBytes())
		}
		if got := unsafe(); got != 200_000 {
			t.Fatalf("%+v: %d bytes count as unsafe, want 200000", cfg, got)
		}
		openNodes(w, c, 3)
		_, err := newCommand(c).WidenAll(bg)
		require.NoError(t, cmp.Or(err, newCommand(c).SpreadAll(bg)))
		if got := unsafe(); got != 0 {
			t.Fatalf("%+v: %d bytes are still unsafe", cfg, got)
		}
		for _, d := range w.Disks()[:cfg.Disks] {
			d.Lose()
		}
		f.finish(w, c)
	}
}

// All blocks that the writer has cached are replaced, after a scrub, lost disks and drains.
func TestOpenFileIsRebuilt(t *testing.T) {
	needs.Time(t)
	w, c := newLargeWorld(t)
	f := newOpenFile(t, c)
	f.readBack()
	disks := disksOfSpan(spansOf(t, c, f.ID())[0])
	if got := safetyOf(t, c, disks[:3]...).Lost.GetFiles(); got != 1 {
		t.Errorf("%d files would be lost with three disks, want 1", got)
	}
	w.Disk(disks[0]).Corrupt(false)
	m, bad := newCommand(c), uint64(w.Disk(disks[0]).Len())
	require.NoError(t, repair.NewVerifier(c, repair.VerifierConfig{Rate: -1, Bad: m.Report}).All(bg))
	if st, err := m.once([]eggs.DiskID{}); err != nil || st.Blocks != bad {
		t.Errorf("%d of %d corrupt blocks were rebuilt: %v", st.Blocks, bad, err)
	}
	for i, d := range disks {
		w.SetDisk(bg, c, d, []string{"retired", "draining"}[i%2])
		require.NoError(t, newCommand(c).Once(bg, []eggs.DiskID{d}))
		collected(t, c)
		if left, err := repair.RemainingOn(bg, c, []eggs.DiskID{d}); err != nil || left != (repair.Remaining{}) {
			t.Fatalf("disk %v still has %+v: %v", d, left, err)
		}
		w.Disk(d).Lose()
	}
	f.finish(w, c)
}

// The blocks of an uncertified span need not exist, and its writer has yet to name them in its proofs.
func TestUncertifiedSpanIsLeftAlone(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Nodes: 3, Disks: 3}, memcluster.Policy(0, 0))
	f := newOpenFile(t, c)
	openNodes(w, c, 2)
	id, end := uint64(f.ID()), uint64(len(f.data))
	_, err := c.Shard(bg, f.ID().Shard(), &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
		File: id, Cookie: w.Key.Cookie(f.ID()), Offset: end, Size: 1, D: 4, P: 2, Stripes: 1, CellSize: eggs.CellAlign,
		BlockCrcs: make([]uint32, 6), StripeCrcs: []uint32{0},
	}}})
	require.NoError(t, err)
	if got := safetyOf(t, c).AtRisk.GetFiles(); got != 0 {
		t.Errorf("%d files are at risk, want 0", got)
	}
	mark := &wire.Verb{Verb: &wire.Verb_MarkDamaged{MarkDamaged: &wire.MarkDamaged{File: id, Offset: end}}}
	if _, err := c.Shard(bg, f.ID().Shard(), mark); !errors.Is(err, eggs.Conflict) {
		t.Errorf("a change of the uncertified span: %v, want Conflict", err)
	}
	if _, err := c.Open(bg, f.ID()); !errors.Is(err, eggs.Permission) {
		t.Errorf("Open of the unpublished file: %v, want Permission", err)
	}
	memcluster.Check(t, c)
}

// Close published a file although the cluster knew that its first span was lost.
func TestWriterLearnsOfLoss(t *testing.T) {
	for _, cause := range []string{"damage", "lost disks"} {
		for _, more := range []int{0, 10, 200_000} {
			for _, call := range []string{"Save", "Close"} {
				w, c := newLargeWorld(t)
				f := newOpenFile(t, c)
				if cause == "damage" {
					w.LoseContent(c, f.ID(), true)
				} else {
					for _, d := range disksOfSpan(spansOf(t, c, f.ID())[0])[:3] {
						require.NoError(t, f.Save(bg)) // parity still replaces them
						w.SetDisk(bg, c, d, "lost")
					}
				}
				f.add(more)
				var err error
				if call == "Save" {
					err = f.Save(bg)
				} else {
					_, err = f.Close(bg)
				}
				if eggs.KindOf(err) != eggs.IO {
					t.Errorf("%s after %s and %d more bytes: %v, want Kind IO", call, cause, more, err)
				}
			}
		}
	}
}

// An unplugged enclosure must not end a writer, or cost it what it writes meanwhile.
func TestWriterOutlastsAbsentDisks(t *testing.T) {
	w, c := newLargeWorld(t)
	f := newOpenFile(t, c)
	disks := disksOfSpan(spansOf(t, c, f.ID())[0])[:3]
	for _, state := range []string{"absent", ""} {
		for _, d := range disks {
			w.SetDisk(bg, c, d, state)
		}
		f.add(200_000)
		require.NoError(t, f.Flush())
		f.add(10)
		require.NoError(t, f.Save(bg))
	}
	f.finish(w, c)
}

// The close of a synced file failed once its disks were absent, and the intact file got no name.
func TestCloseWithAbsentDisks(t *testing.T) {
	w, c := newLargeWorld(t)
	f := newOpenFile(t, c)
	require.NoError(t, f.Save(bg))
	for _, d := range disksOfSpan(spansOf(t, c, f.ID())[0])[:3] {
		w.SetDisk(bg, c, d, "absent")
	}
	_, err := f.Close(bg)
	require.NoError(t, err)
}
