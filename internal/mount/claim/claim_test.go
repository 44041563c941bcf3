package claim

import "testing"

func TestTransitions(t *testing.T) {
	on := func(e Event) func(*Claim) { return func(c *Claim) { c.On(e) } }
	become := func(s Standing) func(*Claim) { return func(c *Claim) { c.Become(s) } }
	rename := func(c *Claim) { c.Renamed(false) }
	type steps []func(*Claim)
	for _, c := range []struct {
		name  string
		from  State
		steps steps
		want  State
	}{
		{"touch loses a race", State{Intent: IfFree}, steps{on(Yield)}, State{Intent: Yielded, Taken: true}},
		{"and is written after all", State{Intent: IfFree}, steps{on(Yield), on(Change)}, State{Taken: true}},
		{"an overwrite is written", State{Intent: IfUnchanged, Taken: true}, steps{on(Change)}, State{Taken: true}},
		{"a placeholder finds its file", State{Intent: Placeholder}, steps{on(Join)}, State{Taken: true}},
		{"a placeholder displaces nothing", State{Intent: Placeholder}, steps{on(Unrelated)}, State{Intent: Placeholder}},
		{"a new file meets a link", State{}, steps{on(Unrelated), on(Change)}, State{Intent: Displace}},
		{"a rename outlasts writes", State{Taken: true}, steps{rename, on(Change)}, State{Intent: Rename}},
		{"O_EXCL outlasts writes", State{Exclusive: true}, steps{on(Change)}, State{Exclusive: true}},
		{"O_EXCL ends with a version", State{Exclusive: true}, steps{on(Join)}, State{Taken: true}},
		{"a publish ends all", State{Exclusive: true, Naming: Postponed}, steps{rename, on(Publish)}, State{Taken: true}},
		{"it has no other name", State{}, steps{become(Unlinked), become(Deleted)}, State{Standing: Deleted}},
		{"a named file is not deleted", State{}, steps{become(Deleted)}, State{}},
		{"an orphan stays one", State{}, steps{become(Removed), become(Unlinked), become(Deleted)}, State{Standing: Removed}},
		{"a moved file is found", State{}, steps{become(MovedAway), become(Named)}, State{}},
	} {
		claim := New(c.from)
		for _, step := range c.steps {
			step(&claim)
		}
		if got := claim.Now(); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}

// TestChangedFileIsNeverBlank: a blank file yields without an error, which would lose what was written.
func TestChangedFileIsNeverBlank(t *testing.T) {
	for intent := range Intent(len(intents)) {
		c := New(State{Intent: intent})
		c.On(Change)
		if s := c.Now(); s.IsBlank() || s.Intent == IfUnchanged {
			t.Errorf("a change of intent %d gives %d", intent, s.Intent)
		}
	}
}
