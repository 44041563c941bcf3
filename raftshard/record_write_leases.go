package raftshard

import (
	"cmp"
	"encoding/binary"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The classes of keys in tableWriteLease.
const (
	classLease       = 'l'
	classLeaseByFile = 'f'
	classLeaseByName = 'n'
)

// writeLease is a stored write lease.
type writeLease struct {
	*wire.WriteLease
	dir    eggs.InodeID
	client uint64
}

// leasesOfClient, leasesOnFile and leasesOnName return prefixes of keys.
func leasesOfClient(dir eggs.InodeID, client uint64) []byte {
	return binary.BigEndian.AppendUint64(append(key1(tableWriteLease, dir), classLease), client)
}

func leasesOnFile(dir eggs.InodeID, file uint64) []byte {
	return binary.BigEndian.AppendUint64(append(key1(tableWriteLease, dir), classLeaseByFile), file)
}

func leasesOnName(dir eggs.InodeID, name string) []byte {
	return append(append(append(key1(tableWriteLease, dir), classLeaseByName), name...), 0)
}

func writeLeaseKey(dir eggs.InodeID, client, number uint64) []byte {
	return binary.BigEndian.AppendUint64(leasesOfClient(dir, client), number)
}

// indexPrefixes returns the prefixes under which all leases on the same file are found.
func (l *writeLease) indexPrefixes() (all [][]byte) {
	if l.File != 0 {
		all = append(all, leasesOnFile(l.dir, l.File))
	}
	if l.Creates {
		all = append(all, leasesOnName(l.dir, l.Name))
	}
	return all
}

func (l *writeLease) indexKeys() [][]byte {
	keys := l.indexPrefixes()
	for i, prefix := range keys {
		keys[i] = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(prefix, l.client), l.Number)
	}
	return keys
}

// loadWriteLease returns a lease, or nil.
func loadWriteLease(r statestore.Reader, dir eggs.InodeID, client, number uint64) *writeLease {
	rec, ok := load[wire.WriteLease](r, writeLeaseKey(dir, client, number))
	if !ok {
		return nil
	}
	return &writeLease{rec, dir, client}
}

// findWriteLeases returns the leases that have a key with one of the prefixes, each once. All keys end with a client
// and a number.
func findWriteLeases(r statestore.Reader, dir eggs.InodeID, prefixes ...[]byte) (all []*writeLease) {
	var ids [][2]uint64
	for _, prefix := range prefixes {
		r.Scan(prefix, after(prefix), false, func(k, _ []byte) bool {
			ids = append(ids, [2]uint64{u64(k[len(k)-16:]), u64(k[len(k)-8:])})
			return true
		})
	}
	slices.SortFunc(ids, func(a, b [2]uint64) int { return slices.Compare(a[:], b[:]) })
	for _, id := range slices.Compact(ids) {
		if l := loadWriteLease(r, dir, id[0], id[1]); l != nil {
			all = append(all, l)
		}
	}
	return all
}

// others returns the leases of other clients on the same file.
func (l *writeLease) others(r statestore.Reader) []*writeLease {
	return slices.DeleteFunc(findWriteLeases(r, l.dir, l.indexPrefixes()...), func(x *writeLease) bool {
		return !l.competesWith(x)
	})
}

// competesWith reports whether two leases on one file can conflict.
func (l *writeLease) competesWith(x *writeLease) bool {
	return x.client != l.client && x.Kind == l.Kind && !x.Superseded
}

// waits reports whether the lease has a request without an answer.
func (l *writeLease) waits() bool { return l.Request != nil && l.Refusal == 0 && !l.Superseded }

// isHeldUpBy reports whether another client's rights conflict with the lease's request.
func (l *writeLease) isHeldUpBy(x *writeLease) bool {
	if writelease.AwaitsEnd(l.Request.Mode) && writelease.AwaitsEnd(x.Request.GetMode()) {
		return false
	}
	// Its mount may be unable to answer until its own request is granted, and looks for the file then anyway.
	onlyWaits := x.waits() && writelease.Rights{}.Includes(writelease.RightsOf(x.Rights))
	if onlyWaits && x.Kind == writelease.Changeable {
		return false
	}
	return writelease.RightsOf(x.Rights).Conflicts(writelease.RequestOf(l.Request))
}

// isQueuedBehind reports whether another client's earlier request conflicts with that of the lease.
func (l *writeLease) isQueuedBehind(x *writeLease) bool {
	if !x.waits() || writelease.AwaitsEnd(l.Request.Mode) {
		return false
	}
	if l.Request.Continues && x.isHeldUpBy(l) {
		return false
	}
	earlier := cmp.Or(cmp.Compare(x.Request.Since, l.Request.Since), cmp.Compare(x.client, l.client)) < 0
	return earlier && writelease.RequestOf(x.Request).Rights().Conflicts(writelease.RequestOf(l.Request))
}

func (l *writeLease) isBlockedBy(x *writeLease) bool { return l.isQueuedBehind(x) || l.isHeldUpBy(x) }

// creatorsOf returns the leases of other clients that are creating a name without a reservation. It returns none if the
// client is one of the creators, which must not keep each other from publishing.
func creatorsOf(r statestore.Reader, dir eggs.InodeID, name string, client uint64) []*writeLease {
	all := slices.DeleteFunc(findWriteLeases(r, dir, leasesOnName(dir, name)), (*writeLease).GetReserved)
	if slices.ContainsFunc(all, func(l *writeLease) bool { return l.client == client }) {
		return nil
	}
	return all
}

// postponerOf returns the registration of another client that may have created files in a directory without linking
// them, or nil.
func postponerOf(r statestore.Reader, dir eggs.InodeID, client uint64) *registration {
	delegate := delegateOf(r, dir)
	if delegate == 0 || delegate == client {
		return nil
	}
	if g := loadRegistration(r, dir, delegate); g != nil && g.rec.PostponesSince != 0 {
		return g
	}
	return nil
}
