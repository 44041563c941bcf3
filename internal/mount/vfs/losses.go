package vfs

import (
	"cmp"
	"errors"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
)

// Loss is a change that write-behind has lost, or content that was not published.
type Loss struct {
	backlog.Loss
	Behind bool   // write-behind had acknowledged it
	Path   string // as PathOf returns it, like Linked
	Linked bool
}

var (
	errNotClosed = errors.New("its writer has ended without closing it")
	errNameLost  = errors.New("another machine has removed, moved or replaced it")
)

// tellLoss adds the path to a loss, and passes it to Config.Lost.
func (fs *FS) tellLoss(l Loss) {
	if fs.config.Lost == nil {
		return
	}
	if l.Name == "" {
		l.Path, l.Linked = fs.PathOf(l.File)
	} else {
		l.Path, l.Linked = fs.pathAt(dentry{l.Dir, l.Name})
	}
	fs.config.Lost(l)
}

// tellFate tells the file's writers that its content will not be published, and what has become of that. io is held.
func (f *file) tellFate(fate backlog.Fate, version eggs.Time) {
	s, cause := f.info(), errNotClosed
	if s.IsOrphan() {
		cause = errNameLost
	}
	f.fs.tellLoss(Loss{
		Users: f.changedBy.Users(), Call: "write", Err: cmp.Or(f.publishErr(), cause),
		File: f.node, Dir: s.at.dir, Name: s.at.name, Fate: fate, Version: version, Revises: f.loss.toldSaving,
	})
	f.loss.toldSaving = fate == backlog.Saving
}

// publishErr returns the error that has kept the content from being published, or nil. io is held.
func (f *file) publishErr() error { return cmp.Or(f.err, f.commits.err) }

// tellPagesLost tells the opener that the kernel's writeback of a mapping has failed.
func (h *Handle) tellPagesLost(err error) {
	at := h.file.info().at
	h.fs.tellLoss(Loss{
		Users: []uint32{h.uid}, Call: "mmap", Err: err, Dir: at.dir, Name: at.name, Fate: backlog.Gone,
	})
}
