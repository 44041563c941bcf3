package restore

import (
	"cmp"
	"errors"
	"io/fs"
	"os"

	"eggsfs/internal/node/config"
	"eggsfs/wire"
)

// A restore drill is a restored cluster of one node that can't touch the cluster of its backup. It has a key of its
// own, listens on loopback, has no disks and no peers, and neither collects nor repairs.

// prepareDrill checks the settings for a new drill and fills in its defaults. It uses no default port, which a node
// on the same machine may need.
func prepareDrill(cfg *config.Config) error {
	entries, err := os.ReadDir(cfg.Data)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(entries) > 0 {
		return config.Invalid("--data %s: a restore drill needs a new or empty folder", cfg.Data)
	}
	cfg.Listen, cfg.HTTP = cmp.Or(cfg.Listen, "127.0.0.1:0"), cmp.Or(cfg.HTTP, "off")
	cfg.Roles = cmp.Or(cfg.Roles, config.RoleMeta|config.RoleUpkeep)
	return nil
}

// DrillProblem explains why a drill is never healthy.
func DrillProblem() *wire.Problem {
	return &wire.Problem{
		Code:        "restore-drill",
		Unavailable: true,
		What:        "this is a restore drill: it has names, attributes and small files, and no disks",
		Doing:       "missing disks and unreadable files are expected; when done, stop the node and delete its folder",
	}
}
