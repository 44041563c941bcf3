package treesync

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// File is a file that Apply has to write.
type File struct {
	Change                // its path, its old version, and its old path if it was renamed
	Source   *client.Attr // in the new tree
	View     client.API   // of the new tree
	Dir      eggs.InodeID // in the destination, as are the next two
	Name     string
	Replaces *client.Attr // nil: the name is free
}

// KeepsInode reports whether the old tree has the same file at the path, and Diff was not told to doubt that.
func (f *File) KeepsInode() bool { return f.Kind == Attributes || f.Kind == unchanged }

// Content produces the content of files.
type Content interface {
	// Create starts f in the destination with these options, and writes all its content. Apply sets the remaining
	// attributes, and closes the writer. It is called concurrently.
	Create(ctx context.Context, f *File, o client.CreateOptions) (client.Writer, error)
}

// Recognizer is a Content that can tell without reading the source whether a file needs to be written.
type Recognizer interface {
	// HasContent reports whether f.Replaces, a file of the right type and size, has the content of f.Source. It is
	// called concurrently.
	HasContent(ctx context.Context, f *File) (bool, error)
}

// SharedSpans is the Content of a destination in the source's cluster. It shares all spans, or in a clone those that
// Client.CreateCopy does.
type SharedSpans struct{ Client *client.Client }

// Create implements Content.
func (s SharedSpans) Create(ctx context.Context, f *File, o client.CreateOptions) (client.Writer, error) {
	return s.Client.CreateCopy(ctx, f.Source, f.Dir, f.Name, o)
}

// Checksum returns the CRC-32C of a file's content. It combines those of the spans, and reads no block.
func Checksum(ctx context.Context, c *client.Client, file *client.Attr) (uint32, error) {
	sum, err := summarize(ctx, c, file)
	return sum.crc, err
}

// Inspect is Checksum that also returns the content of a small file whose spans are all inline, or else nil.
func Inspect(ctx context.Context, c *client.Client, file *client.Attr) (crc uint32, inline []byte, err error) {
	sum, err := summarize(ctx, c, file)
	if int64(len(sum.inline)) != file.Size {
		return sum.crc, nil, err
	}
	return sum.crc, sum.inline, err
}

// summary is what the spans of a file say about its content.
type summary struct {
	crc    uint32
	stored [sha256.Size]byte // of its inline bytes and block ids: equal for files of one cluster that share all spans
	parity uint32            // the least of its spans, as their policy has asked for it
	inline []byte            // its inline bytes, unless the file is larger than eggs.MaxInline
}

func summarize(ctx context.Context, c *client.Client, file *client.Attr) (sum summary, err error) {
	stored := sha256.New()
	sum.parity = eggs.MaxParity
	for s, err := range Spans(ctx, c, file) {
		if err != nil {
			return summary{}, err
		}
		sum.crc = erasure.CombineCRC(sum.crc, s.Crc, int64(s.Size))
		stored.Write(append(binary.BigEndian.AppendUint64(nil, s.Size), s.Inline...))
		if file.Size <= eggs.MaxInline {
			sum.inline = append(sum.inline, s.Inline...)
		}
		for _, l := range s.Locations {
			stored.Write(binary.BigEndian.AppendUint64(nil, l.Blocks[0].Id))
			sum.parity = min(sum.parity, max(l.P, s.WantP))
		}
	}
	stored.Sum(sum.stored[:0])
	return sum, nil
}

// Spans yields the spans of a file in order. An error is the last item.
func Spans(ctx context.Context, c *client.Client, file *client.Attr) iter.Seq2[*wire.Span, error] {
	return func(yield func(*wire.Span, error) bool) {
		for done := uint64(0); done < uint64(file.Size); {
			ans, err := c.Query(ctx, &wire.ShardQuery{
				Shard: uint32(file.ID.Shard()),
				Query: &wire.ShardQuery_GetSpans{GetSpans: &wire.GetSpans{File: uint64(file.ID), Offset: done}},
			})
			spans := ans.GetGetSpans().GetSpans()
			if err == nil && (len(spans) == 0 || spans[0].Offset != done) {
				err = &eggs.Error{
					Op: "treesync.Spans", Inode: file.ID, Kind: eggs.NotExist,
					Err: fmt.Errorf("the file has no content at offset %d", done),
				}
			}
			if err != nil {
				yield(nil, err)
				return
			}
			for _, s := range spans {
				if done += s.Size; !yield(s, nil) {
					return
				}
			}
		}
	}
}

// isOriginal reports whether an inode of the destination is the source's own.
func (a *applier) isOriginal(have, want *client.Attr) bool {
	return a.Source == a.Client && have.ID == want.ID
}

// hasContent reports whether f.Replaces has the type and the content of f.Source.
func (a *applier) hasContent(ctx context.Context, f *File) (bool, error) {
	have, want := f.Replaces, f.Source
	recognizer, _ := a.Content.(Recognizer)
	switch {
	case a.isOriginal(have, want):
		return true, nil
	case have.ID.Kind() != want.ID.Kind() || have.Special != want.Special || have.Size != want.Size:
		return false, nil
	case want.ID.Kind() == eggs.KindSymlink:
		return have.Symlink == want.Symlink, nil
	case recognizer != nil:
		return recognizer.HasContent(ctx, f)
	case have.Mtime != want.Mtime: // writing it again is cheaper than reading both
		return false, nil
	}
	got, err := summarize(ctx, a.Client, have)
	if err != nil {
		return false, errkind.IgnoreNotExist(err)
	}
	wanted, err := summarize(ctx, a.Source, want)
	switch {
	case err != nil || got.crc != wanted.crc:
		return false, err
	case a.Source == a.Client && got.stored == wanted.stored:
		return true, nil
	case a.isRestore() && got.parity < wanted.parity:
		return false, nil
	}
	// Equal checksums prove nothing: all files that end with their own CRC-32C have the same one.
	return a.hasBytes(ctx, have, want)
}

// hasBytes compares two files of one size. A destination that cannot be read differs.
func (a *applier) hasBytes(ctx context.Context, have, want *client.Attr) (bool, error) {
	size := min(want.Size, copyBuffer/2)
	if err := a.copying.Acquire(ctx, 2*size); err != nil {
		return false, err
	}
	defer a.copying.Release(2 * size)
	source, err := client.OpenNoAtime(ctx, a.changes.source.View, want.ID)
	if err != nil {
		return false, err
	}
	defer source.Close()
	destination, err := a.Client.OpenNoAtime(ctx, have.ID)
	if err != nil {
		return false, errkind.IgnoreNotExist(err)
	}
	defer destination.Close()
	wanted, got := make([]byte, size), make([]byte, size)
	for at := int64(0); at < want.Size; at += size {
		n := min(size, want.Size-at)
		if read, err := source.ReadAt(wanted[:n], at); int64(read) < n {
			return false, err
		}
		if read, _ := destination.ReadAt(got[:n], at); !bytes.Equal(got[:read], wanted[:n]) {
			return false, nil
		}
	}
	return true, nil
}
