// Package smallfile reads the files that the gateway's settings name.
package smallfile

import (
	"fmt"
	"io"
	"os"
)

// maxBytes is far more than a secret or a certificate chain needs, and stops at /dev/zero.
const maxBytes = 1 << 20

// Read is os.ReadFile, but fails for a file above 1 MiB.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if len(text) > maxBytes {
		return nil, fmt.Errorf("read %s: larger than %d bytes", path, maxBytes)
	}
	return text, err
}
