package client

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// thinnedOut reports for each edge of a page whether the collector thins it out. attrs are those of their targets.
func thinnedOut(page *wire.SnapshotEdges, attrs []Attr) []bool {
	out := retention.ThinnedOut(page.GetEdges(), !page.GetEnd()) // the edge before the page is unknown
	if !slices.Contains(out, true) {
		return out
	}
	contents := make(map[eggs.InodeID]retention.Content, len(attrs))
	for i := range attrs {
		if a := &attrs[i]; !a.Transient {
			contents[a.ID] = retention.Content{Size: a.Size, Complete: a.Versioning.Partial.Complete}
		}
	}
	retention.SpareContent(page.GetEdges(), out, func(id eggs.InodeID) retention.Content { return contents[id] })
	return out
}
