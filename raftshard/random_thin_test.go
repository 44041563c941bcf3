package raftshard

import (
	"pgregory.net/rapid"

	"eggsfs/wire"
)

type snapshotName struct {
	dir  uint64
	name string
	time int64
}

// follow says that a change began from what has the name, or from something else.
func (w *randomShard) follow(v *wire.LinkFile) {
	switch e := w.edges[v.Dir][v.Name]; rapid.IntRange(0, 3).Draw(w.t, "follows") {
	case 0:
	case 1:
		v.Follows, _ = pick(w, "followed", w.linked)
	default:
		if e != nil {
			v.Follows = e.target
		}
	}
}

// followed notes what a change has replaced. The model still has the edge.
func (w *randomShard) followed(v *wire.LinkFile) {
	e := w.edges[v.Dir][v.Name]
	if e != nil && e.target == v.Follows && !e.restored && w.version() >= wire.ChangeableVersion {
		w.thin[snapshotName{v.Dir, v.Name, e.time}] = true
	}
}

// checkThin compares which snapshot edges are thin, as they are listed by directory and by name.
func (w *randomShard) checkThin() {
	for dir, names := range w.edges {
		list := func(v *wire.ListSnapshots) {
			v.Dir = dir
			a := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: v}})
			for _, e := range a.GetListSnapshots().GetEdges() {
				if e.Thin != w.thin[snapshotName{dir, e.Name, e.Time}] {
					w.t.Fatalf("%x/%s at %d: thin is %v", dir, e.Name, e.Time, e.Thin)
				}
			}
		}
		list(&wire.ListSnapshots{})
		for name := range names {
			list(&wire.ListSnapshots{Name: name, Since: 1})
		}
	}
}
