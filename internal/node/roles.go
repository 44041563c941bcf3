package node

import (
	"fmt"
	"strings"

	"eggsfs/internal/model/placement"
)

// Roles of a node, as bits.
const (
	RoleMeta   uint32 = placement.RoleMeta // is given replicas of groups
	RoleBlock  uint32 = 2                  // gets simulated disks if it has no others
	RoleUpkeep uint32 = 4                  // has no effect: the leader of a shard always does its upkeep
)

// ParseRoles reads "meta,block,upkeep".
func ParseRoles(s string) (uint32, error) {
	var roles uint32
	for _, r := range strings.Split(s, ",") {
		switch strings.TrimSpace(r) {
		case "meta":
			roles |= RoleMeta
		case "block":
			roles |= RoleBlock
		case "upkeep":
			roles |= RoleUpkeep
		default:
			return 0, invalid("--roles %s: %q is none of meta, block, upkeep", s, r)
		}
	}
	return roles, nil
}

// RolesText is what ParseRoles reads; "" for none.
func RolesText(roles uint32) string {
	var names []string
	for i, name := range []string{"meta", "block", "upkeep"} {
		if roles&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// roleWarnings returns where a node does not do what its roles suggest. These are no errors, since such settings have
// always been accepted.
func roleWarnings(id *identity, cfg *Config) (warnings []string) {
	warn := func(format string, a ...any) {
		warnings = append(warnings, "--roles "+RolesText(id.Roles)+": "+fmt.Sprintf(format, a...))
	}
	if id.Roles&RoleMeta == 0 && len(id.Groups) > 0 {
		warn("this node keeps its %d replicas until enough nodes with the role meta can take them", len(id.Groups))
	}
	if id.Roles&RoleMeta == 0 && id.Roles&RoleUpkeep != 0 {
		warn("upkeep runs only on the leader of a shard, so this role has no effect without meta")
	}
	if id.Roles&RoleBlock == 0 && len(id.Disks) > 0 {
		warn("this node still serves its %d disks; 'eggs disk drain' empties them", len(id.Disks))
	}
	if id.Roles&RoleBlock == 0 && cfg.BlockServices > 0 {
		warn("--block-services %d is ignored without the role block", cfg.BlockServices)
	}
	return warnings
}
