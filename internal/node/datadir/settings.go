package datadir

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/node/config"
)

// Remembered returns the settings that a data directory remembers from its last start, by the names of the flags, and
// its node and cluster. It returns nil for a new directory.
func Remembered(data string) (map[string]string, error) {
	id, err := Load(data)
	if id == nil {
		return nil, err
	}
	return id.settings(), nil
}

// settings returns the result of Remembered. Sizes and rates are numbers as in Config.
func (id *Identity) settings() map[string]string {
	m := map[string]string{
		"node": id.Node, "cluster": id.Cluster, "listen": id.Listen, "advertise": id.Advertise, "http": id.HTTP,
		"key-file": id.KeyFile, "failure-domain": id.Domain, "block-tls": id.BlockTLS,
		"roles": config.RolesText(id.Roles), "replicas": strconv.Itoa(id.Replicas),
	}
	sizes := map[string]int64{"reserve": int64(id.Reserve), "repair-rate": id.RepairRate, "scrub-rate": id.ScrubRate}
	for name, n := range sizes {
		if n != 0 {
			m[name] = strconv.FormatInt(n, 10)
		}
	}
	id.addBackupSettings(m)
	simulated := 0
	for _, d := range id.Disks {
		if isSimulated(id.Data, d.Path) {
			simulated++
		} else {
			m["disk"] = strings.TrimSpace(m["disk"] + " " + d.Path)
		}
	}
	m["block-services"] = strconv.Itoa(simulated)
	return m
}

// BackupSchedule returns the schedule of automatic backups. The default one has no directory.
func (id *Identity) BackupSchedule() backup.Schedule {
	return *cmp.Or(id.Backup, &backup.Schedule{Interval: config.DefaultBackupInterval, Keep: config.DefaultBackupKeep})
}

// rememberBackups updates the identity's schedule with the settings that were given.
func (id *Identity) rememberBackups(c *config.Config) error {
	if c.BackupDir != "" {
		id.BackupsOff = c.BackupDir == config.BackupsOff
	}
	s := id.BackupSchedule()
	switch c.BackupDir {
	case "":
	case config.BackupsOff:
		id.Backup = nil
		return nil
	case config.BackupsAuto:
		id.Backup, s.Dir = nil, ""
	default:
		var err error
		if s.Dir, err = filepath.Abs(c.BackupDir); err != nil {
			return err
		}
	}
	s.Interval, s.Keep = cmp.Or(c.BackupInterval, s.Interval), cmp.Or(c.BackupKeep, s.Keep)
	s.Fixed = s.Fixed || c.BackupInterval != 0
	switch {
	case s.Dir != "":
		id.Backup = &s
	case c.BackupInterval != 0 || c.BackupKeep != 0:
		return config.Invalid("--backup-interval and --backup-keep need --backup-dir with a directory")
	}
	return nil
}

// addBackupSettings adds the schedule to remembered settings, by the names of the flags.
func (id *Identity) addBackupSettings(m map[string]string) {
	if id.BackupsOff {
		m["backup-dir"] = config.BackupsOff
	}
	if s := id.Backup; s != nil {
		m["backup-dir"], m["backup-keep"] = s.Dir, strconv.Itoa(s.Keep)
		m["backup-interval"] = display.Duration(s.Interval)
	}
}

// roleWarnings returns where a node does not do what its roles suggest. These are no errors, since such settings have
// always been accepted.
func roleWarnings(id *Identity, cfg *config.Config) (warnings []string) {
	warn := func(format string, a ...any) {
		warnings = append(warnings, "--roles "+config.RolesText(id.Roles)+": "+fmt.Sprintf(format, a...))
	}
	if id.Roles&config.RoleMeta == 0 && len(id.Groups) > 0 {
		warn("this node keeps its %d replicas until enough nodes with the role meta can take them", len(id.Groups))
	}
	if id.Roles&config.RoleMeta == 0 && id.Roles&config.RoleUpkeep != 0 {
		warn("upkeep runs only on the leader of a shard, so this role has no effect without meta")
	}
	if id.Roles&config.RoleBlock == 0 && len(id.Disks) > 0 {
		warn("this node still serves its %d disks; 'eggs disk drain DISK' empties one", len(id.Disks))
	}
	if id.Roles&config.RoleBlock == 0 && cfg.BlockServices > 0 {
		warn("--block-services %d is ignored without the role block", cfg.BlockServices)
	}
	return warnings
}
