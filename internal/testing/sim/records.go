package sim

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

func u64(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

// each calls f with the records of a table; see raftshard/formats.go and cdc/doc.go.
func each(r statestore.Reader, table byte, f func(k, v []byte)) {
	r.Scan([]byte{table}, []byte{table + 1}, false, func(k, v []byte) bool {
		f(k, v)
		return true
	})
}

// record decodes a value that a state machine wrote.
func record[T any, R interface {
	*T
	UnmarshalVT([]byte) error
}](v []byte) *T {
	m := new(T)
	if err := R(m).UnmarshalVT(v); err != nil {
		panic(err)
	}
	return m
}

// stored returns the record of a key, or nil.
func stored[T any, R interface {
	*T
	UnmarshalVT([]byte) error
}](r statestore.Reader, key []byte) *T {
	if v, ok := r.Get(key); ok {
		return record[T, R](v)
	}
	return nil
}

// storedContent returns a digest of the spans of a linked file, or 0 if there is no such file.
func storedContent(r statestore.Reader, id eggs.InodeID) uint64 {
	f := stored[raftshard.FileRecord](r, fileKey('f', uint64(id)))
	if f == nil || f.Nameless {
		return 0
	}
	digest := uint64(1)
	for _, s := range storedSpans(r, uint64(id), f.Size) {
		digest = Seed(digest).of(s.size, uint64(s.crc))
	}
	return digest
}

// storedSpan is a span as its shard has it.
type storedSpan struct {
	file      eggs.InodeID
	rec       *raftshard.SpanRecord
	locations []*wire.Location
	state     wire.SpanState
}

func (s storedSpan) blocks() (all []*wire.Block) {
	for _, l := range s.locations {
		all = append(all, l.Blocks...)
	}
	return all
}

// eachSpan calls f with all spans of a shard.
func (w *World) eachSpan(r keys, f func(storedSpan)) {
	each(r, 'p', func(k, v []byte) {
		s := storedSpan{file: eggs.InodeID(u64(k[1:])), rec: record[raftshard.SpanRecord](v)}
		for _, b := range s.rec.Locations {
			s.locations = append(s.locations, record[wire.Location](b))
		}
		if t, ok := r.Get(append([]byte{'t'}, k[1:9]...)); ok {
			if rec := record[raftshard.TransientRecord](t); rec.File.Last == u64(k[9:]) {
				s.state = wire.SpanState(rec.State)
			}
		}
		f(s)
	})
}

func fileKey(table byte, numbers ...uint64) []byte {
	k := []byte{table}
	for _, n := range numbers {
		k = binary.BigEndian.AppendUint64(k, n)
	}
	return k
}

// storedSpans returns the spans of a file, also those that it shares, up to the first that is missing.
func storedSpans(r statestore.Reader, id, size uint64) (all []writtenSpan) {
	for at := uint64(0); at < size; {
		x := &raftshard.ExtentRecord{Holder: id, Offset: at, Size: 1}
		if v, ok := r.Get(fileKey('z', id, at)); ok {
			x = record[raftshard.ExtentRecord](v)
		}
		for offset := x.Offset; offset < x.Offset+x.Size; {
			v, ok := r.Get(fileKey('p', x.Holder, offset))
			if !ok {
				return all
			}
			s := record[raftshard.SpanRecord](v)
			all, at, offset = append(all, writtenSpan{size: s.Size, crc: s.Crc}), at+s.Size, offset+s.Size
		}
	}
	return all
}
