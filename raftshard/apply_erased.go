package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// An erased version has lost its file before the end of its retention, as to a budget. Its edge stays until then, so
// that its name, times and actor tell users what is missing (docs/adr/0079). The edge is hidden, since released clients
// must treat it as the hidden marker that they know: see wire.SnapshotEdge.

// maxErasedRun erased versions in a row are passed to find two versions that may share spans. It bounds the reads of
// one removal. The count of a version before a longer run stays as it was.
const maxErasedRun = 128

func (s *SnapshotRecord) isErased() bool { return s.GetHidden() && s.Target != 0 }

func (s *SnapshotRecord) isHiddenMarker() bool { return s.GetHidden() && s.Target == 0 }

// keepsErased reports whether all replicas keep the edges of erased versions: see knowsVersions.
func (a *apply) keepsErased() bool { return a.version() >= wire.ErasedVersion }

// erase takes the file from the snapshot edge s of time t.
func (a *apply) erase(p *dirEntry, t eggs.Time, s *SnapshotRecord) {
	a.uncountVersion(p, t)
	a.tx.Set(snapshotKey(p.dir, p.hash, p.name, t), encode(&SnapshotRecord{
		Target: s.Target, Hidden: true,
		Size: s.Size, Anchor: s.Anchor, Actor: s.Actor, Thin: s.Thin, Interim: s.Interim,
	}))
	a.rescan(p)
}

// beyondErased is neighbour for the nearest edge that is not erased. After maxErasedRun it returns an erased one.
func (a *apply) beyondErased(p *dirEntry, t eggs.Time, earlier bool) (s *SnapshotRecord, at eggs.Time) {
	for range maxErasedRun + 1 {
		s, at = a.neighbour(p, t, earlier)
		if !s.isErased() {
			break
		}
		t = at
		if !earlier {
			t++
		}
	}
	return s, at
}
