package config

import (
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
	for r := range strings.SplitSeq(s, ",") {
		switch strings.TrimSpace(r) {
		case "meta":
			roles |= RoleMeta
		case "block":
			roles |= RoleBlock
		case "upkeep":
			roles |= RoleUpkeep
		default:
			return 0, Invalid("--roles %s: %q is none of meta, block, upkeep", s, r)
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
