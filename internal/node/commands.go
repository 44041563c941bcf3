package node

import (
	"eggsfs/internal/machine"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/restore"
)

// This file has what programs use besides a running node. They import no package below this one.

// The settings of a node; see package config.
type (
	Config = config.Config
	Disk   = config.Disk
)

// MigrationError is the refusal of old data; see package datadir.
type MigrationError = datadir.MigrationError

// Roles and defaults; see package config.
const (
	RoleMeta   = config.RoleMeta
	RoleBlock  = config.RoleBlock
	RoleUpkeep = config.RoleUpkeep

	DefaultListen         = config.DefaultListen
	DefaultHTTP           = config.DefaultHTTP
	DefaultBlockServices  = config.DefaultBlockServices
	DefaultReplicas       = config.DefaultReplicas
	DefaultBackupInterval = config.DefaultBackupInterval
	DefaultBackupKeep     = config.DefaultBackupKeep
)

// ParseDisk reads "PATH[,class=hdd|flash]".
func ParseDisk(s string) (Disk, error) { return config.ParseDisk(s) }

// ReadKeySource reads the file of --key-from. The start reports an error, if it needs the key.
func ReadKeySource(path string) *config.KeySource { return datadir.ReadKeySource(path) }

// ParseRoles reads "meta,block,upkeep".
func ParseRoles(s string) (uint32, error) { return config.ParseRoles(s) }

// RolesText returns what ParseRoles reads; "" for none.
func RolesText(roles uint32) string { return config.RolesText(roles) }

// Remembered returns the settings that a data directory remembers; see [datadir.Remembered].
func Remembered(data string) (map[string]string, error) { return datadir.Remembered(data) }

// Check returns what a start with cfg would do, and changes nothing; see [datadir.Check].
func Check(cfg Config) (*datadir.Preview, error) { return datadir.Check(cfg) }

// RestoreOptions are the choices of a restore besides the node's settings.
type RestoreOptions = restore.Options

// Restore makes the data directory of a new cluster's first node from a backup; see [restore.Run].
func Restore(cfg Config, file string, o RestoreOptions) (*restore.Restored, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return restore.Run(cfg, file, o, newEvents(cfg.Logger).add)
}

// Export writes a backup from the data directory of a stopped node; see [restore.Export].
func Export(cfg Config, file string) (*restore.Exported, error) { return restore.Export(cfg, file) }

// SetAside moves the metadata of a stopped node into a subdirectory; see [datadir.SetAside].
func SetAside(data, name string) ([]string, error) { return datadir.SetAside(data, name) }

// DefaultMemoryTarget returns bytes, or 0 if the memory of the machine or cgroup is unknown. It leaves a quarter for
// the program's text, the kernel's buffers and the heap's overshoot.
func DefaultMemoryTarget() uint64 { return uint64(machine.Memory()) / 4 * 3 }
