package vfs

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
	if moved && d.body.Streaming() { // its bytes are in the shard of the directory in which it was begun
		if err := d.body.ToOverlay(); err != nil {
			return err
		}
	}
	old, oldFor := d.writer, d.writerFor
	var w Writer
	var err error
	if moved || d.body.HasOverlay() || d.body.WriterStale() {
		w, err = d.newWriter()
	} else {
		w, err = d.currentWriter()
	}
	if err != nil {
		return err
	}
	if err = d.body.Checkpoint(w); err == nil {
		err = w.Save(d.fs.ctx)
	}
	if err != nil && !d.body.Streaming() && w != old { // the old writer has all that was saved before
		w.Abort()
		d.writer, d.writerFor = old, oldFor
		d.body.SetWriterStale(true)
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
	if d.body.Size() == 0 {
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
	if err := w.Archive(d.fs.ctx); err != nil {
		d.fs.log.Warn("an unfinished file is kept for two hours: eggs undelete --unfinished", "name", name, "err", err)
		return
	}
	d.fs.log.Info("an unfinished file is kept: eggs undelete", "name", name)
}
