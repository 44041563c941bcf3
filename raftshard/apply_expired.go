package raftshard

import (
	"cmp"
	"encoding/binary"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// A directory records the interval in which its expired versions existed, and that of its purged ones. Clients refuse
// to list a time in either (docs/adr/0085).

// alwaysRecorded is the wire.Entries.RecordedSince of a listing from which no removal can be missing unrecorded.
const alwaysRecorded = 1

// edgeRemoval is a verb that removes a snapshot edge.
type edgeRemoval interface {
	GetLeaveMarker() bool
	GetThinned() bool
	GetPurged() bool
}

// noteExpired precedes the removal of the snapshot edge s of time t. A thinned version does not count, and neither does
// an erased one for as long as listings have its name.
func (a *apply) noteExpired(p *dirEntry, t eggs.Time, s *SnapshotRecord, v edgeRemoval) {
	keepsName := v.GetLeaveMarker() && s.Owned
	if a.version() < wire.ExpiryVersion || s.Target == 0 || v.GetThinned() || keepsName {
		return
	}
	next, ended := a.neighbour(p, t+1, false)
	if next == nil {
		ended = eggs.Time(a.edge(p).GetTime())
	}
	switch d := p.rec; {
	case a.version() < wire.ExpiryIntervalVersion:
		d.ExpiredUntil = max(d.ExpiredUntil, int64(ended))
	case v.GetPurged():
		d.PurgedStart = min(cmp.Or(d.PurgedStart, int64(t)), int64(t))
		d.PurgedEnd = max(d.PurgedEnd, int64(ended))
	default:
		d.ExpiredStart = min(cmp.Or(d.ExpiredStart, int64(t)), int64(t))
		d.ExpiredEnd = max(d.ExpiredEnd, int64(ended))
	}
	a.dirs.touch(a.tx, p.dir)
}

// lastExpiry returns the latest end of a version that has expired or was purged, or 0.
func (d *DirectoryRecord) lastExpiry() int64 { return max(d.ExpiredUntil, d.ExpiredEnd, d.PurgedEnd) }

// incompleteTimes returns the wire.Entries.Incomplete of a directory.
func (d *DirectoryRecord) incompleteTimes() []*wire.Interval {
	all := []*wire.Interval{
		{End: d.ExpiredUntil}, {Start: d.ExpiredStart, End: d.ExpiredEnd}, {Start: d.PurgedStart, End: d.PurgedEnd},
	}
	return slices.DeleteFunc(all, func(i *wire.Interval) bool { return i.End == 0 })
}

// lastPossibleRemoval returns the time of the shard's last entry. That does not count if it has had neither a file nor
// a step of the CDC, and so no name: the first entries of a new cluster may have an earlier protocol.
func (s *state) lastPossibleRemoval() int64 {
	if s.file == 0 && s.oldest == 0 {
		return alwaysRecorded
	}
	return int64(s.time)
}

// startRecordingExpiry precedes the verbs of the shard's first entry of protocol 32.
func (a *apply) startRecordingExpiry() {
	a.tx.Set([]byte{tableExpirySince}, binary.BigEndian.AppendUint64(nil, uint64(a.state.lastPossibleRemoval())))
}

// expiryRecordedSince returns the wire.Entries.RecordedSince for the listing of a directory at a time.
func expiryRecordedSince(r statestore.Reader, d *DirectoryRecord, at int64) int64 {
	if d.Ctime <= at { // no version has ended since
		return alwaysRecorded
	}
	if v, ok := r.Get([]byte{tableExpirySince}); ok {
		return int64(u64(v))
	}
	var last state // all entries so far are of earlier protocols
	if v, ok := r.Get([]byte{tableState}); ok {
		last.decode(v)
	}
	return last.lastPossibleRemoval()
}
