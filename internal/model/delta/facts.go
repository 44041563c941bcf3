package delta

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxServed is how many versions of the facts a FactsServer remembers. Nodes ask every 2 s. Versions share their
// records, so each costs 8 bytes per disk.
const maxServed = 64

// versionedFacts are facts with their digest, which begins with their version.
type versionedFacts struct {
	facts  *wire.Facts
	digest []byte
}

func factsDigest(f *wire.Facts) []byte {
	return append(binary.AppendUvarint(nil, f.Version), digestOf(encode(f))...)
}

// FactsServer answers requests for the facts. The zero value is ready, and safe for concurrent use.
type FactsServer struct {
	mu     sync.Mutex
	served []versionedFacts // oldest first
}

// Answer returns what an answer to q has of the facts f, which must be immutable. The results are read-only.
func (s *FactsServer) Answer(q *wire.GetFacts, f *wire.Facts) (*wire.Facts, *wire.FactsDelta) {
	if !q.GetDeltas() || f == nil {
		return f, nil
	}
	digest, base := s.lookUp(f, q.Base)
	switch {
	case bytes.Equal(digest, q.Base):
		return nil, &wire.FactsDelta{Base: digest}
	case base == nil:
		return f, &wire.FactsDelta{Digest: digest}
	}
	changed, d := withoutLists(f), &wire.FactsDelta{Digest: digest, Base: q.Base}
	d.NodeEdits, changed.Nodes = diffRecords(base.Nodes, f.Nodes, (*wire.NodeFact).GetId)
	d.DiskEdits, changed.Disks = diffRecords(base.Disks, f.Disks, (*wire.DiskFact).GetId)
	d.GroupEdits, changed.Groups = diffRecords(base.Groups, f.Groups, func(g *wire.PutReplicas) uint64 {
		return uint64(g.Group)
	})
	return changed, d
}

// lookUp remembers f. It returns the digest of f, and the facts that have another digest, or nil.
func (s *FactsServer) lookUp(f *wire.Facts, other []byte) (digest []byte, base *wire.Facts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.served {
		if v.facts == f {
			digest = v.digest
		}
		if bytes.Equal(v.digest, other) {
			base = v.facts
		}
	}
	if digest == nil {
		digest = factsDigest(f)
		if len(s.served) == maxServed {
			s.served = slices.Delete(s.served, 0, 1)
		}
		s.served = append(s.served, versionedFacts{f, digest})
	}
	return digest, base
}

func withoutLists(f *wire.Facts) *wire.Facts {
	rest := &wire.Facts{}
	copyExcept(rest, f, "nodes", "disks", "groups")
	return rest
}

func diffRecords[T interface {
	comparable
	wire.Message
}](old, now []T, id func(T) uint64) (edits []uint32, inserted []T) {
	edits, at := diff(old, now, id, func(a, b T) bool { return a == b || bytes.Equal(encode(a), encode(b)) })
	return edits, pick(now, at)
}

// apply returns the whole facts of an answer to a request with v as its base. It modifies neither.
func (v versionedFacts) apply(f *wire.Facts, d *wire.FactsDelta) (versionedFacts, error) {
	switch {
	case len(d.GetBase()) == 0:
		return versionedFacts{f, d.GetDigest()}, nil
	case !bytes.Equal(d.Base, v.digest):
		return versionedFacts{}, errBase
	case len(d.Digest) == 0:
		return v, nil
	case f == nil:
		return versionedFacts{}, errBase
	}
	whole := withoutLists(f)
	var fit [3]bool
	whole.Nodes, fit[0] = patch(v.facts.Nodes, d.NodeEdits, f.Nodes)
	whole.Disks, fit[1] = patch(v.facts.Disks, d.DiskEdits, f.Disks)
	whole.Groups, fit[2] = patch(v.facts.Groups, d.GroupEdits, f.Groups)
	if fit != [3]bool{true, true, true} {
		return versionedFacts{}, errBase
	}
	return versionedFacts{whole, d.Digest}, nil
}

// FactsCache keeps the facts of the last answer, so that the next one is a delta. The zero value is ready, and safe for
// concurrent use.
type FactsCache struct {
	last atomic.Pointer[versionedFacts]
}

// Fetch reads the facts from the coordinator, as linearizably as query does. The result is read-only.
func (c *FactsCache) Fetch(ctx context.Context, query func(context.Context, *wire.CdcQuery) (*wire.CdcAnswer, error),
) (*wire.Facts, error) {
	var base versionedFacts
	if last := c.last.Load(); last != nil {
		base = *last
	}
	get := &wire.GetFacts{Deltas: true, Base: base.digest}
	a, err := query(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: get}})
	if err != nil {
		return nil, err
	}
	now, err := base.apply(a.Facts, a.FactsDelta)
	if err == nil && now.facts == nil {
		now, err = versionedFacts{}, eggs.E("delta.Fetch", eggs.Corrupt, "the coordinator answered no facts")
	}
	c.last.Store(&now)
	return now.facts, err
}
