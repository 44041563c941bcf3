package vfs

import (
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/mount/closing"
)

// partialChanges tracks the last complete version of a changeable file, which the collector keeps for as long as it
// keeps a version that names it in fileattr.Partial. file.io guards it.
//
// A writeback names it before any write is refused. The collector does not wait for the outcome of a job, and a refusal
// need not be followed by another version.
type partialChanges struct {
	fileattr.PartialVersion
	lastUnasked bool // no program has asked for the last version, and its changes go on
}

// trackComplete follows the beginning of a change. isFirst: it is the first since the last publish. io is held.
func (f *file) trackComplete(e closing.Event, isFirst bool) {
	p := &f.commits.partial
	beginsChanges := isFirst && !p.lastUnasked
	startsOver := e == closing.Truncate && !p.Refused // after a refusal, the program only cleans up or tries again
	if !beginsChanges && !startsOver {
		return
	}
	p.PartialVersion = fileattr.PartialVersion{Complete: f.id}
	f.meta.Lock()
	defer f.meta.Unlock()
	if earlier := f.attr.Versioning.Partial; earlier.Refused {
		p.Complete = earlier.Complete
	}
}

// ofNext returns the value of fileattr.Partial for the publish in progress.
func (p *partialChanges) ofNext(kind versionKind) fileattr.PartialVersion {
	if kind.unasked || p.Refused {
		return p.PartialVersion
	}
	return fileattr.PartialVersion{}
}
