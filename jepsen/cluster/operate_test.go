package cluster

import "testing"

// TestExitExpect: a refusal needs both its exit code and its message, so a crash does not pass for one.
func TestExitExpect(t *testing.T) {
	for exit, ok := range map[Exit]bool{
		{1, "eggsnode: this is a clone\n"}:  true,
		{0, "eggsnode: this is a clone\n"}:  false,
		{-1, "eggsnode: this is a clone\n"}: false,
		{1, "eggsnode: address in use\n"}:   false,
	} {
		if err := exit.Expect(1, "a clone"); (err == nil) != ok {
			t.Errorf("%+v: %v", exit, err)
		}
	}
}
