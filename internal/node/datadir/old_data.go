package datadir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"eggsfs/internal/blockstore/disk"
)

// The node.json of an older release lacks some fields. The functions here infer those that matter.

// inferLocation returns where the data directory was when an older release wrote node.json, which does not say so. It
// returns "" if no remembered path was inside the directory.
func (id *Identity) inferLocation(data string) string {
	for _, d := range id.Disks {
		for from := range ancestors(d.Path) {
			rel, _ := below(from, d.Path)
			if here, err := disk.ReadIdentity(filepath.Join(data, rel)); err == nil && here.Disk.String() == d.ID {
				return from
			}
		}
	}
	// A key has no such identity, and one in /etc may have a namesake in the data directory.
	for from := range ancestors(id.KeyFile) {
		rel, _ := below(from, id.KeyFile)
		if _, err := os.Stat(filepath.Join(data, rel)); err == nil && id.wasAt(from) {
			return from
		}
	}
	return ""
}

// wasAt reports whether dir looks like a former location of this node's data directory: a copy of it, empty or missing.
func (id *Identity) wasAt(dir string) bool {
	if b, err := os.ReadFile(identityPath(dir)); err == nil {
		var other Identity
		return json.Unmarshal(b, &other) == nil && other.Node == id.Node
	}
	names, err := os.ReadDir(dir)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(names) == 0
}

// ancestors yields the directories above path, the nearest first, without the root.
func ancestors(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for dir := filepath.Dir(path); dir != filepath.Dir(dir) && yield(dir); dir = filepath.Dir(dir) {
		}
	}
}

// inferRecorded takes the address of the last start for the one with which the node last enrolled.
func (id *Identity) inferRecorded() {
	if id.LogExists && id.Recorded == "" {
		id.Recorded = id.Advertised()
	}
}

// isMisreadClass reports whether a disk is the folder that releases up to 0.9 made of the second item of
// "disk: [/mnt/d1,class=hdd]".
func isMisreadClass(path string) bool { return strings.HasPrefix(filepath.Base(path), "class=") }
