package fuse

import (
	"io"

	"eggsfs/client"
	"eggsfs/eggs"
)

// maxPieces is how many spans a file may have that only fsync(2) cut. Each span is asked for by itself, so a file with
// more is sent anew in one piece.
const maxPieces = 64

// fsync makes what was written durable, as an unfinished file of the cluster. io is held.
//
// What is in memory stays there. When a program only appends, the writer gets what is new. Otherwise another writer
// gets everything.
func (d *draft) fsync() error {
	if s := d.info(); !s.unpublished || !s.linked {
		return nil
	}
	return d.sync()
}

func (d *draft) sync() error {
	moved := d.writer != nil && d.writerFor.dir != d.info().at.dir
	if d.synced && !moved {
		return nil
	}
	if moved && d.body.sent != nil { // its bytes are in the shard of the directory in which it was begun
		if err := d.body.toOverlay(); err != nil {
			return err
		}
	}
	old, oldFor := d.writer, d.writerFor
	var w client.Writer
	var err error
	if moved || d.body.over != nil || d.body.ahead.stale {
		w, err = d.newWriter()
	} else {
		w, err = d.currentWriter()
	}
	if err != nil {
		return err
	}
	keeper, ok := w.(client.Saver)
	if !ok {
		return eggs.E("fuse.fsync", eggs.Unsupported, "this cluster's client keeps no unfinished files")
	}
	if err = d.body.sendAhead(w); err == nil {
		err = keeper.Save(d.fs.ctx)
	}
	if err != nil && d.body.sent == nil && w != old { // the old writer has all that was saved before
		w.Abort()
		d.writer, d.writerFor, d.body.ahead.stale = old, oldFor, true
		return err
	}
	if old != nil && old != w {
		d.retire(old)
	}
	d.synced = err == nil
	return err
}

// leaveUnfinished puts an unfinished file into the past of its name when the draft ends, because its writer was killed
// or the mount ends. If that can't be, the cluster keeps it for two hours. io is held.
func (d *draft) leaveUnfinished() {
	if d.body.size == 0 {
		return
	}
	if err := d.sync(); err != nil {
		d.fs.log.Warn("an unfinished file is lost", "inode", d.node, "err", err)
		d.reportLoss("save", err)
		return
	}
	w, name := d.writer, d.fs.describe(d.info().at)
	d.describe()
	d.writer = nil
	var err error = eggs.E("fuse.archive", eggs.Unsupported, "this cluster's client keeps none in the past")
	if a, ok := w.(client.Archiver); ok {
		err = a.Archive(d.fs.ctx)
	} else if s, ok := w.(client.Saver); ok {
		s.Leave()
	}
	if err != nil {
		d.fs.log.Warn("an unfinished file is kept for two hours: eggs undelete --unfinished", "name", name, "err", err)
		return
	}
	d.fs.log.Info("an unfinished file is kept: eggs undelete", "name", name)
}

// setBase makes a finished file the content.
func (c *content) setBase(base io.ReaderAt, size int64) {
	c.size, c.end = size, size
	c.over = &overlay{lim: c.lim, base: base, baseLen: size}
}

// sentTo returns how many bytes of the buffer a writer has got already.
func (c *content) sentTo(w client.Writer) int64 {
	if c.ahead.to == w && !c.ahead.stale {
		return c.ahead.bytes
	}
	return 0
}

// invalidate notes that the buffer changes from off on, so that a writer that got those bytes cannot be used.
func (c *content) invalidate(off int64) {
	if off < c.ahead.bytes {
		c.ahead.stale = true
	}
}

// sendAhead gives w everything that it has not got yet, before the close. Small files stay in memory, too.
func (c *content) sendAhead(w client.Writer) error {
	if c.over == nil && c.sent == nil && c.end == c.size {
		if err := writeAll(w, c.buf[c.sentTo(w):c.end]); err != nil {
			return err
		}
		c.pieces++
		c.ahead.to, c.ahead.bytes, c.ahead.stale = w, c.end, c.pieces%maxPieces == 0
		return nil
	}
	if err := c.send(w); err != nil {
		return err
	}
	size, pieces := c.size, c.pieces+1
	if c.sent == nil {
		c.drop()
	}
	c.size, c.end, c.sent, c.pieces = size, size, w, pieces
	return nil
}

// fragmented reports whether a stream was cut into too many small pieces.
func (c *content) fragmented() bool {
	return c.sent != nil && c.pieces > maxPieces && c.size/int64(c.pieces) < mib
}
