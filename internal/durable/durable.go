// Package durable changes local files so that a crash leaves either the old or the new state.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Replace gives a file new content, atomically, in a directory that a user has chosen and others may write to. A new
// file is private to its owner, unless prepare changes that before the content is written. prepare may be nil.
func Replace(path string, content []byte, prepare func(*os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".eggs-")
	if err != nil {
		return err
	}
	if err := commit(f, path, content, prepare); err != nil {
		return err
	}
	err = SyncDir(filepath.Dir(path))
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) {
		return nil // the directory can't be read or synced, and the file is whole either way
	}
	return err
}

// ReplaceOwn is Replace in a directory that only this process writes to. Its temporary name is fixed, so the next call
// removes what a crash has left, which may be a secret.
func ReplaceOwn(path string, content []byte) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := commit(f, path, content, nil); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// commit fills a temporary file, closes it, and renames it to path. After a failure it removes the file.
func commit(f *os.File, path string, content []byte, prepare func(*os.File) error) (err error) {
	if prepare != nil {
		err = prepare(f)
	}
	if err == nil {
		_, err = f.Write(content)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		os.Remove(f.Name())
	}
	return err
}

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
