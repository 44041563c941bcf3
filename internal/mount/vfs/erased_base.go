package vfs

import (
	"eggsfs/client"
	"eggsfs/eggs"
)

// A changeable file builds on a version that another mount may replace at any time. The collector may erase that base
// before a poll retains it. The newest version has all bytes that this mount has not changed, so the file moves there.

// mayBeErased reports whether an error may be that of reading an erased version. A reader that knows the version's
// spans finds only that their blocks are missing.
func mayBeErased(err error) bool {
	kind := eggs.KindOf(err)
	return kind == eggs.NotExist || kind == eggs.IO
}

// withBase runs an operation that may read the base, and repeats it on the newest version if the base is erased.
// io is held.
func (f *file) withBase(op func() error) error {
	for try := 0; ; try++ {
		if err := op(); try == maxConflicts || !f.leaveErasedBase(err) {
			return err
		}
	}
}

// leaveErasedBase moves the content to the newest version after an error that an erased base explains, and reports
// whether it did. Whether the changes may be published there is still decided by their publish. io is held.
func (f *file) leaveErasedBase(err error) bool {
	newest := f.replacementOfBase(err)
	if newest == nil {
		return false
	}
	switch {
	case f.err != nil: // the changes are given up, and need a base to be archived
		return f.changes.Exact() && f.replay(newest) == nil
	case f.state.unpublished():
		return f.rebase(newest, f.reliesOnLock()) == nil
	}
	if keeps, err := f.keepsVersion(newest); keeps || err != nil {
		return false
	}
	f.follow(newest, f.isLocked())
	return true
}

// replacementOfBase returns the newest version if an error may be due to the base, and the file may follow another
// mount's version. Otherwise it returns nil. io is held.
func (f *file) replacementOfBase(err error) *client.Attr {
	base, isPublished := f.body.Underlying().(*lazyReader)
	hasChanges := f.state.unpublished() || f.err != nil
	needsNoBase := hasChanges && f.changes.BeganEmpty()
	mayFollow := f.isChangeable() && f.hasName() && !f.lease.HasRivals()
	if !mayBeErased(err) || !isPublished || needsNoBase || !mayFollow {
		return nil
	}
	newest, _ := f.newest(f.fs.ctx) // the caller reports its own error
	if !isRegular(newest) || newest.ID == base.id || newest.ID == f.id {
		return nil
	}
	return newest
}
