package client

import (
	"context"
	"io"

	"eggsfs/eggs"
	"eggsfs/internal/client/private"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/share"
	"eggsfs/wire"
)

// checkpoint says what becomes of a file under construction if its writer dies.
type checkpoint struct {
	keep private.Keep
	sent checkpointLabel
}

// checkpointLabel is the name and the permissions with which a checkpoint is restored.
type checkpointLabel struct {
	name           string
	mode, uid, gid uint32
}

// label returns the present one. mu is held.
func (f *transientFile) label() checkpointLabel {
	return checkpointLabel{f.name, f.attrs.ModeWithoutACL(), f.attrs.UID, f.attrs.GID}
}

// construct returns the file's first verb. mu is held.
func (f *transientFile) construct() *wire.Verb {
	c := &f.content.checkpoint
	c.sent = f.label()
	if c.keep == private.KeepSaved {
		c.sent.name = ""
	}
	v := f.attrs.construct(f.dir, c.sent.name)
	v.GetConstruct().Keep = c.keep == private.KeepUploaded
	return v
}

// markCheckpoint follows a Save. It sends the label if that has changed. The caller owns the file.
func (f *transientFile) markCheckpoint(ctx context.Context) error {
	f.mu.Lock()
	c, l := &f.content.checkpoint, f.label()
	due := c.keep != private.KeepNothing && f.cookie != nil && c.sent != l
	f.mu.Unlock()
	if !due {
		return nil
	}
	_, err := f.request(ctx, func() []*wire.Verb {
		return []*wire.Verb{setAttrVerb(&wire.SetAttr{
			Id: uint64(f.id), Cookie: f.cookie, KeepAs: l.name,
			Set: setMode | setUID | setGID, Mode: l.mode, Uid: l.uid, Gid: l.gid,
		})}
	})
	if err == nil {
		c.sent = l
	}
	return err
}

func (p privateMethods) ArchiveAbandoned(ctx context.Context, f *wire.TransientFile, now eggs.Time) (bool, error) {
	c, id, dir := p.c, eggs.InodeID(f.Id), eggs.InodeID(f.Dir)
	if c.o.Key == nil || c.o.Key.Holder().Role != auth.Operator {
		return false, nil
	}
	var retention eggs.SnapshotPolicy
	e, err := c.effective(ctx, dir)
	if err == nil {
		retention = e.p.Snapshot
		err = c.archiveCopy(ctx, id, dir, f.Name, e.volume)
	}
	switch eggs.KindOf(err) {
	case eggs.NotExist, eggs.NotDir, eggs.IsDir, eggs.Invalid, eggs.ReadOnly, eggs.Permission:
		if retention.Until(eggs.Time(f.Deadline)) > now {
			return false, nil
		}
		err = nil
	}
	if err == nil {
		err = errkind.IgnoreNotExist(c.Discard(ctx, id))
	}
	return err == nil, failIn("Archive", dir, f.Name, err)
}

// archiveCopy archives a file that shares the spans of an unfinished one, whose last span may be incomplete.
func (c *Client) archiveCopy(ctx context.Context, id, dir eggs.InodeID, name string, volume eggs.InodeID) error {
	a, r, err := c.openUnfinished(ctx, id)
	if err != nil {
		return err
	}
	defer r.Close()
	if a.Volume != 0 && a.Volume != eggs.Root && a.Volume != volume { // a confined key can name any directory
		return eggs.E("", eggs.Permission, "the file was written in another volume")
	}
	o := unfinishedOptions(&a)
	o.Beside, o.Unregistered = id, true
	o.Charge = c.NewCharge() // which is never resized: quotas do not apply to old versions
	defer o.Charge.Release()
	w, err := c.create(ctx, dir, name, o)
	if err != nil {
		return err
	}
	defer w.Abort()
	job := share.Copy{To: w, From: share.Source{ID: id, Cookie: c.o.Key.Cookie(id)}, Size: r.Size()}
	job.Open = func() (io.ReaderAt, error) { return r, nil }
	job.Find = func(part share.Range) ([]share.Extent, bool, error) {
		extents, err := w.Extents(&job.From, []share.Range{part})
		return extents, false, err
	}
	if err := job.Run(); err != nil || job.Size == 0 {
		return err
	}
	if err := w.Save(ctx); err != nil {
		return err
	}
	w.wmu.Lock()
	defer w.wmu.Unlock()
	if err = w.archive(ctx); err == nil { // Archive would leave a second copy after an error
		w.abandon(false)
	}
	return err
}
