package disk

import (
	"io"
	"os"
	"path/filepath"

	"eggsfs/eggs"
)

// ReadIdentity returns the identity of the disk at path, without locking or changing the directory. Kinds: NotExist
// when the directory is missing or not formatted, Version, Corrupt, IO.
func ReadIdentity(path string) (Identity, error) {
	const op = "disk.Identity"
	name := filepath.Join(path, identityName)
	f, err := os.Open(name)
	if err != nil {
		return Identity{}, wrap(op, name, err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxIdentity))
	if err != nil {
		return Identity{}, wrap(op, name, err)
	}
	id, err := parseIdentity(b)
	if err != nil {
		return Identity{}, &eggs.Error{Op: op, Name: name, Err: err}
	}
	return id, nil
}
