package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// newSetup returns the setup for a start with cfg, and the warnings that it has given so far.
func newSetup(t *testing.T, cfg config.Config) (Setup, *strings.Builder) {
	t.Helper()
	if cfg.Network == nil {
		cfg.Network = memnet.New(1).Host("127.0.0.1")
	}
	require.NoError(t, cfg.Validate())
	var warnings strings.Builder
	return Setup{Config: &cfg, Event: func(level, text string) {
		if level == "warn" {
			fmt.Fprintln(&warnings, text)
		}
	}}, &warnings
}

func ignoreEvent(string, string) {}

// openDataDir opens a data directory and releases it.
func openDataDir(t *testing.T, cfg config.Config) (*Dir, error) {
	t.Helper()
	s, _ := newSetup(t, cfg)
	d, _, err := s.Open(t.Context())
	if err == nil {
		d.Close()
	}
	return d, err
}

// usedDataDir leaves a data directory as a start with cfg does, but without log and state.
func usedDataDir(t *testing.T, cfg config.Config) {
	t.Helper()
	d, err := openDataDir(t, cfg)
	require.NoError(t, err)
	require.NoError(t, d.Update(func(id *Identity) bool {
		for i := range id.Disks {
			id.Disks[i].ID = formatDisk(t, id.Disks[i].Path, id.ClusterID())
		}
		id.LogExists = true
		return true
	}))
}

// TestFailedWrite: an epoch that is not durable is never visible. Other changes are, and are written with the next one.
// An identity that was returned earlier does not change.
func TestFailedWrite(t *testing.T) {
	data := t.TempDir()
	d, err := openDataDir(t, config.Config{Data: data, BlockServices: 1})
	require.NoError(t, err)
	before, obstacle := d.Identity(), identityPath(data)+".new"
	require.NoError(t, os.Mkdir(obstacle, 0o700))
	if _, err := d.AdvanceEpoch(0); err == nil || d.Identity().Epoch != 0 {
		t.Errorf("epoch %d after %v", d.Identity().Epoch, err)
	}
	err = d.Update(func(id *Identity) bool {
		id.Disks[0].Retired = true
		return true
	})
	if !errors.Is(err, eggs.IO) || before.Disks[0].Retired {
		t.Errorf("%v; the earlier identity has %+v", err, before.Disks)
	}
	require.NoError(t, os.Remove(obstacle))
	epoch, err := d.AdvanceEpoch(0)
	require.NoError(t, err)
	if saved, err := Load(data); err != nil || saved.Epoch != epoch || !saved.Disks[0].Retired {
		t.Errorf("saved %+v, %v", saved, err)
	}
}

// formatDisk makes path a disk of a cluster, and returns its id.
func formatDisk(t *testing.T, path string, cluster eggs.ClusterID) string {
	t.Helper()
	f, err := disk.Open(disk.Options{Path: path, Cluster: cluster})
	require.NoError(t, err)
	defer f.Close()
	return f.Identity().Disk.String()
}

// TestNoSecondCluster: a first node whose data directory was lost created a second cluster beside its old disks.
func TestNoSecondCluster(t *testing.T) {
	for _, simulated := range []bool{false, true} {
		dir := t.TempDir()
		cfg := config.Config{Data: filepath.Join(dir, "data"), Disks: []config.Disk{{Path: dir + "/new"}, {Path: dir + "/old"}}}
		old := cfg.Disks[1].Path
		if simulated {
			old = filepath.Join(cfg.Data, "blocks", "07")
		}
		formatDisk(t, old, 42)
		for range 2 { // the first refusal leaves nothing that lets the second start through
			if _, err := openDataDir(t, cfg); !errors.Is(err, eggs.WrongCluster) || !strings.Contains(err.Error(), old) {
				t.Fatalf("start beside %s: %v", old, err)
			}
		}
		if _, err := Check(cfg); !errors.Is(err, eggs.WrongCluster) {
			t.Errorf("Check: %v", err)
		}
		for _, path := range []string{identityPath(cfg.Data), filepath.Join(cfg.Data, "cluster.key"), dir + "/new"} {
			if !isMissing(path) {
				t.Errorf("a refused start created %s", path)
			}
		}
	}
}

// TestFirstSeedFounds: with seeds, only the first of them creates a cluster, and only while nothing indicates one.
func TestFirstSeedFounds(t *testing.T) {
	const first, second = "10.0.0.1:3447", "10.0.0.2:3447"
	for _, c := range []struct {
		name, listen        string
		key, answer, founds bool
	}{
		{"the first seed", first, false, false, true},
		{"the second seed", second, false, false, false},
		{"a key exists", first, true, false, false},
		{"another seed runs", first, false, true, false},
	} {
		network := memnet.New(1)
		cfg := config.Config{
			Data: t.TempDir(), Listen: c.listen, Join: []string{first, second}, Network: network.Host("10.0.0.1"),
		}
		if c.key {
			require.NoError(t, os.WriteFile(filepath.Join(cfg.Data, "cluster.key"), nil, 0o600))
		}
		if c.answer {
			l, err := network.Host("10.0.0.2").Listen(second)
			require.NoError(t, err)
			defer l.Close()
		}
		s, _ := newSetup(t, cfg)
		id, err := s.prepareIdentity(t.Context())
		require.NoError(t, err)
		if id.First != c.founds || (id.Cluster != "") != c.founds || (len(id.Groups) > 0) != c.founds {
			t.Errorf("%s: first %v, cluster %q, %d groups", c.name, id.First, id.Cluster, len(id.Groups))
		}
	}
}

// asReleased rewrites node.json as a released binary does, which drops the fields that it does not know.
func asReleased(t *testing.T, data string) {
	t.Helper()
	b, err := os.ReadFile(identityPath(data))
	require.NoError(t, err)
	var fields map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(b, &fields))
	for _, name := range []string{"data", "epoch", "recorded", "reserve", "repair_rate", "scrub_rate"} {
		delete(fields, name)
	}
	b, err = json.Marshal(fields)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(identityPath(data), b, 0o600))
}

// TestMovedDataDir: a data directory that was copied or moved went on using the blocks and the key at its old path.
// node.json must keep format 1 and absolute paths, which released binaries need.
func TestMovedDataDir(t *testing.T) {
	for variant := range 8 {
		released, copied, ownDisks := variant&1 != 0, variant&2 != 0, variant&4 != 0
		t.Run(fmt.Sprintf("released=%v,copied=%v,ownDisks=%v", released, copied, ownDisks), func(t *testing.T) {
			dir := t.TempDir()
			from, to, outside := dir+"/old", dir+"/new", dir+"/old-disk"
			cfg, want := config.Config{Data: from, Disks: []config.Disk{{Path: outside}}}, []string{outside}
			if ownDisks {
				cfg.Disks, want = append(cfg.Disks, config.Disk{Path: from + "/blocks/00"}), append(want, to+"/blocks/00")
			}
			usedDataDir(t, cfg)
			if released {
				asReleased(t, from)
			}
			if copied {
				require.NoError(t, errors.Join(os.CopyFS(to, os.DirFS(from)), os.Chmod(to+"/cluster.key", 0o600)))
			} else {
				require.NoError(t, os.Rename(from, to))
			}
			_, err := openDataDir(t, config.Config{Data: to})
			require.NoError(t, err)
			b, err := os.ReadFile(identityPath(to))
			var saved Identity
			require.NoError(t, errors.Join(err, json.Unmarshal(b, &saved)))
			if saved.Format != 1 || saved.KeyFile != to+"/cluster.key" || !slices.Equal(saved.DiskPaths(), want) {
				t.Errorf("node.json:\n%s", b)
			}
		})
	}
}

// TestOutsidePathsStay: a released node.json may name a key and simulated disks in another node's directory, and the
// data directory may have a stale key of the same name. That is no move.
func TestOutsidePathsStay(t *testing.T) {
	dir := t.TempDir()
	usedDataDir(t, config.Config{Data: dir + "/other", BlockServices: -1})
	require.NoError(t, os.MkdirAll(dir+"/other/blocks", 0o755))
	cfg := config.Config{Data: dir + "/data", KeyFile: dir + "/other/cluster.key", Disks: []config.Disk{{Path: dir + "/other/blocks/00"}}}
	usedDataDir(t, cfg)
	formatDisk(t, cfg.Data+"/blocks/00", 42)
	require.NoError(t, os.WriteFile(cfg.Data+"/cluster.key", nil, 0o600))
	asReleased(t, cfg.Data)
	id, err := Load(cfg.Data)
	require.NoError(t, err)
	if id.KeyFile != cfg.KeyFile || id.Disks[0].Path != cfg.Disks[0].Path {
		t.Errorf("key %s, disks %v", id.KeyFile, id.DiskPaths())
	}
}

// TestRememberedSettings: the reserve and the rates were forgotten, and --advertise outlived a change of --listen.
func TestRememberedSettings(t *testing.T) {
	data := t.TempDir()
	usedDataDir(t, config.Config{
		Data: data, BlockServices: -1, Listen: "10.0.0.1:1", Advertise: "a:1", Reserve: 5, RepairRate: -1, ScrubRate: 7,
	})
	start := func(cfg config.Config) (_ *config.Config, addr, warnings string) {
		s, warned := newSetup(t, cfg)
		d, _, err := s.Open(t.Context())
		require.NoError(t, err)
		d.Close()
		return s.Config, d.Identity().Advertised(), warned.String()
	}
	c, addr, _ := start(config.Config{Data: data, Listen: "10.0.0.1:1", ScrubRate: 8})
	if c.Reserve != 5 || c.RepairRate != -1 || c.ScrubRate != 8 || addr != "a:1" {
		t.Errorf("reserve %d, rates %d and %d, address %s", c.Reserve, c.RepairRate, c.ScrubRate, addr)
	}
	_, addr, warnings := start(config.Config{Data: data, Listen: "10.0.0.2:1"})
	if addr != "10.0.0.2:1" || !strings.Contains(warnings, "a:1") {
		t.Errorf("address %s, warnings %q", addr, warnings)
	}
	if c, _, _ = start(config.Config{Data: t.TempDir()}); c.Reserve != config.DefaultReserve {
		t.Errorf("default reserve %d", c.Reserve)
	}
}

// TestRootOnAnotherUsersDataDir: a start as root left files that the node's user could not read.
func TestRootOnAnotherUsersDataDir(t *testing.T) {
	const uid = 54321
	cfg := config.Config{Data: t.TempDir(), BlockServices: -1}
	if os.Geteuid() != 0 { // other users are never refused, and can't give files away
		needs.Repeat(t, "as root")
		usedDataDir(t, cfg)
		require.NoError(t, checkOwner(cfg.Data))
		return
	}
	require.NoError(t, os.Chown(cfg.Data, uid, uid))
	usedDataDir(t, cfg) // as in a container on a user's volume
	require.NoError(t, os.Chown(identityPath(cfg.Data), uid, uid))
	if _, err := openDataDir(t, cfg); !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), "sudo -u") {
		t.Fatal(err)
	}
}
