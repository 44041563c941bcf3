package datadir

import (
	"maps"
	"slices"

	"eggsfs/internal/node/config"
)

// resettable has the remembered settings that return to their defaults when their line is deleted from the settings
// file. The others stay, since a default would move the node, or take disks or replicas from it.
var resettable = map[string]func(*Identity){
	"http":        func(id *Identity) { id.HTTP = config.DefaultHTTP },
	"block-tls":   func(id *Identity) { id.BlockTLS = "auto" },
	"reserve":     func(id *Identity) { id.Reserve = 0 },
	"repair-rate": func(id *Identity) { id.RepairRate = 0 },
	"scrub-rate":  func(id *Identity) { id.ScrubRate = 0 },
	"backup-dir":  func(id *Identity) { id.Backup, id.BackupsOff = nil, false },
	"backup-interval": func(id *Identity) {
		if id.Backup != nil {
			id.Backup.Interval, id.Backup.Fixed = config.DefaultBackupInterval, false
		}
	},
	"backup-keep": func(id *Identity) {
		if id.Backup != nil {
			id.Backup.Keep = config.DefaultBackupKeep
		}
	},
}

// resetDeleted resets the settings that came from the settings file and are no longer in it, and records which ones
// come from it now. A start without a file resets nothing.
func (s Setup) resetDeleted(id *Identity) {
	origins := s.Config.Origins
	var fromFile []string
	for _, name := range slices.Sorted(maps.Keys(resettable)) {
		inFile, given := origins.InFile[name]
		missing := !given && slices.Contains(id.FromFile, name)
		switch {
		case missing && origins.HasFile:
			resettable[name](id)
			s.Event("info", name+" is no longer in the settings file, and returns to its default")
		case missing, inFile:
			fromFile = append(fromFile, name)
		}
	}
	id.FromFile = fromFile
}
