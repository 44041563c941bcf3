package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// keep makes a file under construction, which may be nil, a checkpoint of a name: see wire.SetAttr.keep_as.
func (a *apply) keep(t *TransientRecord, name string) {
	if t != nil && a.version() >= wire.WritebackVersion && eggs.CheckName(name) == nil {
		t.Name, t.KeptDeadline = name, t.Deadline
	}
}

// isKept reports whether the file outlasts its deadline. Any verb that ends a file sets another deadline, which ends
// this too. A file with the spans of a retained one is never kept: see limitDeadline.
func (t *TransientRecord) isKept() bool {
	return t.KeptDeadline != 0 && t.KeptDeadline == t.Deadline && t.File.GetLastDeadline() == 0
}

// isExpired reports whether the file belongs to the collector.
func (t *TransientRecord) isExpired(now eggs.Time) bool {
	return eggs.Time(t.Deadline) <= now && !t.isKept()
}
