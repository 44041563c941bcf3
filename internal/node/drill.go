package node

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"eggsfs/wire"
)

// A restore drill is a restored cluster of one node that can't touch the cluster of its backup. It has a key of its
// own, listens on loopback, has no disks and no peers, and neither collects nor repairs.

// prepareDrill checks the settings for a new drill and fills in its defaults. It uses no default port, which a node
// on the same machine may need.
func prepareDrill(cfg *Config) error {
	entries, err := os.ReadDir(cfg.Data)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(entries) > 0 {
		return invalid("--data %s: a restore drill needs a new or empty folder", cfg.Data)
	}
	cfg.Listen, cfg.HTTP = cmp.Or(cfg.Listen, "127.0.0.1:0"), cmp.Or(cfg.HTTP, "off")
	cfg.Roles = cmp.Or(cfg.Roles, RoleMeta|RoleUpkeep)
	return nil
}

// checkDrill refuses settings that would connect a drill to anything else. It runs at the restore and at every start,
// before settings are remembered.
func checkDrill(cfg *Config, l *lineage) error {
	if !l.isDrill() {
		return nil
	}
	key, _ := filepath.Abs(cfg.KeyFile) // an error gives another path than the drill's
	for _, setting := range []struct {
		refused bool
		text    string
	}{
		{cfg.KeyFile != "" && key != filepath.Join(cfg.Data, "cluster.key"), "has its own key: omit --key-file"},
		{len(cfg.Disks) > 0 || cfg.BlockServices > 0, "has no disks: omit --disk and --block-services"},
		{cfg.Roles != 0 && cfg.Roles&(RoleMeta|RoleBlock) != RoleMeta, "has metadata only: omit --roles"},
		{len(cfg.Join) > 0 || cfg.Advertise != "", "has no other nodes: omit --join and --advertise"},
		{cfg.BackupDir != "" && cfg.BackupDir != backupsOff, "makes no backups: omit --backup-dir"},
		{!onLoopback(cfg.Listen), "listens on loopback only: --listen 127.0.0.1:PORT"},
		{cfg.HTTP != "off" && !onLoopback(cfg.HTTP), "listens on loopback only: --http 127.0.0.1:PORT"},
		{slices.Contains(l.Addresses, cfg.Listen), "can't use the address of a node in the backup: change --listen"},
	} {
		if setting.refused {
			return invalid("a restore drill %s (also in EGGS_ variables and the --config file)", setting.text)
		}
	}
	return nil
}

// onLoopback reports whether an address is unset or on the loopback interface.
func onLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	ip, _ := netip.ParseAddr(host)
	return addr == "" || host == "localhost" || ip.IsLoopback()
}

// drillProblem explains why a drill is never healthy.
func drillProblem() *wire.Problem {
	return &wire.Problem{
		Unavailable: true,
		What:        "this is a restore drill: it has names, attributes and small files, and no disks",
		Doing:       "missing disks and unreadable files are expected; when done, stop the node and delete its folder",
	}
}
