package datadir

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/require"
)

// TestDeletedLines: deleting a line such as repair-rate or "block-tls: off" from the settings file changed nothing.
func TestDeletedLines(t *testing.T) {
	all := config.Config{
		HTTP: "off", BlockTLS: "off", Reserve: 5, RepairRate: -1, ScrubRate: 7, BackupDir: "/safe",
		BackupInterval: time.Minute, BackupKeep: 3, FailureDomain: "rack1", Listen: "127.0.0.1:1",
	}
	names := append(slices.Collect(maps.Keys(resettable)), "failure-domain", "listen")
	from := func(file bool, cfg config.Config, names ...string) config.Config {
		cfg.Origins = config.Origins{HasFile: file, InFile: map[string]bool{}}
		for _, name := range names {
			cfg.Origins.InFile[name] = file
		}
		return cfg
	}
	inFile, asFlags := from(true, all, names...), from(false, all, names...)
	emptyFile, noFile := from(true, config.Config{}), config.Config{}
	onlyDir := from(true, config.Config{BackupDir: "/safe"}, "backup-dir")
	kept := config.Config{FailureDomain: all.FailureDomain, Listen: all.Listen}
	keptWithDir := kept
	keptWithDir.BackupDir = "/safe"

	after := func(starts ...config.Config) (map[string]string, backup.Schedule) {
		data := t.TempDir()
		for _, cfg := range starts {
			cfg.Data = data
			_, err := openDataDir(t, cfg)
			require.NoError(t, err)
		}
		id, err := Load(data)
		require.NoError(t, err)
		settings := id.settings()
		for _, name := range []string{"node", "cluster", "key-file"} {
			delete(settings, name)
		}
		return settings, id.BackupSchedule()
	}
	for _, x := range []struct {
		name   string
		starts []config.Config
		like   config.Config // a first start
	}{
		{"deleted lines are reset", []config.Config{inFile, emptyFile}, kept},
		{"lines that stay are not", []config.Config{inFile, inFile}, all},
		{"the schedule is reset without its directory", []config.Config{inFile, onlyDir}, keptWithDir},
		{"flags stay", []config.Config{asFlags, emptyFile}, all},
		{"flags stay after they have replaced lines", []config.Config{inFile, asFlags, emptyFile}, all},
		{"lines are reset after they have replaced flags", []config.Config{asFlags, inFile, emptyFile}, kept},
		{"a start without the file resets nothing", []config.Config{inFile, noFile}, all},
		{"the next start with the file does", []config.Config{inFile, noFile, emptyFile}, kept},
		{"values of unknown origin stay, as release 0.9 wrote them", []config.Config{all, emptyFile}, all},
		{"and are reset once they were seen in the file", []config.Config{all, inFile, emptyFile}, kept},
		{
			"backups are turned on again",
			[]config.Config{from(true, config.Config{BackupDir: "off"}, "backup-dir"), emptyFile},
			noFile,
		},
	} {
		got, gotBackups := after(x.starts...)
		want, wantBackups := after(x.like)
		if !maps.Equal(got, want) || gotBackups != wantBackups {
			t.Errorf("%s: got %v and %+v, want %v and %+v", x.name, got, gotBackups, want, wantBackups)
		}
	}
}

// TestMisreadClassStays: the folder that an earlier release made of "class=hdd" in a list has blocks, which the node
// must serve until it is drained.
func TestMisreadClassStays(t *testing.T) {
	s, warnings := newSetup(t, config.Config{Data: t.TempDir(), Disks: []config.Disk{{Path: "/d1"}}})
	id := &Identity{Disks: []Disk{{Path: "/d1", ID: "1"}, {Path: "/cwd/class=hdd", ID: "2"}}}
	require.NoError(t, s.rememberDisks(id))
	if len(id.Disks) != 2 || !strings.Contains(warnings.String(), "eggs disk drain") {
		t.Fatalf("the disks are %+v, with the warnings %q", id.Disks, warnings)
	}
	id.Disks[1].Retired = true
	require.NoError(t, s.rememberDisks(id))
	if len(id.Disks) != 1 || len(id.Absent) > 0 {
		t.Errorf("after the drain, the disks are %+v, and %+v are absent", id.Disks, id.Absent)
	}
}
