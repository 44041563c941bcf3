package raftshard

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// A directory records the latest end of a version that has expired, by its retention or by a purge. Clients refuse to
// list an earlier time (docs/adr/0085).

// alwaysRecorded is the wire.Entries.RecordedSince of a listing from which no removal can be missing unrecorded.
const alwaysRecorded = 1

// edgeRemoval is a verb that removes a snapshot edge.
type edgeRemoval interface {
	GetLeaveMarker() bool
	GetThinned() bool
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
	p.rec.ExpiredUntil = max(p.rec.ExpiredUntil, int64(ended))
	a.dirs.touch(a.tx, p.dir)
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
