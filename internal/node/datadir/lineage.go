package datadir

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/node/config"
	"eggsfs/wire"
)

// Lineage is wire.Lineage as node.json has it, with ids in hexadecimal. It is nil unless the cluster was restored, and
// only Awaited changes.
type Lineage struct {
	Ancestors []string `json:"ancestors"`
	Addresses []string `json:"addresses"`
	Disks     []string `json:"disks"`
	Drill     bool     `json:"drill,omitempty"`

	// Awaited has the paths that this node does not format, see CheckAwaited.
	Awaited []string `json:"awaited,omitempty"`
}

// LineageOf converts a lineage, which may be nil.
func LineageOf(l *wire.Lineage) *Lineage {
	if l == nil {
		return nil
	}
	hex := func(ids []uint64) (texts []string) {
		for _, id := range ids {
			texts = append(texts, eggs.ClusterID(id).String())
		}
		return texts
	}
	return &Lineage{Ancestors: hex(l.Ancestors), Addresses: l.Addresses, Disks: hex(l.Disks), Drill: l.Drill}
}

// Message is the inverse of LineageOf.
func (l *Lineage) Message() *wire.Lineage {
	if l == nil {
		return nil
	}
	numbers := func(texts []string) (ids []uint64) {
		for _, text := range texts {
			id, _ := eggs.ParseNodeID(text) // LineageOf wrote it
			ids = append(ids, uint64(id))
		}
		return ids
	}
	return &wire.Lineage{
		Ancestors: numbers(l.Ancestors), Addresses: l.Addresses, Disks: numbers(l.Disks), Drill: l.Drill,
	}
}

// First returns the oldest ancestor, which all related clusters have in common. It returns 0 if there is none.
func (l *Lineage) First() eggs.ClusterID {
	if ancestors := l.Message().GetAncestors(); len(ancestors) > 0 {
		return eggs.ClusterID(ancestors[0])
	}
	return 0
}

// IsDrill reports whether the cluster is a restore drill.
func (l *Lineage) IsDrill() bool { return l != nil && l.Drill }

// CheckDrill refuses settings that would connect a drill to anything else. It runs at the restore and at every start,
// before settings are remembered.
func CheckDrill(cfg *config.Config, l *Lineage) error {
	if !l.IsDrill() {
		return nil
	}
	key, _ := filepath.Abs(cfg.KeyFile) // an error gives another path than the drill's
	roles := cfg.Roles & (config.RoleMeta | config.RoleBlock)
	for _, setting := range []struct {
		refused bool
		text    string
	}{
		{cfg.KeyFile != "" && key != filepath.Join(cfg.Data, "cluster.key"), "has its own key: omit --key-file"},
		{len(cfg.Disks) > 0 || cfg.BlockServices > 0, "has no disks: omit --disk and --block-services"},
		{cfg.Roles != 0 && roles != config.RoleMeta, "has metadata only: omit --roles"},
		{len(cfg.Join) > 0 || cfg.Advertise != "", "has no other nodes: omit --join and --advertise"},
		{
			cfg.BackupDir != "" && cfg.BackupDir != config.BackupsOff && cfg.BackupDir != config.BackupsAuto,
			"makes no backups: omit --backup-dir",
		},
		{!onLoopback(cfg.Listen), "listens on loopback only: --listen 127.0.0.1:PORT"},
		{cfg.HTTP != "off" && !onLoopback(cfg.HTTP), "listens on loopback only: --http 127.0.0.1:PORT"},
		{slices.Contains(l.Addresses, cfg.Listen), "can't use the address of a node in the backup: change --listen"},
	} {
		if setting.refused {
			return config.Invalid("a restore drill %s (also in EGGS_ variables and the --config file)", setting.text)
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
