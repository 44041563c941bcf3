package vfs

import (
	"eggsfs/client"
	"eggsfs/internal/mount/claim"
)

// A shared directory is not leased, so each lookup there goes to a majority. The first publish of a new file therefore
// presumes what the lookup would find. Its link has that as its condition, and the file is looked up if the link fails.

// mayPresume reports whether the file is new, and its lease excludes all other mounts that take leases. A delegate's
// lookups are cached, and its links may be deferred, so it does not presume. Nor does a stream, whose upload may be
// large. io is held.
func (f *file) mayPresume() bool {
	s := f.lease.Position(f.id)
	isAlone := s.Rights.IsAll() && s.Trusted && !s.Unleased && s.File == f.node && s.Dir == f.info().at.dir
	if !isAlone || s.Delegated || s.Behind || len(f.commits.indeterminate) > 0 || f.body.Streaming() || !f.hasName() {
		return false
	}
	isAnnounced := f.claim.Now().Naming == claim.Announced && f.base.ID == f.id
	isUnlinked := f.identity() == 0 && s.Creates
	return isAnnounced || isUnlinked
}

// presumedNewest replaces newest if mayPresume allows that. io is held.
func (f *file) presumedNewest() *client.Attr {
	if f.identity() == 0 {
		return nil
	}
	return new(f.base)
}

// presumedWrongly reports whether a link has failed because the file is no longer where the publish has presumed. The
// shard has many errors for that: a directory may have the name, or the file's old directory may be gone. io is held.
func (f *file) presumedWrongly(next *client.Succession, failure error) bool {
	refused := failure != nil && !isOutage(failure) && !f.lostRace(failure) // sendVersion repeats a lost race anyway
	if !f.commits.presumed || !refused || next.Replaces == 0 {
		return false
	}
	was := f.info().at
	newest, err := f.newest(f.fs.ctx)
	if err != nil || newest != nil && f.info().at == was {
		return false
	}
	f.dropWriter()
	return true
}
