package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// obstacle is a registration that is in the way of a request.
type obstacle struct {
	*registration
	recall wire.RecallReason // none: its client has every right to be there
}

// obstacles finds the registrations in the way of a request, for the leader to recall or evict. Apply alone decides
// about the request, so the state that this reads may be out of date.
type obstacles struct {
	r statestore.Reader
	// refusedIn is the directory in which the request was refused with Locked, or 0 if it is yet to be proposed. A name
	// that has an edge there may have lost it to an earlier verb of the request.
	refusedIn eggs.InodeID
	all       []obstacle
}

func (o *obstacles) ofRequest(req *wire.ShardRequest) {
	for _, v := range req.Verbs {
		switch x := v.GetVerb().(type) {
		case *wire.Verb_LinkFile:
			o.ofLink(x.LinkFile, req.Client)
		case *wire.Verb_Rename:
			if r := x.Rename; r.GetNoReplace() && !r.AssumesFree && !r.Exchange {
				o.ofName(r.Dir, r.To, req.Client)
			}
		case *wire.Verb_Symlink:
			o.ofName(x.Symlink.GetDir(), x.Symlink.GetName(), req.Client)
		case *wire.Verb_AddLink:
			o.ofName(x.AddLink.GetDir(), x.AddLink.GetName(), req.Client)
			o.ofLinkSource(x.AddLink.GetSource(), req.Client)
		case *wire.Verb_MakeStub:
			o.ofLinkSource(x.MakeStub.GetSource(), req.Client)
		case *wire.Verb_AnchorFile:
			o.ofLinkSource(x.AnchorFile, req.Client)
		case *wire.Verb_Retarget:
			o.ofLinkSource(x.Retarget.GetFile(), req.Client)
		case *wire.Verb_Undelete:
			if !x.Undelete.GetReplace() {
				o.ofName(x.Undelete.GetDir(), x.Undelete.GetTo(), req.Client)
			}
		case *wire.Verb_CreateEdge:
			if e := x.CreateEdge; !e.GetReplaceFile() && e.GetReplaced() == 0 {
				o.ofName(e.GetDir(), e.GetName(), req.Client)
			}
		case *wire.Verb_Reserve:
			o.ofName(x.Reserve.GetDir(), x.Reserve.GetName(), 0)
		case *wire.Verb_Register:
			id := x.Register.GetId()
			for _, n := range x.Register.GetReserve() {
				o.ofName(id.GetDir(), n.GetName(), id.GetClient())
			}
			for _, l := range x.Register.GetLeases() {
				o.ofWriteLease(id, l)
			}
			for _, l := range x.Register.GetLocks() {
				o.ofLocks(id.GetDir(), id.GetClient(), l)
			}
		case *wire.Verb_SetLocks:
			o.ofLocks(x.SetLocks.GetId().GetDir(), x.SetLocks.GetId().GetClient(), x.SetLocks.GetLocks())
		case *wire.Verb_Unlink:
			if x.Unlink.GetDirectory() {
				o.ofRemoval(eggs.InodeID(x.Unlink.Target))
			}
		case *wire.Verb_RemoveOwner:
			o.ofRemoval(eggs.InodeID(x.RemoveOwner.GetDir()))
		}
	}
}

func (o *obstacles) ofLink(l *wire.LinkFile, client uint64) {
	if !l.GetIfAbsent() || l.Archive {
		return
	}
	if !l.AssumesFree {
		o.ofName(l.Dir, l.Name, client)
	} else if g := postponerOf(o.r, eggs.InodeID(l.Dir), client); g != nil && l.Lease == nil {
		o.add(g.dir, g.client, client, wire.RecallReason_RECALL_DELEGATION)
	}
}

// ofName finds what is in the way of an exclusive operation on a name.
func (o *obstacles) ofName(id uint64, name string, client uint64) {
	dir := eggs.InodeID(id)
	if _, ok := o.r.Get(nameKey(tableEdge, dir, eggs.NameHash(name), name)); ok && dir != o.refusedIn {
		return
	}
	o.add(dir, delegateOf(o.r, dir), client, wire.RecallReason_RECALL_DELEGATION)
	o.add(dir, reserverOf(o.r, dir, name), client, wire.RecallReason_RECALL_NONE)
	for _, l := range creatorsOf(o.r, dir, name, client) {
		o.add(dir, l.client, client, wire.RecallReason_RECALL_NONE)
	}
}

func (o *obstacles) ofLocks(id, client uint64, l *wire.NameLocks) {
	dir := eggs.InodeID(id)
	if checkLocks(dir, l) != nil || len(l.Ranges) == 0 {
		return
	}
	if delegate := delegateOf(o.r, dir); delegate != 0 {
		o.add(dir, delegate, client, wire.RecallReason_RECALL_DELEGATION)
		return
	}
	scanConflicts(o.r, dir, client, l, func(other uint64, _ *wire.LockRange) bool {
		o.add(dir, other, client, wire.RecallReason_RECALL_NONE)
		return true
	})
}

func (o *obstacles) ofLinkSource(v *wire.AnchorFile, client uint64) {
	if v == nil {
		return
	}
	for _, l := range locksAgainstLink(v) {
		o.ofLocks(v.GetDir(), client, l)
	}
}

func (o *obstacles) ofRemoval(dir eggs.InodeID) {
	if hasPrefix(o.r, key1(tableEdge, dir)) {
		return
	}
	for _, g := range registrationsIn(o.r, dir) {
		o.all = append(o.all, obstacle{g, wire.RecallReason_RECALL_REMOVAL})
	}
}

// add adds the registration of another client than self, once. other may be 0.
func (o *obstacles) add(dir eggs.InodeID, other, self uint64, recall wire.RecallReason) {
	listed := func(x obstacle) bool { return x.dir == dir && x.client == other }
	if other == 0 || other == self || slices.ContainsFunc(o.all, listed) {
		return
	}
	if g := loadRegistration(o.r, dir, other); g != nil {
		o.all = append(o.all, obstacle{g, recall})
	}
}

// claimedDirs lists the directories in which a request takes a delegation or reserves names. Other holders must flush
// their write-behind changes first, and get no such lease afterwards. A delegate that returns its delegation waits for
// nobody: the holder that it would wait for may be waiting for that return.
//
// Any other new registration ends only an exclusive lease, whose holder would take the directory for empty.
func claimedDirs(t *leaseTable, verbs []*wire.Verb) (all []lease.Touch) {
	for _, v := range verbs {
		r := v.GetRegister()
		excludes := len(r.GetReserve()) > 0 || r.GetCreate() && t.Exclusive(r.Id.GetDir())
		if r.GetDelegation() == wire.Register_WANT || excludes && r.Delegation != wire.Register_RETURN {
			all = append(all, lease.Touch{Inode: r.Id.GetDir()})
		}
	}
	return all
}

// prepareRegistrations lists the directories that are not to be delegated.
func (p *preparation) prepareRegistrations(t *leaseTable) {
	for _, v := range p.req.Verbs {
		r := v.GetRegister()
		dir := r.GetId().GetDir()
		if r.GetDelegation() == wire.Register_WANT && t.liveness.isContended(eggs.InodeID(dir)) {
			p.entry.Contended = append(p.entry.Contended, dir)
		}
	}
}
