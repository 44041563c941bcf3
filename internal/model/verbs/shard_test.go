package verbs

import (
	"testing"

	"eggsfs/wire"
)

// TestWhatGrows: without space for the log, requests that create something are refused, and those that remove or
// complete something are not.
func TestWhatGrows(t *testing.T) {
	one := func(v *wire.Verb) *wire.ShardRequest { return &wire.ShardRequest{Verbs: []*wire.Verb{v}} }
	for _, x := range []struct {
		r    *wire.ShardRequest
		want bool
	}{
		{one(&wire.Verb{Verb: &wire.Verb_Construct{}}), true},
		{one(&wire.Verb{Verb: &wire.Verb_AddInline{}}), true},
		{one(&wire.Verb{Verb: &wire.Verb_InitiateSpan{}}), true},
		{one(&wire.Verb{Verb: &wire.Verb_Unlink{}}), false},
		{one(&wire.Verb{Verb: &wire.Verb_LinkFile{}}), false},
		{one(&wire.Verb{Verb: &wire.Verb_SetPolicy{}}), false},
		{one(&wire.Verb{Verb: &wire.Verb_RemoveSpan{}}), false},
		{&wire.ShardRequest{Steps: []*wire.ShardRequest{one(&wire.Verb{Verb: &wire.Verb_CreateDirectory{}})}}, false},
	} {
		if got := Grows(x.r); got != x.want {
			t.Errorf("%v: %v, want %v", x.r, got, x.want)
		}
	}
}
