package web

import "eggsfs/internal/client/health"

// mirrorsPanel shows the mirrors whose replicas are here, and the snapshots that mirrors have abandoned.
type mirrorsPanel struct {
	Text      string
	Rows      []health.MirrorRow
	Abandoned []health.SnapshotRow
}

// mirrors returns nil if no node reports mirrors or abandoned snapshots.
func (l *model) mirrors() *mirrorsPanel {
	s := health.Mirrors(l.st.Nodes)
	if s == nil {
		return nil
	}
	p := &mirrorsPanel{Text: health.MirrorsText(s)}
	p.Rows, p.Abandoned = health.MirrorRows(s, l.known.paths)
	return p
}
