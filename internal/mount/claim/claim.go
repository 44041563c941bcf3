// Package claim is an open file's relation to its name: whether it has the name, and what its publish may replace. It
// sends no request, and knows neither the name nor the content.
package claim

import "sync"

// Standing says whether the file has its name. From Removed on, its changes are kept as an unfinished version.
type Standing uint8

// The standings.
const (
	Named      Standing = iota // it has the name, or will get it
	Pending                    // the same, but no lookup finds it before it has its lease
	Unlinked                   // by this mount; another one may have given it a second name just before
	Deleted                    // the same, and it is known to have no other name
	Removed                    // by another client, or replaced by another file
	MovedAway                  // to a name that this mount has not found
	Superseded                 // it replaces a changeable file, and a replacement that began later has been published
	Incomplete                 // it is write-once, and was closed after a failed write
)

// Intent says what the publish does with another file that has the name.
type Intent uint8

// The intents. Had the mount seen another mount's file, IfFree and Placeholder would have opened that one.
const (
	Succeed     Intent = iota // it replaces a write-once file, and continues a changeable one
	IfFree                    // it yields: it was created without O_TRUNC, as by touch(1), and has not changed
	IfUnchanged               // it yields to a newer version than the one that it has opened with O_TRUNC
	Yielded                   // it is not published unless it changes
	Placeholder               // it stands for a file that another mount has not published yet
	Displace                  // it takes the name, and is no version of that file
	Rename                    // the same, without a lease: it was renamed before its first publish
)

// Naming says when other mounts learn of a new changeable file.
type Naming uint8

// The namings.
const (
	AtPublish Naming = iota // with its first version, like a write-once file
	Postponed               // as soon as another client could notice that it is missing
	Announced               // it has an empty first version, and no other yet
)

// Event changes the intent.
type Event uint8

// The events. Those from Yield on show that the name is taken.
const (
	Change    Event = iota // its content has changed
	Unrelated              // it must not continue the file that has the name
	Yield                  // it leaves the name to another file
	Join                   // it builds on a published version from now on
	Publish                // it has been published
)

var intents = [...][Publish + 1]Intent{
	// change, unrelated, yield, join, publish
	Succeed:     {Succeed, Displace, Yielded, Succeed, Succeed},
	IfFree:      {Succeed, Displace, Yielded, Succeed, Succeed},
	IfUnchanged: {Succeed, Displace, Yielded, Succeed, Succeed},
	Yielded:     {Succeed, Displace, Yielded, Succeed, Succeed},
	Placeholder: {Succeed, Placeholder, Placeholder, Succeed, Succeed},
	Displace:    {Displace, Displace, Yielded, Succeed, Succeed},
	Rename:      {Rename, Rename, Yielded, Rename, Succeed},
}

// State is a copy of a claim.
type State struct {
	Standing  Standing
	Intent    Intent
	Naming    Naming
	Taken     bool // the cluster has a file under the name
	Exclusive bool // O_EXCL or RENAME_NOREPLACE gave it the name, and it has no version yet: it fails if that is taken
}

// HasName reports whether the file can be published.
func (s State) HasName() bool { return s.Standing <= Pending }

// Exists reports whether it has a name, even one that this mount has not found.
func (s State) Exists() bool { return s.HasName() || s.Standing == MovedAway }

// IsOrphan reports whether it has lost its name otherwise than by a call on this mount.
func (s State) IsOrphan() bool { return s.Standing >= Removed }

// IsBlank reports whether it replaces nothing unless it changes.
func (s State) IsBlank() bool {
	return s.Intent == IfFree || s.Intent == Yielded || s.Intent == Placeholder
}

// Displaces reports whether it takes the name of another file without continuing that.
func (s State) Displaces() bool { return s.Intent >= Displace }

// Claim is safe for concurrent use.
type Claim struct {
	mu sync.Mutex
	s  State
}

// New returns the claim of a file that is being opened.
func New(s State) Claim { return Claim{s: s} }

func (c *Claim) update(change func(s *State)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.s)
}

// Now returns the present state.
func (c *Claim) Now() (now State) {
	c.update(func(s *State) { now = *s })
	return now
}

// On applies an event.
func (c *Claim) On(e Event) {
	c.update(func(s *State) {
		s.Intent = intents[s.Intent][e]
		s.Taken = s.Taken || e >= Yield
		s.Exclusive = s.Exclusive && e < Join
		if e == Publish {
			s.Naming = AtPublish
		}
	})
}

// Become changes the standing. Only a file with a name becomes Unlinked, and only that one Deleted.
func (c *Claim) Become(to Standing) {
	c.update(func(s *State) {
		if (to != Unlinked || s.HasName()) && (to != Deleted || s.Standing == Unlinked) {
			s.Standing = to
		}
	})
}

// Renamed follows the rename of an unpublished file.
func (c *Claim) Renamed(taken bool) { c.update(func(s *State) { s.Intent, s.Taken = Rename, taken }) }

// AttrSet follows a program's change of attributes, after which an overwrite no longer yields.
func (c *Claim) AttrSet() {
	if c.Now().Intent == IfUnchanged {
		c.On(Change)
	}
}

// FoundTaken records that another file has been published under the name.
func (c *Claim) FoundTaken() { c.update(func(s *State) { s.Taken = true }) }

// SetExclusive follows the start or the end of a reservation of the name.
func (c *Claim) SetExclusive(is bool) { c.update(func(s *State) { s.Exclusive = is }) }

// SetNaming changes the naming.
func (c *Claim) SetNaming(n Naming) { c.update(func(s *State) { s.Naming = n }) }
