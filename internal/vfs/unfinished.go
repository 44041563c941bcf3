package vfs

// makeDurable does the work of Fsync for an open file.
func (f *file) makeDurable() error {
	defer func() { f.mode().dropStalePages(true) }()
	f.io.Lock()
	defer f.io.Unlock()
	if f.err != nil {
		return f.err
	}
	if f.durable = true; f.state.unpublished() {
		if err := f.mode().onFsync(); err != nil {
			return err
		}
	}
	return f.fs.Sync() // write-behind of other files, too
}

// saveUnfinished makes what was written durable, as an unfinished file of the cluster, unless the file has lost its
// name. io is held.
func (f *file) saveUnfinished() error {
	if !f.info().linked {
		return nil
	}
	return f.checkpoint()
}

// checkpoint saves the content in the cluster. What is in memory stays there. When a program only appends, the writer
// gets what is new. Otherwise another writer gets everything. io is held.
func (f *file) checkpoint() error {
	moved := f.writer != nil && f.writerFor.dir != f.info().at.dir
	if f.synced && !moved {
		return nil
	}
	if moved && f.body.Streaming() { // its bytes are in the shard of the directory in which it was created
		if err := f.body.ToOverlay(); err != nil {
			return err
		}
	}
	old, oldFor := f.writer, f.writerFor
	var w Writer
	var err error
	if moved || f.body.HasOverlay() || f.body.WriterStale() {
		w, err = f.newWriter()
	} else {
		w, err = f.currentWriter()
	}
	if err != nil {
		return err
	}
	if err = f.body.Checkpoint(w); err == nil {
		err = w.Save(f.fs.ctx)
	}
	if err != nil && !f.body.Streaming() && w != old { // the old writer has all that was saved before
		w.Abort()
		f.writer, f.writerFor = old, oldFor
		f.body.SetWriterStale(true)
		return err
	}
	if old != nil && old != w {
		f.retireWriter(old)
	}
	f.synced = err == nil
	return err
}

// archiveUnfinished keeps unpublished content as an unfinished snapshot of its name, after its writer was killed or
// when the mount ends. If that fails, the cluster keeps it for two hours. io is held.
func (f *file) archiveUnfinished() {
	if f.body.Size() == 0 {
		return
	}
	if err := f.checkpoint(); err != nil {
		f.fs.log.Warn("an unfinished file is lost", "inode", f.node, "err", err)
		f.reportLoss("save", err)
		return
	}
	w, name := f.writer, f.fs.describe(f.info().at)
	f.describe()
	f.writer = nil
	if err := w.Archive(f.fs.ctx); err != nil {
		f.fs.log.Warn("an unfinished file is kept for two hours: eggs undelete --unfinished", "name", name, "err", err)
		return
	}
	f.fs.log.Info("an unfinished file is kept: eggs undelete", "name", name)
}
