package raftshard

import (
	"cmp"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/writelease"
	"eggsfs/wire"
)

// lessor applies what concerns write leases.
type lessor struct{ a *apply }

func (s lessor) known() bool { return s.a.version() >= wire.WriteLeaseVersion }

func (s lessor) put(l *writeLease) {
	s.a.tx.Set(writeLeaseKey(l.dir, l.client, l.Number), encode(l.WriteLease))
}

func (s lessor) index(l *writeLease) {
	for _, k := range l.indexKeys() {
		s.a.tx.Set(k, nil)
	}
}

func (s lessor) unindex(l *writeLease) {
	for _, k := range l.indexKeys() {
		s.a.tx.Delete(k)
	}
}

func (s lessor) end(r *registration, l *writeLease) {
	s.unindex(l)
	s.a.tx.Delete(writeLeaseKey(l.dir, l.client, l.Number))
	r.rec.Leases--
}

func (s lessor) endAll(r *registration) {
	if r.rec.Leases == 0 {
		return
	}
	for _, l := range findWriteLeases(s.a.tx, r.dir, leasesOfClient(r.dir, r.client)) {
		s.end(r, l)
	}
}

// register applies the part of a Register that concerns leases. returned: it has just returned the delegation.
func (s lessor) register(r *registration, v *wire.Register, returned bool, out *wire.Registered) error {
	if !s.known() {
		return nil
	}
	gotDelegation := out.Delegated && v.Delegation == wire.Register_WANT
	if gotDelegation && v.Postpones {
		r.rec.PostponesSince = int64(s.a.now)
	} else if !out.Delegated {
		r.rec.PostponesSince = 0
	}
	out.Postpones = r.rec.PostponesSince != 0
	for _, refusal := range v.Refusals {
		s.refuse(r, refusal)
	}
	for _, number := range v.EndedLeases {
		if l := loadWriteLease(s.a.tx, r.dir, r.client, number); l != nil {
			s.end(r, l)
		}
	}
	for _, sent := range v.Leases {
		state, err := s.update(r, sent, returned, gotDelegation)
		if err != nil {
			return err
		}
		out.Leases = append(out.Leases, state)
	}
	if r.rec.Leases > writelease.MaxLeases {
		return fail(eggs.TooLarge, r.dir, "", fmt.Sprintf(
			"the client writes %d files here; the limit is %d", r.rec.Leases, writelease.MaxLeases))
	}
	return nil
}

// refuse records a holder's refusal, if the request still waits.
func (s lessor) refuse(r *registration, v *wire.WriteRefusal) {
	recall := v.GetRecall()
	l := loadWriteLease(s.a.tx, r.dir, recall.GetClient(), recall.GetWaiting())
	if l != nil && l.waits() && l.Request.Number == recall.Request.GetNumber() {
		l.Refusal = v.Kind
		s.put(l)
	}
}

// update creates or changes a lease, and answers its request if it can.
func (s lessor) update(r *registration, sent *wire.WriteLease, returned, gotDelegation bool) (
	*wire.WriteLeaseState, error,
) {
	if err := checkWriteLease(r.dir, sent); err != nil {
		return nil, err
	}
	if err := checkDelegation(s.a.tx, r.dir, sent.Name, r.client); err != nil {
		return nil, err
	}
	edge := s.a.edge(&dirEntry{dir: r.dir, name: sent.Name, hash: eggs.NameHash(sent.Name)})
	out := &wire.WriteLeaseState{Target: edge.GetTarget(), Recorded: true}
	l := loadWriteLease(s.a.tx, r.dir, r.client, sent.Number)
	isNew := l == nil
	if isNew {
		l = newWriteLease(r, sent, out.Target)
		out.Recorded = !gotDelegation
	}
	switch {
	case l.Superseded:
	case returned || writelease.RightsOf(l.Rights).Includes(writelease.RightsOf(sent.Rights)):
		l.Rights = sent.Rights
	default:
		return nil, fail(eggs.Invalid, r.dir, sent.Name, "the write lease lacks some of these rights")
	}
	l.Update = sent.Update
	others := l.others(s.a.tx)
	refusal := s.enqueue(l, sent.Request)
	if l.Request != nil && !slices.ContainsFunc(others, l.isBlockedBy) {
		out.Granted = l.grant(others).Wire()
	}
	s.rank(l, sent.Begun, others, out)
	if out.Recorded {
		s.put(l)
	}
	if out.Recorded && isNew {
		s.index(l)
		r.rec.Leases++
	}
	out.Lease = l.WriteLease
	out.Lease.Rights, out.Lease.Refusal = nil, refusal
	return out, nil
}

// checkWriteLease refuses a lease that makes no sense whatever the state.
func checkWriteLease(dir eggs.InodeID, l *wire.WriteLease) error {
	if err := eggs.CheckName(l.GetName()); err != nil {
		return fail(eggs.KindOf(err), dir, l.GetName(), "")
	}
	knownKind := writelease.Changeable <= l.Kind && l.Kind <= writelease.Turn
	validRequest := l.Request == nil || writelease.RequestOf(l.Request).Valid()
	if l.Number == 0 || !knownKind || !validRequest || !writelease.RightsOf(l.Rights).Valid() {
		return fail(eggs.Invalid, dir, l.Name, "the number, kind, rights or request of a write lease")
	}
	return nil
}

// newWriteLease returns a lease without rights. target is what has its name.
func newWriteLease(r *registration, sent *wire.WriteLease, target uint64) *writeLease {
	l := &wire.WriteLease{
		Number: sent.Number, Kind: sent.Kind, Name: sent.Name, File: sent.File,
		Creates: sent.Creates && target == 0, Reserved: sent.Reserved,
	}
	if sent.ByName {
		l.Version = target
	}
	if sent.ByName && l.Kind == writelease.WriteOnce {
		l.File = target
	}
	return &writeLease{l, r.dir, r.client}
}

// enqueue makes a request, which may be nil, that of the lease. A repeated one keeps its place in the queue, or ends
// with the refusal that it has got.
func (s lessor) enqueue(l *writeLease, q *wire.WriteRequest) (refusal uint32) {
	repeated := q != nil && l.Request != nil && q.Number == l.Request.Number
	switch {
	case q == nil || l.Superseded:
		l.Request = nil
	case !repeated:
		l.Request = writelease.RequestOf(q).Wire(q.Number)
		l.Request.Since = int64(s.a.now)
	case l.Refusal != 0:
		refusal = l.Refusal
		l.Request = nil
	}
	l.Refusal = 0
	return refusal
}

// grant ends a request that nothing blocks, and returns the rights that it has added.
func (l *writeLease) grant(others []*writeLease) writelease.Rights {
	q := writelease.RequestOf(l.Request)
	if q.IsRange() {
		limit := q.Limit
		for _, x := range others {
			limit = min(limit, writelease.RightsOf(x.Rights).FreeUntil(q))
			limit = min(limit, writelease.RequestOf(x.Request).Rights().FreeUntil(q))
		}
		q.End = max(q.End, limit)
	}
	granted := q.Rights()
	if len(others) == 0 && !writelease.AwaitsEnd(q.Mode) {
		granted = writelease.All
	}
	l.Rights = writelease.RightsOf(l.Rights).With(granted).Wire()
	l.Request = nil
	return granted
}

// rank records when a replacement has begun, and compares it with the others. Their times may be those of another
// shard, from which the file was moved.
func (s lessor) rank(l *writeLease, begun int64, others []*writeLease, out *wire.WriteLeaseState) {
	var latest int64
	for _, x := range others {
		if x.Rights.GetShared() == writelease.Replace {
			out.Rivals = true
			latest = max(latest, x.Begun)
		}
	}
	switch {
	case !writelease.RightsOf(l.Rights).Covers(writelease.Whole(writelease.Replace)):
		l.Begun = 0
	case begun < 0:
		l.Begun = max(int64(s.a.now), latest+1)
	default:
		l.Begun = begun
	}
	out.Outranked = latest > l.Begun
}

// checkLink is the fence. It returns the lease of a link if that is recorded. version is the file that is linked.
func (s lessor) checkLink(p *dirEntry, v *wire.LinkFile, version uint64) (*writeLease, error) {
	tx, client := s.a.tx, s.a.req.Client
	switch {
	case !s.known():
		return nil, nil
	case v.Lease == nil && v.IfAbsent && postponerOf(tx, p.dir, client) != nil: // the delegate's leases must follow it
		return nil, checkDelegation(tx, p.dir, p.name, client)
	case v.Lease.GetNumber() == 0:
		return nil, nil
	case v.Lease.Takes && s.a.version() >= wire.LinkTakesLeaseVersion:
		return s.take(p, v, version)
	}
	var l *writeLease
	d := s.a.m.delegates.get(tx, p.dir)
	isDelegate := d.client == client && client != 0
	if !isDelegate || d.hasLeases {
		l = loadWriteLease(tx, p.dir, client, v.Lease.Number)
	}
	if l != nil && v.IfAbsent && l.Version != 0 && !l.Unleased && l.Kind == writelease.WriteOnce && !v.Lease.Deferred {
		return nil, p.fail(eggs.Conflict, "another client has published the file, and it has lost this name since")
	}
	if v.Lease.Deferred || l != nil && !l.Superseded {
		return l, nil
	}
	if l == nil && isDelegate && d.number == v.Lease.Registration {
		return nil, nil
	}
	return nil, p.fail(eggs.Conflict, "the write lease has ended")
}

// take records the lease that the first link of a changeable file asks for. It recalls nothing: after a refusal the
// client asks for the lease by a Register, which does.
func (s lessor) take(p *dirEntry, v *wire.LinkFile, version uint64) (*writeLease, error) {
	tx, client := s.a.tx, s.a.req.Client
	l := &writeLease{dir: p.dir, client: client, WriteLease: &wire.WriteLease{
		Number: v.Lease.Number, Kind: writelease.Changeable, Name: p.name, File: cmp.Or(v.Lease.First, version),
		Version: version, Rights: writelease.All.Wire(), Update: 1,
	}}
	r, gone := registrar(s).existing(&wire.RegistrationId{Dir: v.Dir, Client: client, Number: v.Lease.Registration})
	hasRoom := gone == nil && r.rec.Leases < writelease.MaxLeases
	isNew := v.IfAbsent && loadWriteLease(tx, p.dir, client, l.Number) == nil
	leases := findWriteLeases(tx, p.dir, leasesOnName(p.dir, p.name), leasesOnFile(p.dir, l.File))
	contended := checkDelegation(tx, p.dir, p.name, client) != nil ||
		slices.ContainsFunc(leases, func(x *writeLease) bool { return x.client != client })
	if !hasRoom || !isNew || contended {
		return nil, p.fail(eggs.Conflict, "the link cannot take the write lease")
	}
	s.put(l)
	s.index(l)
	r.rec.Leases++
	registrar(s).put(r)
	return l, nil
}

// linked moves the leases of a file to the version that a link has published, and ends the replacements that began
// before it. own is the result of checkLink. A link that names neither a lease nor what it replaces is a rename of
// another file, as far as leases are concerned.
func (s lessor) linked(p *dirEntry, v *wire.LinkFile, own *writeLease, replaced, version uint64) {
	continues := v.Lease.GetNumber() != 0
	if v.Lease == nil {
		continues = v.IfAbsent || v.Replaces != 0
	}
	first := v.Lease.GetFirst()
	isRanked := own != nil && own.Begun != 0
	changesNothing := first != 0 && replaced != 0 && !isRanked
	if !s.known() || !continues || changesNothing || !s.mayHaveLeases(p.dir) {
		return
	}
	prefix := leasesOnName(p.dir, p.name)
	if replaced != 0 {
		prefix = leasesOnFile(p.dir, cmp.Or(first, replaced))
	}
	for _, l := range findWriteLeases(s.a.tx, p.dir, prefix) {
		if l.Creates || l.Kind == writelease.WriteOnce {
			s.rebase(l, v.Lease, p.name, version)
		}
		if isRanked && own.competesWith(l) && l.Begun != 0 && l.Begun < own.Begun {
			l.Superseded, l.Rights = true, nil
		}
		s.put(l)
	}
}

// mayHaveLeases saves most links a scan.
func (s lessor) mayHaveLeases(dir eggs.InodeID) bool {
	d := s.a.m.delegates.get(s.a.tx, dir)
	return d.client == 0 || d.hasLeases
}

// rebase makes a lease one on a new version. by may be nil.
func (s lessor) rebase(l *writeLease, by *wire.LinkLease, name string, version uint64) {
	s.unindex(l)
	l.Name, l.File, l.Version = name, version, version
	if l.Kind == writelease.Changeable {
		l.File = cmp.Or(by.GetFirst(), version)
	}
	l.Creates = false
	l.Unleased = l.Unleased || by == nil
	if by.GetInPlace() && l.client != s.a.req.Client {
		l.InPlace++
	}
	s.index(l)
}
