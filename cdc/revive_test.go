package cdc

import (
	"io"
	"testing"

	"eggsfs/wire"
)

// TestReviveSessions: a client may still send requests of a session that it opened after the backup. Guard: Revive has
// the ids of sessions continue from the time, or its next session would take them for its own.
func TestReviveSessions(t *testing.T) {
	old := newLoneMachine(t)
	old.open()
	var pairs [][2][]byte
	old.state.Scan(nil, nil, false, func(k, v []byte) bool {
		pairs = append(pairs, [2][]byte{k, v})
		return true
	})
	late := old.open()
	next := Revive(Generation{First: &wire.NodeFact{Id: 1}}, 1e9, func() (k, v []byte, err error) {
		if len(pairs) == 0 {
			return nil, nil, io.EOF
		}
		p := pairs[0]
		pairs = pairs[1:]
		return p[0], p[1], nil
	})
	l := newLoneMachine(t)
	for k, v, err := next(); err == nil; k, v, err = next() {
		l.state.Set(k, v)
	}
	l.state.commit()
	l.m.Restored(l.state)
	if l.open() == late {
		t.Error("a new session has the id of one that was opened after the backup")
	}
}
