package auth

import (
	"io/fs"
	"testing"
)

// The secrets of Docker (0444) and Kubernetes (0644) were refused with the advice to chmod a read-only mount.
func TestKeyFileModes(t *testing.T) {
	for _, c := range []struct {
		mode              fs.FileMode
		readOnly, allowed bool
	}{
		{0o444, true, true},
		{0o644, true, true},
		{0o400, true, true},
		{0o664, true, false},
		{0o646, true, false},
		{0o444, false, false},
		{0o644, false, false},
		{0o440, false, true},
	} {
		if got := modeAllowed(c.mode, c.readOnly); got != c.allowed {
			t.Errorf("mode %04o, read-only mount %v: allowed is %v", c.mode, c.readOnly, got)
		}
	}
}
