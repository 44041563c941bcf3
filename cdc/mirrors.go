package cdc

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// mirrorsPage is how many mirrors one answer has, each of at most maxRequest bytes.
const mirrorsPage = 64

// mirrorOf returns the mirror of a volume, or nil.
func mirrorOf(r statestore.Reader, volume uint64) *wire.Mirror {
	if m := (&wire.Mirror{}); volume != 0 && load(r, keyMirror(volume), m) {
		return m
	}
	return nil
}

// listMirrors returns up to limit mirrors after that of a volume.
func listMirrors(r statestore.Reader, after uint64, limit int) (all []*wire.Mirror) {
	r.Scan(append(keyMirror(after), 0), []byte{prefixMirror + 1}, false, func(_, v []byte) bool {
		m := &wire.Mirror{}
		decode(v, m)
		all = append(all, m)
		return len(all) < limit
	})
	return all
}

// LocalMirrors returns all mirrors as far as this replica has applied the log. It sends no message.
func (c *CDC) LocalMirrors() []*wire.Mirror {
	view := c.group.Local()
	defer view.Close()
	return listMirrors(view, 0, wire.MaxVolumes)
}

func validateMirror(op *wire.PutMirror) *wire.Error {
	m := op.GetMirror()
	if m.GetVolume() == 0 || m.Token == 0 || op.Change < wire.PutMirror_CREATE || op.Change > wire.PutMirror_REMOVE {
		return refusal("cdc.PutMirror", eggs.Invalid, m.GetVolume(), "", "a volume, token or known change is missing")
	}
	return nil
}

// putMirror changes a mirror. It uses up a transaction's number, so that an epoch sees one state of it from its start
// to its commit, and so does a backup.
func (a *applier) putMirror(op *wire.PutMirror) *wire.CdcReply {
	const verb = "cdc.PutMirror"
	m := &wire.Mirror{}
	decode(encode(op.Mirror), m)
	old := mirrorOf(a.tx, m.Volume)
	switch creates := op.Change == wire.PutMirror_CREATE; {
	case creates && a.volumeOf(m.Volume) != m.Volume:
		return refused(verb, eggs.Invalid, m.Volume, "", "the directory is not the root of a volume")
	case creates && a.m.removesVolume(m.Volume):
		return refused(verb, eggs.Conflict, m.Volume, "", "the volume is being removed")
	case creates && old != nil:
		return refused(verb, eggs.Exist, m.Volume, "", "the volume already follows a source")
	case creates:
		m.Since, m.Version = int64(a.now), int64(a.now)
	case op.Change == wire.PutMirror_TAKE_OVER && old == nil:
		return refused(verb, eggs.NotExist, m.Volume, "", "the volume follows no source")
	case op.Change == wire.PutMirror_TAKE_OVER:
		old.Token, old.Version = m.Token, int64(a.now)
		m = old
	case old.GetToken() != m.Token:
		return refused(verb, eggs.Permission, m.Volume, "", wire.MirrorFenced)
	case old.State != m.State:
		m.Since, m.Version = old.Since, int64(a.now)
	default:
		m.Since, m.Version = old.Since, old.Version
	}
	a.state.NextTransaction++
	if op.Change == wire.PutMirror_REMOVE {
		a.tx.Delete(keyMirror(m.Volume))
		if a.version >= wire.ReadTimesVersion { // the promoted volume lacks the reads of its source
			a.resetReadsSince()
		}
	} else {
		store(a.tx, keyMirror(m.Volume), m)
	}
	notify(a.m.catalogChanged) // a schedule may have waited for it
	return &wire.CdcReply{Mirror: m}
}

// awaitFenced waits for the transactions that began in a mirror's volume before it had its present token. They were
// checked only then, and would otherwise change the volume after the new writer has examined it.
func (e *engine) awaitFenced(ctx context.Context, mirror *wire.Mirror) error {
	var earlier []*transaction
	m := e.c.machine
	m.mu.Lock()
	for _, t := range m.live {
		if t.rec.Volume == mirror.Volume && t.rec.Request != nil && t.rec.Request.MirrorToken != mirror.Token {
			earlier = append(earlier, t)
		}
	}
	m.mu.Unlock()
	for _, t := range earlier {
		if _, err := t.wait(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// checkMirrorToken refuses a request with a token that is not that of the volume's mirror.
func checkMirrorToken(state statestore.Reader, r *wire.CdcRequest, volume uint64) *wire.Error {
	if r.MirrorToken != 0 && r.MirrorToken != mirrorOf(state, volume).GetToken() {
		return refusal("cdc.Do", eggs.Permission, 0, "", wire.MirrorFenced)
	}
	return nil
}

// checkReplica refuses a transaction that changes a mirror's volume without its token. The collector goes on.
func (a *applier) checkReplica(r *wire.CdcRequest, volume uint64) *wire.Error {
	if a.state.Version < wire.MirrorsVersion || verbs.OperationOf(r).AllowedInReplica() {
		return nil
	}
	if r.MirrorToken == 0 && mirrorOf(a.tx, volume) != nil {
		return refusal("cdc.Do", eggs.ReadOnly, 0, "", wire.IsReplica)
	}
	return checkMirrorToken(a.tx, r, volume)
}

// awaitsRound reports whether the schedules in a volume have to wait, because a mirror has changed it only in part.
func awaitsRound(state statestore.Reader, c *wire.SnapshotCatalog, volume uint64) bool {
	round := mirrorOf(state, volume).GetRound()
	if round == "" {
		return false
	}
	s := findSnapshot(c, volume, round)
	return s == nil || s.Key != 0 // any client key can take the name
}
