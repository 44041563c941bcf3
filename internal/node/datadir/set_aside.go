package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/durable"
)

// metadataFiles are what makes a data directory that of one node. node.json is first: a node refuses to start with
// only the log or the state, which is last, so an interrupted move is noticed.
var metadataFiles = []string{"node.json", "raft.log.archive", "raft.log.journal", "raft.log", "state"}

// SetAside moves the identity, the log and the state of a stopped node into a subdirectory of its data directory, and
// returns their names. The key and the blocks stay. It replaces nothing, and can be repeated after an interruption.
func SetAside(data, name string) (moved []string, err error) {
	target := filepath.Join(data, name)
	fail := func(kind eggs.Kind, err error) ([]string, error) {
		return nil, &eggs.Error{Op: "node.SetAside", Name: target, Kind: kind, Err: err}
	}
	if name != filepath.Base(target) || name == "blocks" || slices.Contains(metadataFiles, name) {
		return fail(eggs.Invalid, fmt.Errorf("%q is not a name for a new subdirectory, such as old", name))
	}
	if _, err := os.Stat(data); err != nil { // Lock would create it
		return fail(eggs.NotExist, err)
	}
	lock, err := Lock(data)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	for _, file := range metadataFiles {
		if _, err := os.Lstat(filepath.Join(data, file)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if _, err := os.Lstat(filepath.Join(target, file)); err == nil {
			return fail(eggs.Exist, fmt.Errorf("it has %s already: nothing was moved; choose another name", file))
		}
		moved = append(moved, file)
	}
	if err := os.MkdirAll(target, 0o700); err != nil {
		return fail(eggs.IO, err)
	}
	for _, file := range moved {
		if err := os.Rename(filepath.Join(data, file), filepath.Join(target, file)); err != nil {
			return fail(eggs.IO, err)
		}
	}
	if err := errors.Join(durable.SyncDir(target), durable.SyncDir(data)); err != nil {
		return fail(eggs.IO, err)
	}
	return moved, nil
}
