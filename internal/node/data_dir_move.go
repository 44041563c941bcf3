package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"eggsfs/internal/blockstore/disk"
)

// relocate makes the paths that were inside the data directory refer to its present location. node.json has absolute
// paths, because released binaries read them so, and the location that they are relative to.
func (id *identity) relocate(data string) {
	from := id.Data
	if from == "" {
		from = id.inferLocation(data)
	}
	id.Data = data
	if from == "" || from == data {
		return
	}
	id.movedFrom = from
	move := func(path *string) {
		// The new directory may be below the old one, and a path may point into it already.
		if _, done := below(data, *path); done && len(data) > len(from) {
			return
		}
		if rel, ok := below(from, *path); ok {
			*path = filepath.Join(data, rel)
		}
	}
	move(&id.KeyFile)
	for _, disks := range [][]diskIdentity{id.Disks, id.Absent} {
		for i := range disks {
			move(&disks[i].Path)
		}
	}
}

// inferLocation returns where the data directory was when a released binary wrote node.json, which does not say so. It
// returns "" if no remembered path was inside the directory.
func (id *identity) inferLocation(data string) string {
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
func (id *identity) wasAt(dir string) bool {
	if b, err := os.ReadFile(identityPath(dir)); err == nil {
		var other identity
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

// below returns path relative to dir, and whether it is below dir. Both are clean and absolute.
func below(dir, path string) (rel string, ok bool) {
	return strings.CutPrefix(path, dir+string(filepath.Separator))
}

// reportMove logs that the data directory has moved, and warns of settings that still point into the old one.
func (n *Node) reportMove(id *identity) {
	if id.movedFrom == "" {
		return
	}
	n.events.add("info", fmt.Sprintf("the data folder has moved from %s to %s", id.movedFrom, id.Data))
	for _, path := range append(id.diskPaths(), id.KeyFile) {
		_, here := below(id.Data, path)
		if _, there := below(id.movedFrom, path); there && !here {
			n.events.add("warn", fmt.Sprintf("the settings name %s, which is in the old data folder: "+
				"change them before you remove %s", path, id.movedFrom))
		}
	}
}
