package datadir

import (
	"errors"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/require"
)

func TestDrillRefusesSettings(t *testing.T) {
	l := &Lineage{Drill: true, Addresses: []string{"127.0.0.1:3447"}}
	for flag, cfg := range map[string]config.Config{
		"--key-file":       {KeyFile: "/etc/eggsfs/cluster.key"},
		"--disk":           {Disks: []config.Disk{{Path: "/mnt/d1"}}},
		"--block-services": {BlockServices: 1},
		"--roles":          {Roles: config.RoleMeta | config.RoleBlock},
		"--join":           {Join: []string{"127.0.0.1:1"}},
		"--advertise":      {Advertise: "10.0.0.1:1"},
		"--backup-dir":     {BackupDir: "/mnt/safe"},
		"--http":           {HTTP: ":5000"},
		"--listen 127":     {Listen: "0.0.0.0:1"},
		"change --listen":  {Listen: "127.0.0.1:3447"},
	} {
		if err := CheckDrill(&cfg, l); !errors.Is(err, eggs.Invalid) || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s: %v", flag, err)
		}
	}
	if err := CheckDrill(&config.Config{Data: "/d", KeyFile: "/d/cluster.key", Listen: "[::1]:1", HTTP: "off"}, l); err != nil {
		t.Error(err)
	}
}

func TestRememberBackups(t *testing.T) {
	id := &Identity{}
	if err := id.rememberBackups(&config.Config{BackupKeep: 3}); !errors.Is(err, eggs.Invalid) {
		t.Errorf("a number without a folder: %v", err)
	}
	for _, cfg := range []config.Config{{BackupDir: "/safe"}, {BackupKeep: 3}, {}} {
		require.NoError(t, id.rememberBackups(&cfg))
	}
	if want := (backup.Schedule{Dir: "/safe", Interval: time.Hour, Keep: 3}); *id.Backup != want {
		t.Errorf("got %+v, want %+v", id.Backup, want)
	}
	if err := id.rememberBackups(&config.Config{BackupDir: "off"}); err != nil || id.Backup != nil {
		t.Errorf("off: %+v, %v", id.Backup, err)
	}
	if err := id.rememberBackups(&config.Config{}); err != nil || !id.BackupsOff {
		t.Errorf("a restart has turned backups on: %v", err)
	}
	require.NoError(t, id.rememberBackups(&config.Config{BackupDir: "/safe", BackupInterval: time.Hour}))
	if id.BackupsOff || !id.Backup.Fixed {
		t.Errorf("with an interval: %+v, off %t", id.Backup, id.BackupsOff)
	}
	if err := id.rememberBackups(&config.Config{BackupDir: "auto"}); err != nil || id.Backup != nil || id.BackupsOff {
		t.Errorf("auto: %+v, %v", id.Backup, err)
	}
}
