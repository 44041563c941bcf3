package raftshard

import (
	"testing"

	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// TestHandlersAreComplete: each verb has a handler exactly where its row lets it run.
func TestHandlersAreComplete(t *testing.T) {
	v := &wire.Verb{}
	fields := v.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		v.ProtoReflect().Mutable(fields.Get(i))
		row := verbs.Of(v)
		inSession, inStep := sessionHandlers[row.Name()] != nil, stepHandlers[row.Name()] != nil
		if !inSession && !inStep {
			t.Errorf("%s has no handler", fields.Get(i).Name())
		}
		newest := wire.MaxVersion
		if inSession != row.InSession.Known(newest, newest) || inStep != row.InStep.Known(newest, newest) {
			t.Errorf("%s: its handlers (session %t, step %t) contradict its row", row.Name(), inSession, inStep)
		}
	}
}
