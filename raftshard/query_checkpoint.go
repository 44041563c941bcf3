package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// hasLapsed reports whether a checkpoint or its scratch file no longer waits for its writer.
func (a *query) hasLapsed(id eggs.InodeID, t *TransientRecord) bool {
	if t.awaitsArchive() || eggs.Time(t.Deadline) > a.now {
		return false
	}
	if wire.SpanState(t.State) == wire.SpanState_DIRTY { // repair can't move that span, so it would hold up a drain
		leaves := func(b *wire.Block) bool { return a.s.topology().Leaving[eggs.DiskID(b.Disk)] }
		s, ok := spanRecord(a.r, id, t.File.Last)
		if !ok || slices.ContainsFunc(s.blocks(), leaves) || a.now-eggs.Time(t.Deadline) > maxUncertified {
			return true
		}
	}
	if t.Adopter != 0 {
		checkpoint, ok := load[TransientRecord](a.r, key1(tableTransient, t.Adopter))
		return !ok || !checkpoint.isKept() || checkpoint.Adopter != 0
	}
	if t.ArchivedAs == 0 {
		return false
	}
	version, _ := load[FileRecord](a.r, key1(tableFile, t.ArchivedAs))
	_, unfinished := findXattr(version.GetXattrs(), fileattr.Unfinished) // a restored version may stay for ever
	return !unfinished || version.Nameless
}

// listKept adds a file that has outlasted its deadline to the collector's lists, if there is work for it.
func (a *query) listKept(out *wire.TransientFiles, f *wire.TransientFile, t *TransientRecord, limit int) {
	switch {
	case a.hasLapsed(eggs.InodeID(f.Id), t):
		out.Lapsed = append(out.Lapsed, f.Id)[:min(len(out.Lapsed)+1, limit)]
	case t.ArchivedAs == 0 && t.Adopter == 0:
		out.Abandoned = append(out.Abandoned, f)[:min(len(out.Abandoned)+1, limit)]
	}
}
