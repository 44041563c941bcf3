package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/streams"
	"eggsfs/internal/mount/spool"
)

// writeBody writes to the content. A stream starts in another writer if the last one was published, is stale, or was
// created for another directory. That one is abandoned, but not before the new one has saved what its checkpoint
// had. io is held.
func (f *file) writeBody(p []byte, off int64) error {
	old := f.writer
	f.body.SeparateHoles(scratchFiles{f})
	if f.isInterleaved(off) {
		f.body.AvoidStream()
	}
	err := f.body.Write(p, off, func() (spool.Writer, error) {
		if old != nil && f.writerFor.dir == f.info().at.dir && !f.body.WriterStale() {
			return old, nil
		}
		return f.newWriter()
	})
	if old == nil || old == f.writer {
		return err
	}
	if (f.fsyncCalled || old.Size() > 0) && f.hasName() {
		if err == nil {
			err = f.writer.Save(f.fs.ctx)
		}
		if err != nil {
			old.Leave()
		}
	}
	f.retireWriter(old)
	return err
}

// isInterleaved reports whether a write leaves a short gap, which another mount may fill. A stream would store zeros
// there, and none of its spans could be shared. io is held.
func (f *file) isInterleaved(off int64) bool {
	gap := off - f.body.Size()
	return gap > 0 && gap < streams.MinSpan && f.body.Size() > 0 && f.isChangeable() && f.lease.Shared()
}

// newWriter creates another writer for the same name, which shares the registration and the reservation of the
// current one. Otherwise the file has been published, and its name keeps the directory. io is held.
func (f *file) newWriter() (Writer, error) {
	return f.newWriterBeside(f.body.Beside(f.info().at.dir))
}

// newWriterBeside is newWriter with client.CreateOptions.Beside.
func (f *file) newWriterBeside(source eggs.InodeID) (Writer, error) {
	s := f.info()
	o := f.writerOptions(source)
	o.Continues = f.writer
	switch succeedsUpload := f.body.HasOverlay() || f.writer != nil && f.writer.Size() > 0; {
	case s.IsOrphan(), s.HasName() && succeedsUpload:
		o.Keep = client.KeepSaved
	case s.HasName():
		o.Keep = client.KeepUploaded
	}
	// An indeterminate close ends the reservation, and may yet link the first version of a changeable file.
	o.Exclusive, o.IfAbsent = f.isExclusive() && !f.isChangeable(), f.isExclusive()
	w, err := f.fs.create(f.fs.ctx, s.at, o)
	if err == nil {
		f.writer, f.writerFor = w, s.at
		f.body.SetWriterStale(false)
		f.body.SeparateHoles(scratchFiles{f})
	}
	return w, err
}

// writerOptions are those of another writer for the file's bytes, which claims no name. io is held.
func (f *file) writerOptions(beside eggs.InodeID) client.CreateOptions {
	a := f.currentAttr()
	o := versionOptions(&a)
	o.Mtime, o.Charge, o.Beside, o.Unregistered = a.Mtime, f.charge, beside, true
	return o
}

// dropWriter abandons the writer, if there is one. io is held.
func (f *file) dropWriter() {
	if f.writer != nil {
		f.retireWriter(f.writer)
		f.writer = nil
	}
}

// retireWriter abandons a writer that the file outlives. One that is the base of an overlay ends with that. io is held.
func (f *file) retireWriter(w Writer) {
	f.pin(w)
	if !f.body.AdoptWriter(w) {
		w.Abort()
	}
}

// retarget registers in the directory that a rename is about to move the file to. It reserves the new name for
// RENAME_NOREPLACE, and releases the old one. io is held.
func (f *file) retarget(ctx context.Context, to dentry, noReplace bool) error {
	if f.writer == nil {
		if _, err := f.newWriter(); err != nil {
			return err
		}
	}
	move := f.writer.Move
	if noReplace {
		move = f.writer.Reserve
	}
	if err := move(ctx, to.dir, to.name); err != nil {
		return err
	}
	f.claim.SetExclusive(noReplace)
	f.detachAdopted()
	return nil
}

// unreserve releases the name and the directory of a file that has lost its name. The writer stays, since the kernel
// knows the open file by its id. io is held.
func (f *file) unreserve() {
	f.claim.SetExclusive(false)
	if f.writer != nil {
		f.writer.Detach()
	}
	f.detachAdopted()
}

func (f *file) detachAdopted() {
	if w := f.body.AdoptedWriter(); w != nil && w != f.writer {
		w.Detach()
	}
}

// pin keeps a writer's id from other files, if it is the file's node.
func (f *file) pin(w Writer) {
	if w.ID() == f.node {
		w.Pin()
	}
}
