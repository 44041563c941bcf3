package wire

import (
	"errors"
	"strings"
	"testing"

	"eggsfs/eggs"
)

// TestNewestHasRelease: whoever adds a protocol must say which release has it.
func TestNewestHasRelease(t *testing.T) {
	if last := releases[len(releases)-1]; last != newest {
		t.Errorf("the list of releases ends with protocol %d, want %d", last, newest)
	}
}

// TestOldProgramIsNamed: both sides learn which release is too old. An old node words its refusal in protocol numbers.
func TestOldProgramIsNamed(t *testing.T) {
	refusal := ErrorOf(eggs.E("wire.Hello", eggs.Version, "one side speaks versions 2 to 22, the other 31 to 32"))
	for want, old := range map[string]*Hello{
		`the node ("v1") is of release 0.4 (protocol 22), and the client`: {MaxVersion: 22, Software: "v1", Error: refusal},
		"the client is of release 0.0 (protocol 2)":                       {MaxVersion: 2},
		"the client is of " + ReleaseOf(oldest-1):                         {MaxVersion: oldest - 1},
	} {
		old.MinVersion = 2
		err := checkHello(NewHello(0, 0, ""), old)
		if !errors.Is(err, eggs.Version) || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), "needs "+ReleaseOf(oldest)) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := checkHello(NewHello(0, 0, ""), &Hello{MinVersion: oldest - 1, MaxVersion: oldest}); err != nil {
		t.Errorf("the last release: %v", err)
	}
}
