package delta

import (
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// digestBytes is the length of a truncated SHA-256.
const digestBytes = 16

var errBase = eggs.E("delta.Apply", eggs.Corrupt, "the delta does not fit the version that is here")

// diff returns the edits that turn old into now, as in wire.RoutesDelta, and the positions in now of the entries that
// they insert. Entries with equal ids are compared with same. Ids that repeat only make the result longer.
func diff[T any](old, now []T, id func(T) uint64, same func(a, b T) bool) (edits []uint32, inserted []int) {
	var inOld, inNow map[uint64]int // made when the ids first differ
	var keep, drop, insert uint32
	for i, j := 0, 0; i < len(old) || j < len(now); {
		var drops, inserts bool
		switch {
		case i == len(old) || j == len(now):
			drops, inserts = j == len(now), i == len(old)
		case id(old[i]) == id(now[j]):
			drops = !same(old[i], now[j])
			inserts = drops
		default:
			if inOld == nil {
				inOld, inNow = positions(old, id), positions(now, id)
			}
			to, stays := inNow[id(old[i])]
			from, existed := inOld[id(now[j])]
			// If both occur later in the other list, the one that is further away has moved.
			drops = !stays || to < j || existed && from > i && to-j > from-i
			inserts = !drops
		}
		if drops {
			drop, i = drop+1, i+1
		}
		if inserts {
			inserted, insert, j = append(inserted, j), insert+1, j+1
		}
		if drops || inserts {
			continue
		}
		if drop+insert > 0 {
			edits, keep, drop, insert = append(edits, keep, drop, insert), 0, 0, 0
		}
		keep, i, j = keep+1, i+1, j+1
	}
	if drop+insert > 0 {
		edits = append(edits, keep, drop, insert)
	}
	return edits, inserted
}

func positions[T any](list []T, id func(T) uint64) map[uint64]int {
	at := make(map[uint64]int, len(list))
	for i, x := range list {
		at[id(x)] = i
	}
	return at
}

// pick returns the entries of a list at some positions.
func pick[T any](list []T, at []int) []T {
	picked := make([]T, len(at))
	for i, p := range at {
		picked[i] = list[p]
	}
	return picked
}

// patch applies edits to old, which it does not modify, and returns old itself if there are none. It reports false if
// they do not fit.
func patch[T any](old []T, edits []uint32, inserted []T) ([]T, bool) {
	if len(edits) == 0 {
		return old, len(inserted) == 0
	}
	now := make([]T, 0, len(old)+len(inserted))
	for e := range slices.Chunk(edits, 3) {
		if len(e) < 3 || uint64(e[0])+uint64(e[1]) > uint64(len(old)) || uint64(e[2]) > uint64(len(inserted)) {
			return nil, false
		}
		now = append(append(now, old[:e[0]]...), inserted[:e[2]]...)
		old, inserted = old[e[0]+e[1]:], inserted[e[2]:]
	}
	return slices.Clip(append(now, old...)), len(inserted) == 0
}

// encode returns the encoding of a generated message, which cannot fail.
func encode(m wire.Message) []byte {
	b := make([]byte, m.SizeVT())
	_, _ = m.MarshalToSizedBufferVT(b)
	return b
}

// clone returns a deep copy of a generated message.
func clone[T any, P interface {
	*T
	wire.Message
}](m P) P {
	c := P(new(T))
	_ = c.UnmarshalVT(encode(m))
	return c
}

// copyExcept sets the fields of to from those of from, without copying their values. It goes by reflection so that a
// new field cannot be forgotten.
func copyExcept(to, from protoreflect.ProtoMessage, except ...protoreflect.Name) {
	t := to.ProtoReflect()
	from.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if !slices.Contains(except, f.Name()) {
			t.Set(f, v)
		}
		return true
	})
}

func digestOf(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:digestBytes]
}
