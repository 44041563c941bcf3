package raftshard

import (
	"encoding/binary"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The classes of a registration's names, as in their keys.
const (
	classReserved = 'r'
	classWriting  = 'w'
	classFlock    = 'f'
	classPosix    = 'p'
)

// classByFile marks the keys of tableLocks that are the index by file.
const classByFile = 'i'

var nameClasses = []byte{classReserved, classWriting, classFlock, classPosix}

func lockClass(kind wire.NameLocks_Kind) byte {
	if kind == wire.NameLocks_POSIX {
		return classPosix
	}
	return classFlock
}

func exclusiveKey(dir eggs.InodeID, name string) []byte {
	return append(key1(tableExclusive, dir), name...)
}

// lockPrefix is what the keys of all clients' locks of one class on a name begin with.
func lockPrefix(dir eggs.InodeID, class byte, name string) []byte {
	return append(append(append(key1(tableLocks, dir), class), name...), 0)
}

func lockKey(dir eggs.InodeID, class byte, name string, client uint64) []byte {
	return binary.BigEndian.AppendUint64(lockPrefix(dir, class, name), client)
}

// filePrefix is what the keys in the index of one class of locks on a file begin with.
func filePrefix(dir eggs.InodeID, class byte, file uint64) []byte {
	return binary.BigEndian.AppendUint64(append(key1(tableLocks, dir), classByFile, class), file)
}

func lockedFileKey(dir eggs.InodeID, class byte, file, client uint64, name string) []byte {
	return append(binary.BigEndian.AppendUint64(filePrefix(dir, class, file), client), name...)
}

// registration is a stored registration.
type registration struct {
	dir    eggs.InodeID
	client uint64
	rec    *RegistrationRecord
}

// loadRegistration returns a client's registration in a directory, or nil.
func loadRegistration(r statestore.Reader, dir eggs.InodeID, client uint64) *registration {
	rec, ok := load[RegistrationRecord](r, key2(tableRegistration, dir, client))
	if !ok {
		return nil
	}
	return &registration{dir: dir, client: client, rec: rec}
}

// scanRegistrations calls f for the registrations whose keys begin with prefix, until it returns false.
func scanRegistrations(r statestore.Reader, prefix []byte, f func(*registration) bool) {
	scanRegistrationRange(r, prefix, after(prefix), f)
}

func scanRegistrationRange(r statestore.Reader, lo, hi []byte, f func(*registration) bool) {
	r.Scan(lo, hi, false, func(k, v []byte) bool {
		reg := &registration{dir: eggs.InodeID(u64(k[1:])), client: u64(k[9:]), rec: &RegistrationRecord{}}
		return reg.rec.UnmarshalVT(v) != nil || f(reg)
	})
}

func registrationsIn(r statestore.Reader, dir eggs.InodeID) (all []*registration) {
	scanRegistrations(r, key1(tableRegistration, dir), func(reg *registration) bool {
		all = append(all, reg)
		return true
	})
	return all
}

// registeredDirs lists the directories in which a client is registered.
func registeredDirs(r statestore.Reader, client uint64) (dirs []eggs.InodeID) {
	prefix := key1(tableRegisteredBy, client)
	r.Scan(prefix, after(prefix), false, func(k, _ []byte) bool {
		dirs = append(dirs, eggs.InodeID(u64(k[9:])))
		return true
	})
	return dirs
}

func (g *registration) id() *wire.RegistrationId {
	return &wire.RegistrationId{Dir: uint64(g.dir), Client: g.client, Number: g.rec.Number}
}

func (g *registration) nameKey(class byte, name string) []byte {
	return append(binary.BigEndian.AppendUint64(append(key1(tableRegisteredName, g.dir), class), g.client), name...)
}

// names lists the registration's names of a class.
func (g *registration) names(r statestore.Reader, class byte) (names []string) {
	prefix := g.nameKey(class, "")
	r.Scan(prefix, after(prefix), false, func(k, _ []byte) bool {
		names = append(names, string(k[len(prefix):]))
		return true
	})
	return names
}

// process returns what the client has reported about itself, or nil.
func (g *registration) process() *wire.Process {
	p := &wire.Process{}
	if g == nil || len(g.rec.Process) == 0 || p.UnmarshalVT(g.rec.Process) != nil {
		return nil
	}
	return p
}

// describe names the client for an error message.
func (g *registration) describe() string {
	p := g.process()
	if p == nil {
		return fmt.Sprintf("client %016x", g.client)
	}
	return fmt.Sprintf("client %016x (%q, pid %d on %q)", g.client, p.Program, p.Pid, p.Host)
}

func describeClient(r statestore.Reader, dir eggs.InodeID, client uint64) string {
	g := loadRegistration(r, dir, client)
	if g == nil {
		g = &registration{client: client, rec: &RegistrationRecord{}}
	}
	return g.describe()
}

// clientAt returns the client that is the value of a key, or 0.
func clientAt(r statestore.Reader, key []byte) uint64 {
	if v, _ := r.Get(key); len(v) == 8 {
		return u64(v)
	}
	return 0
}

// delegateOf returns the client that has a directory's delegation, or 0.
func delegateOf(r statestore.Reader, dir eggs.InodeID) uint64 {
	return clientAt(r, key1(tableDelegate, dir))
}

// reserverOf returns the client whose registration reserves a name, or 0.
func reserverOf(r statestore.Reader, dir eggs.InodeID, name string) uint64 {
	return clientAt(r, exclusiveKey(dir, name))
}

// checkDelegation fails with Locked if another client has the directory's delegation.
func checkDelegation(r statestore.Reader, dir eggs.InodeID, name string, client uint64) error {
	if other := delegateOf(r, dir); other != 0 && other != client {
		return fail(eggs.Locked, dir, name, "the directory is delegated to "+describeClient(r, dir, other))
	}
	return nil
}

// othersDecide reports whether another client has the delegation of a directory, or has reserved names in it.
func othersDecide(r statestore.Reader, dir eggs.InodeID, client uint64) (some bool) {
	if delegate := delegateOf(r, dir); delegate != 0 {
		return delegate != client
	}
	prefix := key1(tableExclusive, dir)
	r.Scan(prefix, after(prefix), false, func(_, v []byte) bool {
		some = len(v) != 8 || u64(v) != client
		return !some
	})
	return some
}

// sessionsReserve reports whether a session has a live reservation in a directory.
func sessionsReserve(r statestore.Reader, dir eggs.InodeID, now eggs.Time) (some bool) {
	prefix := key1(tableReserved, dir)
	r.Scan(prefix, after(prefix), false, func(_, v []byte) bool {
		rec := &ReservationRecord{}
		some = rec.UnmarshalVT(v) == nil && eggs.Time(rec.Deadline) > now && sessions.Live(r, rec.Session, now)
		return !some
	})
	return some
}

// unpublished returns a name in a directory that is reserved or being written, and its client; 0 if there is none.
func unpublished(r statestore.Reader, dir eggs.InodeID) (client uint64, name string) {
	for _, class := range []byte{classReserved, classWriting} {
		prefix := append(key1(tableRegisteredName, dir), class)
		r.Scan(prefix, after(prefix), false, func(k, _ []byte) bool {
			client, name = u64(k[len(prefix):]), string(k[len(prefix)+8:])
			return false
		})
		if client != 0 {
			break
		}
	}
	return client, name
}

// occupied reports whether a directory has entries, or names that are reserved or being written.
func occupied(r statestore.Reader, dir eggs.InodeID) bool {
	if hasPrefix(r, key1(tableEdge, dir)) {
		return true
	}
	client, _ := unpublished(r, dir)
	return client != 0
}

func hasPrefix(r statestore.Reader, prefix []byte) (some bool) {
	r.Scan(prefix, after(prefix), false, func(_, _ []byte) bool {
		some = true
		return false
	})
	return some
}

// listIDs lists the ids at the end of keys that begin with table and prefix.
func listIDs(r statestore.Reader, table byte, prefix []byte, afterID uint64, limit int) (ids []uint64, end bool) {
	p := append([]byte{table}, prefix...)
	lo := append(slices.Clone(p), key1(0, afterID+1)[1:]...)
	end = true
	r.Scan(lo, after(p), false, func(k, _ []byte) bool {
		if len(ids) == limit {
			end = false
			return false
		}
		ids = append(ids, u64(k[len(p):]))
		return true
	})
	return ids, end
}
