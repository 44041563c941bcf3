package raftshard

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/raft/statestore"
)

func shapeTotalKey(shape safety.Shape) []byte {
	return binary.BigEndian.AppendUint32([]byte{tableShapeTotal}, uint32(shape))
}

func shapePrefix(shape safety.Shape) []byte {
	return binary.BigEndian.AppendUint32(append(make([]byte, 0, 22), tableShape), uint32(shape))
}

func shapeKey(shape safety.Shape, id eggs.InodeID, offset uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(shapePrefix(shape), uint64(id)), offset)
}

// shape returns the shape of a span whose blocks are at places.
func (s *span) shape(places []safety.Place) safety.Shape {
	return safety.ShapeOf(uint8(s.SpanRecord.Class), s.wanted().Blocks(), places)
}

// setShape changes the shape under which a span is indexed. The caller stores the span.
func setShape(tx statestore.Tx, id eggs.InodeID, offset uint64, s *span, shape safety.Shape) {
	was := safety.Shape(s.SpanRecord.Shape)
	if was == shape {
		return
	}
	if was != 0 {
		tx.Delete(shapeKey(was, id, offset))
		addShapeTotal(tx, was, -1)
	}
	if shape != 0 {
		tx.Set(shapeKey(shape, id, offset), nil)
		addShapeTotal(tx, shape, 1)
	}
	s.SpanRecord.Shape = uint32(shape)
}

func addShapeTotal(tx statestore.Tx, shape safety.Shape, spans int64) {
	k := shapeTotalKey(shape)
	if v, ok := tx.Get(k); ok {
		spans += int64(u64(v))
	}
	if spans == 0 {
		tx.Delete(k)
		return
	}
	tx.Set(k, binary.BigEndian.AppendUint64(nil, uint64(spans)))
}

// recordedPlace returns a disk's place as the shard has recorded it.
func recordedPlace(r statestore.Reader, disk uint64) (p safety.Place, ok bool) {
	v, ok := r.Get(key1(tableDiskNode, disk))
	return decodePlace(v), ok
}

func decodePlace(v []byte) (p safety.Place) {
	if len(v) >= 8 {
		p.Node = eggs.NodeID(u64(v))
	}
	if len(v) >= 16 {
		p.Domain = u64(v[8:])
	}
	return p
}

func encodePlace(p safety.Place) []byte {
	v := binary.BigEndian.AppendUint64(nil, uint64(p.Node))
	if p.Domain != 0 {
		v = binary.BigEndian.AppendUint64(v, p.Domain)
	}
	return v
}
