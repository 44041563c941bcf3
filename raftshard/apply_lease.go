package raftshard

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Limits of what a session has. They bound the work of an entry that ends a session.
const (
	// MaxLeased is how many ids one verb may lease. Before wire.ManyRegistrationsVersion it is also how many unused ids
	// a session may have.
	MaxLeased = 4096
	// maxUnusedIDs is how many unused ids a session may have. Each new file that is open and has sent no content holds
	// one, and this allows four such files in each directory of wire.RegistrationLimit.
	maxUnusedIDs = 65536
	// MaxReserved is how many names a session may reserve: its unfinished O_EXCL creates.
	MaxReserved = 4096
)

// leaseIDs returns file ids that this session may use in Construct.
func (a *apply) leaseIDs(v *wire.LeaseIds) (*wire.Result, error) {
	if v.Count == 0 || v.Count > MaxLeased {
		return nil, fail(eggs.Invalid, 0, "", fmt.Sprintf("lease 1 to %d ids", MaxLeased))
	}
	limit := MaxLeased
	if a.version() >= wire.ManyRegistrationsVersion {
		limit = maxUnusedIDs
	}
	held := 0
	prefix := key1(tableLease, a.req.Session)
	a.tx.Scan(prefix, after(prefix), false, func(_, v []byte) bool { held += len(v) / 2; return true })
	if held+int(v.Count) > limit {
		return nil, fail(eggs.TooLarge, 0, "", fmt.Sprintf(
			"the session has %d unused ids; the limit is %d", held, limit))
	}
	ids := make([]uint64, v.Count)
	var key, page []byte
	for i := range ids {
		id := a.nextID(eggs.KindFile)
		ids[i] = uint64(id)
		if k := leaseKey(a.req.Session, id); !bytes.Equal(k, key) {
			if key != nil {
				a.tx.Set(key, page)
			}
			key = k
			page, _ = a.tx.Get(key)
		}
		page = binary.BigEndian.AppendUint16(page, leaseRest(id))
	}
	a.tx.Set(key, page)
	return &wire.Result{Result: &wire.Result_IdsLeased{IdsLeased: &wire.IdsLeased{Ids: ids}}}, nil
}

// takeLeased uses a leased id.
func (a *apply) takeLeased(id eggs.InodeID) error {
	k := leaseKey(a.req.Session, id)
	page, _ := a.tx.Get(k)
	i := len(page) - 2 // clients take the newest first
	for ; i >= 0 && binary.BigEndian.Uint16(page[i:]) != leaseRest(id); i -= 2 {
	}
	if i < 0 || id.Kind() != eggs.KindFile || id.Shard() != a.m.shard {
		return fail(eggs.Conflict, id, "", "not an unused id of a lease of this session")
	}
	if len(page) == 2 {
		a.tx.Delete(k)
	} else {
		a.tx.Set(k, append(page[:i], page[i+2:]...))
	}
	return nil
}

func (a *apply) endLeases(session uint64) {
	for _, k := range a.keys(key1(tableLease, session)) {
		a.tx.Delete(k)
	}
}

// keys returns the keys that begin with prefix.
func (a *apply) keys(prefix []byte) (keys [][]byte) {
	a.tx.Scan(prefix, after(prefix), false, func(k, _ []byte) bool {
		keys = append(keys, bytes.Clone(k))
		return true
	})
	return keys
}

// reserve reserves a name for an O_EXCL create, so that open already knows the outcome.
func (a *apply) reserve(v *wire.Reserve) (*wire.Result, error) {
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	if e := a.edge(&p); e != nil {
		if err := a.checkUnlocked(&p, e); err != nil {
			return nil, err
		}
		return nil, p.fail(eggs.Exist, "")
	}
	if a.usedSince(&p, v.FreeSince) {
		return nil, p.fail(eggs.Exist, "another client has used the name meanwhile")
	}
	// A delegate does not know of a session's reservations, not even of its own session's.
	if err := (registrar{a}).checkExclusive(&p, 0); err != nil {
		return nil, err
	}
	r, mine := a.reservation(&p)
	if r != nil && !mine {
		return nil, p.fail(eggs.Exist, "the name is reserved")
	}
	if !mine {
		held := len(a.keys(key1(tableReservedBy, a.req.Session)))
		if held >= MaxReserved {
			return nil, p.fail(eggs.TooLarge, fmt.Sprintf(
				"the session has %d names reserved; the limit is %d", held, MaxReserved))
		}
		a.dropReservation(&p) // another session's, which has ended
	}
	a.putReservation(&p, !mine)
	return nil, nil
}

func (a *apply) putReservation(p *dirEntry, fresh bool) {
	if fresh {
		a.state.reserved++
	}
	a.tx.Set(nameKey(tableReserved, p.dir, p.hash, p.name), encode(&ReservationRecord{
		Session: a.req.Session, Deadline: int64(a.now + ConstructionLife),
	}))
	a.tx.Set(reservedByKey(a.req.Session, p.dir, p.hash, p.name), nil)
}

// release ends this session's reservation of a name. It leaves that of another session alone.
func (a *apply) release(v *wire.Release) (*wire.Result, error) {
	p := dirEntry{dir: eggs.InodeID(v.Dir), name: v.Name, hash: eggs.NameHash(v.Name)}
	if _, mine := a.reservation(&p); mine {
		a.dropReservation(&p)
	}
	return nil, nil
}

// reservation returns the reservation of a name, if it has not ended, and whether it is this session's.
func (a *apply) reservation(p *dirEntry) (r *ReservationRecord, mine bool) {
	if a.state.reserved == 0 {
		return nil, false
	}
	r, ok := load[ReservationRecord](a.tx, nameKey(tableReserved, p.dir, p.hash, p.name))
	if !ok {
		return nil, false
	}
	mine = r.Session == a.req.Session && a.req.Session != 0
	if !mine && (eggs.Time(r.Deadline) <= a.now || !sessions.Live(a.tx, r.Session, a.now)) {
		return nil, false
	}
	return r, mine
}

// checkReservation fails with Exist when another session has reserved the name.
func (a *apply) checkReservation(p *dirEntry) error {
	if r, mine := a.reservation(p); r != nil && !mine {
		return p.fail(eggs.Exist, "the name is reserved")
	}
	return nil
}

// dropReservation removes whatever reservation a name has.
func (a *apply) dropReservation(p *dirEntry) {
	k := nameKey(tableReserved, p.dir, p.hash, p.name)
	if r, ok := load[ReservationRecord](a.tx, k); ok {
		a.state.reserved--
		a.tx.Delete(k)
		a.tx.Delete(reservedByKey(r.Session, p.dir, p.hash, p.name))
	}
}

func (a *apply) endReservations(session uint64) {
	for _, k := range a.keys(key1(tableReservedBy, session)) {
		a.state.reserved--
		a.tx.Delete(k)
		a.tx.Delete(append([]byte{tableReserved}, k[9:]...))
	}
}
