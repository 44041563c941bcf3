package cdc

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/wire"
)

// TestLoggedRequestLosesOnlyHolder: a request with a lease holder was logged without its key and its mirror's token. So
// a restricted key's request about a snapshot counted as an operator's.
func TestLoggedRequestLosesOnlyHolder(t *testing.T) {
	r := &wire.CdcRequest{}
	m := r.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case f.IsList():
			m.Mutable(f).List().AppendMutable()
		case f.Message() != nil:
			m.Mutable(f)
		default:
			m.Set(f, protoreflect.ValueOfUint64(uint64(f.Number())))
		}
	}
	logged := (&engine{}).noteHolder(r)
	r.Holder = 0
	if !proto.Equal(logged, r) {
		t.Errorf("logged %v, want %v", logged, r)
	}
}
