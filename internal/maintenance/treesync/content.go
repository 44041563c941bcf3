package treesync

import (
	"context"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// File is a file that Apply has to write.
type File struct {
	Change                // its path, its old version, and its old path if it was renamed
	Source   *client.Attr // in the new tree
	Dir      eggs.InodeID // in the destination, as are the next two
	Name     string
	Replaces *client.Attr // nil: the name is free
}

// Content produces the content of files.
type Content interface {
	// Create starts f in the destination with these options, and writes all its content. Apply sets the remaining
	// attributes, and closes the writer. It is called concurrently.
	Create(ctx context.Context, f *File, o client.CreateOptions) (client.Writer, error)
}

// SharedSpans is the Content of a destination in the source's cluster. It shares spans, as Client.CreateCopy does.
type SharedSpans struct{ Client *client.Client }

// Create implements Content.
func (s SharedSpans) Create(ctx context.Context, f *File, o client.CreateOptions) (client.Writer, error) {
	return s.Client.CreateCopy(ctx, f.Source, f.Dir, f.Name, o)
}

// Checksum returns the CRC-32C of a file's content. It combines those of the spans, and reads no block.
func Checksum(ctx context.Context, c *client.Client, file *client.Attr) (crc uint32, err error) {
	for done := uint64(0); done < uint64(file.Size); {
		ans, err := c.Query(ctx, &wire.ShardQuery{Shard: uint32(file.ID.Shard()), Query: &wire.ShardQuery_GetSpans{
			GetSpans: &wire.GetSpans{File: uint64(file.ID), Offset: done},
		}})
		if err != nil {
			return 0, err
		}
		spans := ans.GetGetSpans().GetSpans()
		if len(spans) == 0 || spans[0].Offset != done {
			return 0, &eggs.Error{
				Op: "treesync.Checksum", Inode: file.ID, Kind: eggs.NotExist,
				Err: fmt.Errorf("no span begins at offset %d", done),
			}
		}
		for _, s := range spans {
			crc, done = erasure.CombineCRC(crc, s.Crc, int64(s.Size)), done+s.Size
		}
	}
	return crc, nil
}

// isOriginal reports whether an inode of the destination is the source's own.
func (a *applier) isOriginal(have, want *client.Attr) bool {
	return a.Source == a.Client && have.ID == want.ID
}

// hasContent reports whether a file of the destination has the type and the content of one of the source.
func (a *applier) hasContent(ctx context.Context, have, want *client.Attr) (bool, error) {
	switch {
	case a.isOriginal(have, want):
		return true, nil
	case have.ID.Kind() != want.ID.Kind() || have.Special != want.Special || have.Size != want.Size:
		return false, nil
	case want.ID.Kind() == eggs.KindSymlink:
		return have.Symlink == want.Symlink, nil
	case have.Mtime != want.Mtime: // 32 bits of checksum are too few by themselves
		return false, nil
	}
	got, err := Checksum(ctx, a.Client, have)
	if err != nil {
		return false, ignoreNotExist(err)
	}
	wanted, err := Checksum(ctx, a.Source, want)
	return got == wanted, err
}

func ignoreNotExist(err error) error {
	if eggs.KindOf(err) == eggs.NotExist {
		return nil
	}
	return err
}
