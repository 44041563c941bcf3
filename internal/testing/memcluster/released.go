package memcluster

import (
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// ApplyAsReleased applies verbs in a session of their own. As with a client of an earlier release, or one
// that dies, nothing follows the reply.
func (w *World) ApplyAsReleased(shard eggs.ShardID, verbs ...*wire.Verb) {
	w.TB.Helper()
	send := func(session uint64, verbs ...*wire.Verb) *wire.ShardReply {
		reply, err := w.Shard(shard).Do(w.ctx, &wire.ShardRequest{
			Shard: uint32(shard), Session: session, Sequence: 1, Lowest: 1, Verbs: verbs,
		})
		require.NoError(w.TB, err)
		require.NoError(w.TB, reply.Error.AsError())
		return reply
	}
	opened := send(0, &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}})
	send(opened.Results[0].GetSessionOpened().GetSession(), verbs...)
}

// MoveAsReleased moves a file to another directory and tells no anchor of it, as earlier releases did.
func (w *World) MoveAsReleased(fromDir eggs.InodeID, from string, toDir eggs.InodeID, to string) {
	w.TB.Helper()
	send := func(r *wire.CdcRequest) *wire.CdcReply {
		reply, err := w.cdc.Do(w.ctx, r)
		require.NoError(w.TB, err)
		require.NoError(w.TB, reply.Error.AsError())
		return reply
	}
	opened := send(&wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: &wire.OpenSession{}}})
	move := &wire.RenameFile{FromDir: uint64(fromDir), From: from, ToDir: uint64(toDir), To: to}
	send(&wire.CdcRequest{
		Session: opened.Session, Sequence: 1, Lowest: 1, Op: &wire.CdcRequest_RenameFile{RenameFile: move},
	})
}
