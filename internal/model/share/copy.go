package share

import (
	"io"

	"eggsfs/eggs"
)

// MinCopy is the size in bytes up to which a copy is written like any file. Its content may be stored in the shard, and
// a name in another shard takes four more commits.
const MinCopy = eggs.MaxInline

// copyBuffer is the bytes that are read at a time.
const copyBuffer = 4 << 20

// Copy writes the content of a published file to a new one.
type Copy struct {
	To interface {
		Writer
		io.Writer
		WriteZeros(n int64) error
	}
	From Source
	Size int64
	// Find returns the extents that To may share in a range of From, as the function Find does. nil: there are none.
	Find func(Range) (extents []Extent, more bool, err error)
	// Open returns a reader of From. It is called once, if any bytes have to be sent.
	Open func() (io.ReaderAt, error)

	done   int64
	reader io.ReaderAt
}

// Run shares what it can, and sends the rest.
func (c *Copy) Run() error {
	for more := c.Find != nil; more && c.done < c.Size; {
		extents, truncated, err := c.Find(Range{c.done, c.Size - c.done})
		if err != nil {
			return err
		}
		more = truncated && len(extents) > 0
		for _, x := range extents {
			if err := c.sendUpTo(x.Offset); err != nil {
				return err
			}
			if !c.To.CanShare(x) {
				return c.sendUpTo(c.Size)
			}
			if err := c.To.Share(&c.From, x); err != nil {
				return err
			}
			c.done = x.End()
		}
	}
	return c.sendUpTo(c.Size)
}

// sendUpTo sends bytes, and keeps the holes among them.
func (c *Copy) sendUpTo(end int64) error {
	for _, hole := range append(c.From.HolesIn(Range{c.done, end - c.done}), Range{end, 0}) {
		if n := hole.Offset - c.done; n > 0 {
			if err := c.send(n); err != nil {
				return err
			}
		}
		if err := c.To.WriteZeros(hole.Size); err != nil {
			return err
		}
		c.done = hole.End()
	}
	return nil
}

func (c *Copy) send(n int64) (err error) {
	if c.reader == nil {
		if c.reader, err = c.Open(); err != nil {
			return err
		}
	}
	sent, err := io.CopyBuffer(struct{ io.Writer }{c.To}, io.NewSectionReader(c.reader, c.done, n),
		make([]byte, min(n, copyBuffer)))
	if err == nil && sent < n {
		return &eggs.Error{Op: "share.Copy", Inode: c.From.ID, Kind: eggs.IO, Err: io.ErrUnexpectedEOF}
	}
	return err
}
