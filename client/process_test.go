package client

import (
	"strings"
	"testing"

	"eggsfs/wire"
)

// TestProcessFitsHello: a node refuses a larger hello, so a long mount point would make the mount fail.
func TestProcessFitsHello(t *testing.T) {
	hello := wire.NewHello(1, 0, "version")
	hello.Process = thisProcess(strings.Repeat("/directory", 409))
	if size := hello.SizeVT(); size > wire.MaxHello {
		t.Errorf("the hello has %d bytes", size)
	}
}
