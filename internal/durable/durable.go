// Package durable changes local files so that a crash leaves either the old or the new state.
package durable

import (
	"errors"
	"os"
	"path/filepath"
)

// Replace gives a file new content, atomically. A new file is private to its owner, unless prepare changes that before
// the content is written. prepare may be nil.
func Replace(path string, content []byte, prepare func(*os.File) error) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // unless it has been renamed
	if prepare != nil {
		err = prepare(f)
	}
	if err == nil {
		_, err = f.Write(content)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return SyncDir(dir)
}

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
