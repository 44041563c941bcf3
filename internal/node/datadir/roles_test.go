package datadir

import (
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/node/config"
)

// TestRoleWarnings: a node says at its start where it does not follow its roles.
func TestRoleWarnings(t *testing.T) {
	disks, groups := []Disk{{Path: "/mnt/d1"}}, []int{1, 2}
	for _, c := range []struct {
		name          string
		id            Identity
		blockServices int
		want          []string
	}{
		{"all roles", Identity{Roles: config.RoleMeta | config.RoleBlock | config.RoleUpkeep, Disks: disks, Groups: groups}, 3, nil},
		{"metadata only", Identity{Roles: config.RoleMeta, Groups: groups}, 0, nil},
		{"blocks only", Identity{Roles: config.RoleBlock, Disks: disks}, 0, nil},
		{"replicas without meta", Identity{Roles: config.RoleBlock, Groups: groups}, 0, []string{"keeps its 2 replicas"}},
		{"upkeep without meta", Identity{Roles: config.RoleBlock | config.RoleUpkeep}, 0, []string{"no effect without meta"}},
		{"disks without block", Identity{Roles: config.RoleMeta, Disks: disks}, 0, []string{"still serves its 1 disks"}},
		{"simulated disks without block", Identity{Roles: config.RoleMeta}, 3, []string{"--block-services 3 is ignored"}},
	} {
		got := roleWarnings(&c.id, &config.Config{BlockServices: c.blockServices})
		if !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
