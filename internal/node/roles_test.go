package node

import (
	"slices"
	"strings"
	"testing"
)

// TestRoleWarnings: a node says at its start where it does not follow its roles.
func TestRoleWarnings(t *testing.T) {
	disks, groups := []diskIdentity{{Path: "/mnt/d1"}}, []int{1, 2}
	for _, c := range []struct {
		name          string
		id            identity
		blockServices int
		want          []string
	}{
		{"all roles", identity{Roles: RoleMeta | RoleBlock | RoleUpkeep, Disks: disks, Groups: groups}, 3, nil},
		{"metadata only", identity{Roles: RoleMeta, Groups: groups}, 0, nil},
		{"blocks only", identity{Roles: RoleBlock, Disks: disks}, 0, nil},
		{"replicas without meta", identity{Roles: RoleBlock, Groups: groups}, 0, []string{"keeps its 2 replicas"}},
		{"upkeep without meta", identity{Roles: RoleBlock | RoleUpkeep}, 0, []string{"no effect without meta"}},
		{"disks without block", identity{Roles: RoleMeta, Disks: disks}, 0, []string{"still serves its 1 disks"}},
		{"simulated disks without block", identity{Roles: RoleMeta}, 3, []string{"--block-services 3 is ignored"}},
	} {
		got := roleWarnings(&c.id, &Config{BlockServices: c.blockServices})
		if !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
