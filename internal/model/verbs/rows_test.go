package verbs

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"eggsfs/wire"
)

// checkRows fails unless each case of a message's oneof has exactly one row, and that has no empty cell.
func checkRows[M proto.Message, R any](t *testing.T, m M, rows []R, rowOf func(M) *R, unknown *R) {
	t.Helper()
	cases := m.ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
	if len(rows) != cases.Len() {
		t.Errorf("%T has %d cases, but %d rows", m, cases.Len(), len(rows))
	}
	for i := range cases.Len() {
		m.ProtoReflect().Mutable(cases.Get(i))
		if rowOf(m) == unknown {
			t.Errorf("%s has no row", cases.Get(i).FullName())
			continue
		}
		row := reflect.ValueOf(*rowOf(m))
		for column := range row.NumField() {
			if row.Field(column).IsZero() {
				t.Errorf("%s: the cell %s is empty", cases.Get(i).FullName(), row.Type().Field(column).Name)
			}
		}
	}
}

// TestRowsAreComplete: whoever adds a request must decide every column for it.
func TestRowsAreComplete(t *testing.T) {
	checkRows(t, &wire.Verb{}, shardRows, Of, &unknownVerb)
	checkRows(t, &wire.CdcRequest{}, operationRows, OperationOf, &unknownOperation)
}

// TestCellsTakeEffect: no row states a rule that its state machine would not enforce.
func TestCellsTakeEffect(t *testing.T) {
	same := func(f, g any) bool { return reflect.ValueOf(f).Pointer() == reflect.ValueOf(g).Pointer() }
	for _, row := range shardRows {
		if same(row.replica, refused) && same(row.touches, nothing) {
			t.Errorf("%s is refused in a replica, but touches no inode that tells its volume", row.Name())
		}
		if row.InSession == never && (row.space == grows || !same(row.stores, exempt)) {
			t.Errorf("%s is a step: the row of its operation must have its limits", row.Name())
		}
	}
	for _, row := range operationRows {
		if row.Kind != Transaction && (row.limits != noLimit || row.replica != anyone) {
			t.Errorf("%T: only transactions are checked against limits and replicas", row.wrapper)
		}
		if _, key := row.wrapper.(*wire.CdcRequest_PutKey); !key && row.Protocol.apply != accepts {
			t.Errorf("%T: apply has a refusal only for PutKey: use byLeader", row.wrapper)
		}
	}
}
