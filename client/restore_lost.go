package client

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/private"
)

var (
	errVersionLost = eggs.E("", eggs.IO, "the content of that version is lost: choose another time")
	errAllLost     = eggs.E("", eggs.IO, "its content is lost, and no earlier version is intact")
)

// avoidLost returns the chosen version of a name unless that is lost. If no time was asked for, the newest intact one
// before it takes its place.
func (r *restorer) avoidLost(path string, versions []Version, chosen Version) (Version, error) {
	o := private.Options(r)
	if o.ReplaceLost {
		chosen = versions[len(versions)-1]
	}
	isFile := func(v Version) bool { return v.Attr != nil && v.Target.Kind() == eggs.KindFile }
	if o.IsLost == nil || !isFile(chosen) {
		return chosen, nil
	}
	if lost, err := o.IsLost(path, chosen.Attr); err != nil || !lost {
		return chosen, err
	}
	if r.At != 0 {
		return chosen, errVersionLost
	}
	for _, v := range slices.Backward(versions) {
		hasContent := isFile(v) && (v.Owned || v.Shared)
		if v.From >= chosen.From || !hasContent || v.Unfinished() || v.isAnnouncement() {
			continue
		}
		if lost, err := o.IsLost(path, v.Attr); err != nil || !lost {
			return v, err
		}
	}
	return chosen, errAllLost
}
