package node

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// restoredBeside returns a node of cluster 2, restored from cluster 1 with disk 7, and a running cluster at the address
// that the backup names.
func restoredBeside(t *testing.T, running eggs.ClusterID) (*Node, *memcluster.World) {
	network := memnet.New(1).Host("127.0.0.1")
	w := memcluster.New(t, memcluster.Config{Nodes: 1, Network: network, Cluster: running})
	l := &wire.Lineage{Ancestors: []uint64{1}, Addresses: []string{w.Nodes[0].Addr}, Disks: []uint64{7}}
	return &Node{
		cfg: Config{Network: network}, ctx: t.Context(), key: w.Key, events: newEvents(slog.New(slog.DiscardHandler)),
		identity: &identity{Cluster: eggs.ClusterID(2).String(), Lineage: lineageOf(l)}, failed: make(chan error, 1),
	}, w
}

func TestRestoreAsksOldNodes(t *testing.T) {
	for _, c := range []struct {
		say                       string
		running                   eggs.ClusterID
		otherKey, ignore, refused bool
	}{
		{say: "the old cluster answers", running: 1, refused: true},
		{say: "the old cluster can't be ignored", running: 1, ignore: true, refused: true},
		{say: "a server refuses the key", running: 1, otherKey: true, refused: true},
		{say: "a server with another key is ignored", running: 9, otherKey: true, ignore: true},
		{say: "an unrelated cluster has the address", running: 9},
	} {
		bubble.Run(t, func(t *testing.T) {
			n, w := restoredBeside(t, c.running)
			if c.otherKey {
				n.key, _ = auth.NewKey()
			}
			var ignore []string
			if c.ignore {
				ignore = []string{w.Nodes[0].Addr}
			}
			err := n.checkRestorable(cdc.Generation{Cluster: 2, Lineage: n.identity.Lineage.message()}, ignore)
			if errors.Is(err, eggs.InUse) != c.refused || (err != nil) != c.refused {
				t.Errorf("%s: %v", c.say, err)
			}
		})
	}
}

// TestRestoreBesideStalledNode: the kernel accepts connections for a stopped process, which may resume at any time.
func TestRestoreBesideStalledNode(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		n, old := restoredBeside(t, 1)
		addr := old.Nodes[0].Addr
		check := func(ignore ...string) error {
			return n.checkRestorable(cdc.Generation{Cluster: 2, Lineage: n.identity.Lineage.message()}, ignore)
		}
		old.Nodes[0].Stop()
		if err := check(); err != nil {
			t.Errorf("after the node has ended: %v", err)
		}
		stalled, err := n.cfg.Network.Listen(addr)
		require.NoError(t, err)
		defer stalled.Close()
		if err := check(); !errors.Is(err, eggs.InUse) || !strings.Contains(err.Error(), addr) {
			t.Errorf("beside a stalled process: %v", err)
		}
		if err := check(addr); err != nil {
			t.Errorf("with --restore-ignore: %v", err)
		}
	})
}

// TestRelated: restoring the same backup on each machine would make several clusters that compete for the disks.
func TestRelated(t *testing.T) {
	l := lineageOf(&wire.Lineage{Ancestors: []uint64{1, 2}})
	for _, c := range []struct {
		say     string
		lineage *wire.Lineage
		want    bool
	}{
		{"a restore of the same backup", &wire.Lineage{Ancestors: []uint64{1, 2}}, true},
		{"a restore of an older backup", &wire.Lineage{Ancestors: []uint64{1}}, true},
		{"a drill", &wire.Lineage{Ancestors: []uint64{1, 2}, Drill: true}, false},
		{"a restore of another cluster", &wire.Lineage{Ancestors: []uint64{8}}, false},
	} {
		if got := l.related(&wire.NodeStatus{Cluster: 9, Lineage: c.lineage}); got != c.want {
			t.Errorf("%s: %v", c.say, got)
		}
	}
}

func TestAdoption(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		n, old := restoredBeside(t, 1)
		n.identity.Disks = []diskIdentity{{ID: eggs.DiskID(5).String()}}
		adopt := n.diskAdopter()
		if ok, err := adopt(disk.Identity{Disk: 7, Cluster: 1}); ok || !errors.Is(err, eggs.InUse) || len(n.failed) == 0 {
			t.Errorf("while the old cluster answers: %v, %v", ok, err)
		}
		old.Nodes[0].Stop()
		for _, c := range []struct {
			say  string
			disk disk.Identity
			want bool
		}{
			{"an ancestor's disk, added after the backup", disk.Identity{Disk: 8, Cluster: 1}, true},
			{"a disk that another restore has adopted", disk.Identity{Disk: 7, Cluster: 3}, true},
			{"a disk of an unrelated cluster", disk.Identity{Disk: 8, Cluster: 3}, false},
			{"a disk that was taken from this node", disk.Identity{Disk: 5, Cluster: 1}, false},
		} {
			if ok, err := adopt(c.disk); ok != c.want || err != nil {
				t.Errorf("%s: %v, %v", c.say, ok, err)
			}
		}
	})
}

func TestDrillRefusesSettings(t *testing.T) {
	l := &lineage{Drill: true, Addresses: []string{"127.0.0.1:3447"}}
	for flag, cfg := range map[string]Config{
		"--key-file":       {KeyFile: "/etc/eggsfs/cluster.key"},
		"--disk":           {Disks: []Disk{{Path: "/mnt/d1"}}},
		"--block-services": {BlockServices: 1},
		"--roles":          {Roles: RoleMeta | RoleBlock},
		"--join":           {Join: []string{"127.0.0.1:1"}},
		"--advertise":      {Advertise: "10.0.0.1:1"},
		"--backup-dir":     {BackupDir: "/mnt/safe"},
		"--http":           {HTTP: ":5000"},
		"--listen 127":     {Listen: "0.0.0.0:1"},
		"change --listen":  {Listen: "127.0.0.1:3447"},
	} {
		if err := checkDrill(&cfg, l); !errors.Is(err, eggs.Invalid) || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s: %v", flag, err)
		}
	}
	if err := checkDrill(&Config{Data: "/d", KeyFile: "/d/cluster.key", Listen: "[::1]:1", HTTP: "off"}, l); err != nil {
		t.Error(err)
	}
}

// TestRestoredKeys: a restore made revoked keys valid again without a warning.
func TestRestoredKeys(t *testing.T) {
	keys := []*wire.KeyFact{{Id: 1, Name: "kept"}, {Id: 2, Name: "leaked"}, {Id: 3, Name: "earlier", Revoked: 1}}
	facts := &wire.Facts{Cluster: 1}
	newer := backup.NewHeader(facts, []*wire.KeyFact{{Id: 2, Revoked: 1}}, time.Unix(200, 0))
	newer.Key = "rotated"
	for _, c := range []struct {
		say, keyID string
		beside     []backup.File
		revoke     []uint64
		notes      []string
	}{
		{"nothing newer is known", "old", nil, nil, []string{"REVOKED after the backup: kept, leaked.", "rotation"}},
		{
			"a newer backup is beside it", "old",
			[]backup.File{{Header: newer}},
			[]uint64{2},
			[]string{"has them so: leaked", "the backup: kept.", "USED KEY rotated"},
		},
		{"there is no key", "", nil, []uint64{1, 2}, []string{"made a new cluster key"}},
	} {
		r := restoredKeys{backup: backup.NewHeader(facts, keys, time.Unix(100, 0)), keys: keys, beside: c.beside, keyID: c.keyID}
		revoke, notes := r.decide()
		if got := slices.Sorted(maps.Keys(revoke)); !slices.Equal(got, c.revoke) {
			t.Errorf("%s: revokes %v, want %v", c.say, got, c.revoke)
		}
		for _, want := range c.notes {
			if !strings.Contains(strings.Join(notes, "\n"), want) {
				t.Errorf("%s: %q lacks %q", c.say, notes, want)
			}
		}
	}
}

func TestRememberBackups(t *testing.T) {
	id := &identity{}
	if err := id.rememberBackups(&Config{BackupKeep: 3}); !errors.Is(err, eggs.Invalid) {
		t.Errorf("a number without a folder: %v", err)
	}
	for _, cfg := range []Config{{BackupDir: "/safe"}, {BackupKeep: 3}, {}} {
		require.NoError(t, id.rememberBackups(&cfg))
	}
	if want := (backup.Schedule{Dir: "/safe", Interval: time.Hour, Keep: 3}); *id.Backup != want {
		t.Errorf("got %+v, want %+v", id.Backup, want)
	}
	if err := id.rememberBackups(&Config{BackupDir: "off"}); err != nil || id.Backup != nil {
		t.Errorf("off: %+v, %v", id.Backup, err)
	}
}

// TestRestoreUnreadableBackup: only a backup that is missing is reported as missing.
func TestRestoreUnreadableBackup(t *testing.T) {
	dir := t.TempDir()
	for cause, file := range map[error]string{syscall.ENOENT: dir + "/missing", syscall.ENOTDIR: "/dev/null/backup"} {
		_, err := Restore(Config{Data: dir + "/data"}, file, RestoreOptions{})
		if !errors.Is(err, cause) || (eggs.KindOf(err) == eggs.NotExist) != (cause == syscall.ENOENT) {
			t.Errorf("restore from %s: %v", file, err)
		}
	}
}
