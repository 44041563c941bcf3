package health

import (
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// NearQuota counts the directories that are near their quota, and has the fullest. Public names none.
func NearQuota(nodes []*wire.NodeStatus) *wire.QuotaSummary {
	all := &wire.QuotaSummary{}
	for _, n := range nodes {
		all.Add(n.NearQuota.GetCount(), n.NearQuota.GetFullest()...)
	}
	return all
}

// fullQuotas notes the directories that are near their quota. That is no warning, since a large site always has some,
// and their users can make room.
func (e *diagnosis) fullQuotas() {
	if n := NearQuota(e.Nodes).Count; n > 0 {
		e.Notes = append(e.Notes, "the quota is at least 90 % used in "+display.Count(n, "directory")+
			"; 'eggs status' names the fullest, and 'eggs du --quotas DIR' shows all in a directory")
	}
}
