package spool

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// spanStore is a shard whose files share spans of up to 1 MiB.
type spanStore struct {
	files  map[eggs.InodeID]*spanFile
	shared int64
}

func (s *spanStore) Create(eggs.InodeID) (Writer, error) { return s.create(), nil }

func (s *spanStore) create() *spanFile {
	id := eggs.Root + 1
	for id.Shard() != eggs.Root.Shard() || s.files[id] != nil {
		id++
	}
	s.files[id] = &spanFile{store: s, id: id, bounds: []int64{0}}
	return s.files[id]
}

type spanFile struct {
	Writer
	store  *spanStore
	id     eggs.InodeID
	data   []byte
	bounds []int64 // of its spans
}

func (w *spanFile) ID() eggs.InodeID               { return w.id }
func (w *spanFile) Size() int64                    { return int64(len(w.data)) }
func (w *spanFile) Source() (*share.Source, error) { return &share.Source{ID: w.id}, nil }
func (w *spanFile) CanShare(share.Extent) bool     { return true }
func (w *spanFile) Flush() error                   { return nil }
func (w *spanFile) Abort()                         { w.data = nil }
func (w *spanFile) WriteZeros(n int64) error       { return writeAll(w, make([]byte, n)) }

func (w *spanFile) ReadAt(p []byte, off int64) (int, error) { return copy(p, w.data[off:]), nil }

func (w *spanFile) Write(p []byte) (int, error) {
	w.data = append(w.data, p...)
	for end := slices.Max(w.bounds) + mib; end <= w.Size(); end += mib {
		w.bounds = append(w.bounds, end)
	}
	return len(p), nil
}

func (w *spanFile) EndSpan() error {
	w.bounds = slices.Compact(append(w.bounds, w.Size()))
	return nil
}

func (w *spanFile) Extents(src *share.Source, in []share.Range) (all []share.Extent, _ error) {
	bounds := w.store.files[src.ID].bounds
	for _, r := range in {
		i, _ := slices.BinarySearch(bounds, r.Offset)
		j, _ := slices.BinarySearch(bounds, r.End()+1)
		if i < j-1 {
			all = append(all, share.Extent{Offset: bounds[i], Size: bounds[j-1] - bounds[i]})
		}
	}
	return all, nil
}

func (w *spanFile) Share(src *share.Source, x share.Extent) error {
	w.store.shared += x.Size
	return writeAll(w, w.store.files[src.ID].data[x.Offset:x.End()])
}

// TestSendSharesCurrentBytes: after any changes, uploads and replays, Send produces what Read returns, and Release ends
// all writers. Read does not use pieces, and TestReplay checks it.
func TestSendSharesCurrentBytes(t *testing.T) {
	noise := make([]byte, 16*mib)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	var shared int64
	for s := range seed.Runs(t, seed.Sample(t, 3, 12)) {
		r, store := rand.New(rand.NewPCG(s, 0)), &spanStore{files: map[eggs.InodeID]*spanFile{}}
		random := func(least int) []byte { return noise[r.IntN(8*mib):][:least+1+r.IntN(mib)] }
		f, c := New(&Limits{SpillDir: t.TempDir(), SpillMax: 1 << 30}), Changes{}
		f.SeparateHoles(store)
		stream := store.create()
		write := func(p []byte, off int64, appends bool) {
			require.NoError(t, f.Write(p, off, func() (Writer, error) { return stream, nil }))
			c.Write(off, int64(len(p)), appends)
		}
		write(random(minRun), r.Int64N(2)*(minSeparateHole+1), r.IntN(2) == 0)
		require.NoError(t, f.ToOverlay())
		f.AdoptWriter(stream)
		var versions []Writer
		for step := range 12 {
			switch off := 1 + r.Int64N(f.Size()); r.IntN(8) {
			case 0:
				write(random(r.IntN(2)*minRun), off, false)
			case 1:
				write(random(minRun), f.Size(), r.IntN(2) == 0)
			case 2:
				require.NoError(t, f.Zero(off&^(blockSize-1), mib))
				c.Zero(off&^(blockSize-1), mib)
			case 3:
				for _, size := range []int64{off, off + r.Int64N(minRun)} {
					require.NoError(t, f.Truncate(size))
					c.Truncate(size)
				}
			case 4, 5:
				require.NoError(t, f.UploadAhead(&c, eggs.Root, store))
			default:
				theirs := store.create()
				versions = append(versions, theirs)
				require.NoError(t, writeAll(theirs, random(r.IntN(6*mib))))
				f.Replay(&c, streamBase{Writer: theirs}, theirs.Size())
			}
			want, w := make([]byte, f.Size()), store.create()
			w.data = make([]byte, 0, f.Size())
			_, err := f.Read(want, 0)
			require.NoError(t, err)
			require.NoError(t, f.Send(w))
			if !bytes.Equal(w.data, want) {
				t.Fatalf("seed %d, step %d: the content differs; %d bytes, want %d", s, step, w.Size(), len(want))
			}
			w.Abort()
		}
		f.Release()
		for _, w := range store.files {
			if w.data != nil && !slices.Contains(versions, Writer(w)) {
				t.Errorf("seed %d: a writer of %d bytes is left", s, w.Size())
			}
		}
		shared += store.shared
	}
	if shared == 0 {
		t.Error("nothing was shared")
	}
}
