package manifest

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"eggsfs/internal/maintenance/storecopy/objects"
)

// A part begins at one path in meanPartEntries, which its hash selects, so a new entry moves no other boundary. It
// also ends after partBytes. Smaller parts make a change cheaper, and the index longer.
const (
	meanPartEntries = 1024
	partBytes       = 512 << 10
)

// Writer builds a manifest from entries and from finished parts.
type Writer struct {
	store   objects.Store
	stored  map[string]bool // by sum
	kept    Parts           // the finished parts that no entry has passed yet
	parts   Parts
	open    Part
	text    []byte // of open
	packer  *gzip.Writer
	uploads []objects.Upload
}

// NewWriter begins a manifest that has the parts kept. No entry may fall between two entries of one of those.
func NewWriter(s objects.Store, kept Parts) *Writer {
	return &Writer{store: s, stored: map[string]bool{}, kept: kept, packer: gzip.NewWriter(nil)}
}

// Share tells the writer of a manifest in the store. Its objects are not written again, which could truncate them.
func (w *Writer) Share(sum string, parts Parts) {
	w.stored[sum] = true
	for _, p := range parts {
		w.stored[p.Sum] = true
	}
}

// Add adds the next entry.
func (w *Writer) Add(ctx context.Context, e *Entry) error {
	for len(w.kept) > 0 && Compare(w.kept[0].First, e.Path) < 0 {
		w.endPart()
		w.parts = append(w.parts, w.kept[0])
		w.kept = w.kept[1:]
	}
	hash := sha256.Sum256([]byte(e.Path))
	if binary.BigEndian.Uint32(hash[:])%meanPartEntries == 0 || len(w.text) >= partBytes {
		w.endPart()
	}
	if w.open.Entries == 0 {
		w.open.First = e.Path
	}
	line, _ := json.Marshal(e) // no field can fail
	w.text = append(append(w.text, line...), '\n')
	w.open.Entries++
	if e.HasObject() {
		w.open.Objects++
		w.open.Bytes += e.Size
	}
	if e.Problem != "" {
		w.open.Problems++
	}
	if len(w.uploads) < partsPerCall {
		return nil
	}
	return w.flush(ctx)
}

func (w *Writer) endPart() {
	w.parts = w.withOpenPart()
	w.open, w.text = Part{}, w.text[:0]
}

func (w *Writer) withOpenPart() Parts {
	if w.open.Entries == 0 {
		return w.parts
	}
	w.open.Sum = w.queue(w.text)
	return append(w.parts, w.open)
}

// queue prepares the upload of a text, and returns its sum.
func (w *Writer) queue(text []byte) string {
	sum := sumOf(text)
	if !w.stored[sum] {
		var packed bytes.Buffer // which cannot fail
		w.packer.Reset(&packed)
		_, _ = w.packer.Write(text)
		_ = w.packer.Close()
		w.uploads = append(w.uploads, objects.Bytes(Key(sum), packed.Bytes()))
		w.stored[sum] = true
	}
	return sum
}

func (w *Writer) flush(ctx context.Context) error {
	uploads := w.uploads
	w.uploads = nil
	return w.store.Put(ctx, uploads)
}

// Checkpoint stores a manifest that ends with the last entry, and returns its sum. More entries may follow.
func (w *Writer) Checkpoint(ctx context.Context) (string, error) {
	return w.save(ctx, w.withOpenPart())
}

// Finish stores the whole manifest.
func (w *Writer) Finish(ctx context.Context) (sum string, t Totals, err error) {
	parts := slices.Concat(w.withOpenPart(), w.kept)
	sum, err = w.save(ctx, parts)
	return sum, parts.Totals(), err
}

func (w *Writer) save(ctx context.Context, parts Parts) (string, error) {
	text, _ := json.Marshal(index{version, parts}) // no field can fail
	if len(text) > maxTextBytes {
		return "", fmt.Errorf("write %s/%s: the index has %d bytes, and the limit is %d: divide the tree among jobs",
			w.store, Dir, len(text), maxTextBytes)
	}
	sum := w.queue(text)
	return sum, w.flush(ctx)
}
