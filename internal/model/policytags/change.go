package policytags

import (
	"strings"

	"eggsfs/wire"
)

// FormatChange returns the list of TAG=VALUE that a wire.SetPolicy sets or clears.
func FormatChange(p *wire.Policies, clear uint32) string {
	var list []string
	for _, t := range Format(p) {
		changed := true
		switch {
		case t.Value == "inherit":
			changed = clear&tags[t.Name].clear != 0
		case t.Name == "stored":
			changed = p.GetStored() != nil
		case t.Name == "history":
			changed = p.GetHistory() != nil
		case t.Name == "shards":
			changed = p.GetShards() != nil
		case t.Value == "none":
			changed = p.GetQuota() != nil
		}
		if changed {
			list = append(list, t.String())
		}
	}
	return strings.Join(list, " ")
}
