// Package leasing owns an open file's write lease, and decides which version its unpublished changes may replace.
// An eviction can end the lease during any wait. So no answer is stored, and each method that waits checks the lease
// afterwards. The package knows neither the file's name nor its content.
package leasing

import (
	"context"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
)

// maxWideRecalls is after how many recalls a mount no longer asks for all bytes up to the next holder's. Ranks that
// write interleaved parts would recall each other for every write.
const maxWideRecalls = 2

// Stage says whether the unpublished content is a replacement: it began empty, and was first written at offset 0
// without O_APPEND. Replacements on several mounts are not merged. The last one to begin wins.
type Stage uint8

// The stages.
const (
	InPlace   Stage = iota
	Undecided       // it was created or truncated to nothing, and has not been written since
	Replacing
)

// History is what has happened since the file got a lease. It lasts through transfers.
type History struct {
	Stage     Stage
	Retaken   bool // an eviction has ended an earlier lease
	Written   bool // a write-once file has content that the lease protects
	Unrelated bool // another write-once file had the name by the time of the lease
	// InPlaceBefore is LeaseState.InPlace at the last truncation to nothing, less what ended leases have counted since.
	InPlaceBefore int64
}

// Position is the lease of a changeable file, and how the content relates to its last grant.
type Position struct {
	registration.LeaseState
	Behind    bool // other holders may have published bytes that the lease now covers
	Unlocated bool // and the file may have left the lease's directory
}

// Holder is a file's lease, if it has one. Lease, Exists, State and Shared need no lock; other calls
// must not overlap.
type Holder struct {
	lease   atomic.Pointer[registration.Lease]
	history History
	base    eggs.InodeID // the newest version that is known to precede the unpublished changes

	// Changeable files.
	seen      Position
	recalls   int  // of ranges to write, since the last publish
	unchecked bool // Transfer has not yet looked for versions from the time without a lease
}

func (h *Holder) Lease() *registration.Lease { return h.lease.Load() }
func (h *Holder) Exists() bool               { return h.Lease() != nil }
func (h *Holder) History() History           { return h.history }
func (h *Holder) Is(s Stage) bool            { return h.history.Stage == s }

// State returns what is known of the lease without a request.
func (h *Holder) State() (s registration.LeaseState) {
	if l := h.Lease(); l != nil {
		s = l.State()
	}
	return s
}

// Shared reports whether the file has a lease that may leave rights to other mounts.
func (h *Holder) Shared() bool { return h.Exists() && !h.State().Rights.IsAll() }

// HasRivals reports whether the file is or may become a replacement, and other mounts may have one too.
func (h *Holder) HasRivals() bool { return !h.Is(InPlace) && h.Shared() }

// Refresh returns the state once the lease is trusted or lost. With doubt, an earlier heartbeat does not suffice.
func (h *Holder) Refresh(ctx context.Context, doubt bool) (_ registration.LeaseState, err error) {
	if l := h.Lease(); l != nil {
		if doubt {
			l.Doubt()
		}
		err = l.Refresh(ctx)
	}
	return h.State(), err
}

// Begin gives the file its first lease. A later one needs Transfer.
func (h *Holder) Begin(l *registration.Lease) { h.swap(l)() }

func (h *Holder) swap(l *registration.Lease) (endOld func()) {
	h.seen.Grants, h.recalls = 0, 0
	if old := h.lease.Swap(l); old != nil {
		return old.End
	}
	return func() {}
}

// Detach leaves the file without a lease. Other mounts get its rights when the caller ends it.
func (h *Holder) Detach() (end func()) {
	h.history = History{}
	return h.swap(nil)
}

// End ends the lease, if there is one.
func (h *Holder) End() { h.Detach()() }

// Release is End for a file that this mount has taken its name from.
func (h *Holder) Release(ctx context.Context) {
	if l := h.Lease(); l != nil {
		l.Release(ctx)
	}
	h.End()
}

// SetStage changes the stage. Only a replacement has a start time.
func (h *Holder) SetStage(s Stage) {
	h.history.Stage, h.history.Written = s, h.history.Written && s != Undecided
	if l := h.Lease(); l != nil && s != Replacing {
		l.SetBegun(0)
	}
}

// BeginWriting precedes the first write to a write-once file.
func (h *Holder) BeginWriting(s Stage) {
	h.SetStage(s)
	h.history.Written = true
}

// Rank reports whether a replacement may write. Beside others it first needs its start time from the shard.
func (h *Holder) Rank(s registration.LeaseState) bool {
	if s.Begun == 0 {
		h.Lease().SetBegun(writelease.BeginsNow)
	}
	return s.Rights.IsAll() || s.Rights.Shared == writelease.Replace && s.Begun > 0
}

// Recalled follows the loss of a range to another writer.
func (h *Holder) Recalled() { h.recalls++ }

// Widen sets how far the grant of a request may extend. After some recalls that is as far again as the mount has
// written in sequence, so a rank asks a logarithmic number of times for a large part.
func (h *Holder) Widen(q writelease.Request) *writelease.Request {
	q.End, q.Limit = max(q.End, q.Start+1), writelease.End
	if q.Mode == writelease.Write && h.recalls >= maxWideRecalls {
		q.Limit = q.End + min(h.State().Rights.RunBefore(q.Start), writelease.End-q.End)
	}
	return &q
}

// MayReplace reports whether the unpublished changes may replace a version of the file: it precedes them, or was
// published while the lease held. The shard's fence refuses the link after an eviction that is not known yet.
func (h *Holder) MayReplace(version eggs.InodeID) bool {
	s := h.State()
	if s.Kind == writelease.WriteOnce {
		return version == s.File || !s.Lost && !h.history.Retaken
	}
	return version == h.base || !s.Lost && !h.unchecked
}

// IsBase reports whether a version is the newest one that is known to precede the unpublished changes.
func (h *Holder) IsBase(version eggs.InodeID) bool { return version == h.base }

// BeginChanges follows the first change of a version's content.
func (h *Holder) BeginChanges(version eggs.InodeID) { h.base = version }

// Published follows the link of the file's own version.
func (h *Holder) Published(version eggs.InodeID, name string) {
	h.base, h.recalls = version, 0
	if l := h.Lease(); l != nil {
		l.Linked(version, name)
	}
}

// Transfer replaces the lease, as after an eviction or a move, by one with the rights of a mode. A replacement keeps
// its start time; a superseded one keeps its old lease. Unless the old lease has held until the grant, Transfer calls
// check, which looks the file up and asks MayReplace. Its error ends the new lease, so that the next call checks again.
func (h *Holder) Transfer(
	ctx context.Context, next *registration.Lease, m writelease.Mode, check func(context.Context) error,
) error {
	old := h.State()
	if h.Is(Replacing) {
		next.SetBegun(max(old.Begun, 1))
	}
	err := next.Acquire(ctx, writelease.Whole(m))
	if err == nil {
		old, err = h.Refresh(ctx, !old.Lost)
	}
	if err != nil || old.Superseded && !h.Is(Undecided) {
		next.End()
		return err
	}
	h.swap(next)()
	next.Resume()
	h.history.Unrelated = h.history.Unrelated || old.Unleased
	h.history.InPlaceBefore -= int64(old.InPlace)
	if old.Lost {
		h.history.Retaken, h.unchecked = true, true
		if err = check(ctx); err != nil {
			next.End()
		}
		h.unchecked = false
	}
	return err
}

// TakeByName gives an unwritten write-once file a lease on whatever has its name, which it may replace.
func (h *Holder) TakeByName(ctx context.Context, l *registration.Lease) error {
	err := h.Transfer(ctx, l, writelease.None, func(context.Context) error { return nil })
	if err == nil {
		h.history.Retaken, h.history.Unrelated = false, true
	}
	return err
}

// Opened follows the first grant for a write-once file, and reports whether it is on the version that was opened.
func (h *Holder) Opened(version eggs.InodeID) bool {
	found := h.State().File
	h.base, h.history.Unrelated = version, found != version
	if h.Is(Undecided) {
		h.base = found
	}
	return found == version
}

// Truncated follows the truncation of a write-once file to nothing, which is one of the version that is the newest now.
func (h *Holder) Truncated(ctx context.Context) error {
	s, err := h.Refresh(ctx, false)
	if err == nil {
		h.base, h.history.InPlaceBefore = s.File, int64(s.InPlace)
	}
	return err
}

// Position compares new grants with the version that the content builds on.
func (h *Holder) Position(own eggs.InodeID) Position {
	grants := h.seen.Grants
	if h.seen.LeaseState = h.State(); h.seen.Grants != grants {
		h.seen.Behind, h.seen.Unlocated = h.seen.Target != own, h.seen.Target != own
	}
	return h.seen
}

// Located follows a lookup of the newest version, which is 0 if there is none. A version that the last grant has not
// named precedes the changes only if the lease has held until the lookup's answer.
func (h *Holder) Located(ctx context.Context, newest, own eggs.InodeID, hasChanges bool) (err error) {
	if s := h.State(); h.seen.Unlocated && newest != 0 {
		if hasChanges && newest != s.Target && newest != h.base {
			s, err = h.Refresh(ctx, true)
		}
		if err == nil && !s.Lost {
			h.base = newest
		}
		h.seen.Behind = h.seen.Behind || newest != own // an open may have caught up with an older one meanwhile
	}
	h.seen.Unlocated = err != nil
	return err
}

// CaughtUp follows an attempt to move the content to the newest version.
func (h *Holder) CaughtUp(succeeded bool) { h.seen.Behind = !succeeded }
