package raftshard

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/atime"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// maxSuccessorSteps bounds the versions that one NoteReads follows beyond the first successor of each file.
const maxSuccessorSteps = 4096

// doNoteReads is the leader's half of NoteReads. It logs only the files that are due, and one request at a time. So a
// file costs one update a day, however many clients report it.
func (s *Shard) doNoteReads(ctx context.Context, t *leaseTable, req *wire.ShardRequest) (*wire.ShardReply, error) {
	files := req.Verbs[0].GetNoteReads().GetFiles()
	if len(req.Verbs) > 1 || len(files) > atime.MaxFiles {
		return &wire.ShardReply{Error: wire.ErrorOf(eggs.E("raftshard.NoteReads", eggs.Invalid, fmt.Sprintf(
			"it must be the only verb of its request, and have at most %d files", atime.MaxFiles)))}, nil
	}
	files = slices.Compact(slices.Sorted(slices.Values(files)))
	select {
	case s.notingReads <- struct{}{}:
		defer func() { <-s.notingReads }()
	case <-ctx.Done():
		return nil, waitError(ctx.Err())
	}
	view, err := s.group.Read(ctx)
	if err != nil {
		return nil, err
	}
	volume := req.Confinement.GetVolume()
	due := readFiles{view, volume}.due(files, s.clock())
	view.Close()
	if len(due.Files) > 0 {
		if reply, err := s.logReads(ctx, t, due); err != nil || reply.Error != nil {
			return reply, err
		}
	}
	view = s.group.Local() // a version that is linked after this inherits the time
	defer view.Close()
	noted := &wire.ReadsNoted{Successors: readFiles{view, volume}.successors(files)}
	return &wire.ShardReply{Results: []*wire.Result{{Result: &wire.Result_ReadsNoted{ReadsNoted: noted}}}}, nil
}

// logReads tells the lease holders the new access time, and then replicates it.
func (s *Shard) logReads(ctx context.Context, t *leaseTable, v *wire.NoteReads) (*wire.ShardReply, error) {
	req := &wire.ShardRequest{Shard: uint32(s.id), Verbs: []*wire.Verb{{Verb: &wire.Verb_NoteReads{NoteReads: v}}}}
	change := &leaseChange{s: s, table: t, touched: lease.Touched(req.Verbs)}
	change.Change = t.ChangeReadTimes(v.Files, v.Time)
	if err := change.Wait(ctx); err != nil {
		change.End()
		return nil, waitError(err)
	}
	earlier := t.unresolvedChanges()
	reply, _, err := s.replicate(ctx, t, req)
	if err == nil {
		t.resolve(earlier)
	}
	change.finish(err)
	return reply, err
}

// readFiles looks up the files of a NoteReads.
type readFiles struct {
	r      statestore.Reader
	volume uint64 // to which the request is confined, or 0
}

// record returns nil unless the request may see the file.
func (x readFiles) record(id uint64) *FileRecord {
	f, ok := load[FileRecord](x.r, key1(tableFile, id))
	outside := x.volume != 0 && f.GetVolume() != x.volume
	if !ok || outside {
		return nil
	}
	return f
}

// due returns the verb for the files whose access time a read advances.
func (x readFiles) due(files []uint64, now eggs.Time) *wire.NoteReads {
	v := &wire.NoteReads{Time: int64(now)}
	for _, id := range files {
		if f := x.record(id); f.hasAccessTime() && atime.Due(eggs.Time(f.accessTime()), now) {
			v.Files = append(v.Files, id)
		}
	}
	return v
}

// successors returns, for each file that has been replaced, the newest version that this shard knows of.
func (x readFiles) successors(files []uint64) (all []uint64) {
	steps := 0
	for _, id := range files {
		newest := x.next(id)
		if newest == 0 {
			continue
		}
		for next := x.next(newest); next != 0 && steps < maxSuccessorSteps; next = x.next(newest) {
			newest = next
			steps++
		}
		all = append(all, newest)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// next returns a later version of a file, or 0. That of a hard link is its anchor's current one.
func (x readFiles) next(id uint64) (next uint64) {
	switch f := x.record(id); {
	case f == nil:
	case f.isStub():
		next = versionAttr(x.r, eggs.InodeID(f.Stub.Anchor), 0).GetId()
	case f.Anchor != 0:
		next = versionAttr(x.r, eggs.InodeID(f.Anchor), 0).GetId()
	case f.Succession.GetSealedFor() != 0:
		next = f.Succession.SealedFor
	default:
		next = f.Succession.GetSuccessor()
	}
	if next == id {
		return 0
	}
	return next
}
