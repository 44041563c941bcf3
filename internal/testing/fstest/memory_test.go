package fstest

import (
	"testing"
)

// TestMemory runs the contract on Memory, on which other tests rely.
func TestMemory(t *testing.T) {
	m := NewMemory()
	Suite(t, m, m.Client())
}
