package datadir

import (
	"fmt"
	"path/filepath"
	"strings"
)

// relocate makes the paths that were inside the data directory refer to its present location. node.json has absolute
// paths, because released binaries read them so, and the location that they are relative to.
// It returns the former location, or "" if the directory has not moved.
func (id *Identity) relocate(data string) (movedFrom string) {
	from := id.Data
	if from == "" {
		from = id.inferLocation(data)
	}
	id.Data = data
	if from == "" || from == data {
		return ""
	}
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
	for _, disks := range [][]Disk{id.Disks, id.Absent} {
		for i := range disks {
			move(&disks[i].Path)
		}
	}
	return from
}

// below returns path relative to dir, and whether it is below dir. Both are clean and absolute.
func below(dir, path string) (rel string, ok bool) {
	return strings.CutPrefix(path, dir+string(filepath.Separator))
}

// reportMove logs that the data directory has moved, and warns of settings that still point into the old one.
func (s Setup) reportMove(id *Identity, movedFrom string) {
	if movedFrom == "" {
		return
	}
	s.Event("info", fmt.Sprintf("the data directory has moved from %s to %s", movedFrom, id.Data))
	for _, path := range append(id.DiskPaths(), id.KeyFile) {
		_, here := below(id.Data, path)
		if _, there := below(movedFrom, path); there && !here {
			s.Event("warn", fmt.Sprintf("the settings name %s, which is in the old data directory: "+
				"change them before you remove %s", path, movedFrom))
		}
	}
}
