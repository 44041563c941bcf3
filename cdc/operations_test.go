package cdc

import (
	"testing"

	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// TestOperationsAreComplete: each operation is validated, and exactly the transactions have resources to queue for.
func TestOperationsAreComplete(t *testing.T) {
	r := &wire.CdcRequest{}
	unknown := validate(r).Text
	cases := r.ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
	for i := range cases.Len() {
		r.ProtoReflect().Mutable(cases.Get(i))
		name, e := cases.Get(i).Name(), validate(r)
		mayBeEmpty := r.GetOpenSession() != nil || r.GetPutCluster() != nil
		if e.GetText() == unknown || (e == nil) != mayBeEmpty {
			t.Errorf("%s is not validated: without fields it gives %v", name, e)
		}
		if queues := len(resources(r, 0)) > 0; queues != (verbs.OperationOf(r).Kind == verbs.Transaction) {
			t.Errorf("%s: its resources contradict the kind in its row", name)
		}
	}
}
