package raftshard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

func changesQuery(v *wire.ListChanges) *wire.ShardQuery {
	return &wire.ShardQuery{Query: &wire.ShardQuery_ListChanges{ListChanges: v}}
}

func (x *linkShard) wantChanges(from, to uint64, want *wire.InodeChanges) {
	x.t.Helper()
	got := x.query(changesQuery(&wire.ListChanges{From: from, To: to})).GetListChanges()
	got.Dirs, got.Files, got.FirstDirs = slices.Compact(got.Dirs), slices.Compact(got.Files), slices.Compact(got.FirstDirs)
	if got.Anchors = slices.Compact(got.Anchors); !proto.Equal(got, want) {
		x.t.Fatalf("from epoch %d to %d: got %v, want %v", from, to, got, want)
	}
}

// TestListChanges: the records at both epochs decide what is listed, not what has happened in between or since.
func TestListChanges(t *testing.T) {
	x := newLinkShard(t, 1)
	file := x.publish(x.dir, "a")
	symlink := x.want(succeeds, symlinkVerb(x.dir, "s")).Results[0].GetSymlinkMade().Id
	x.want(succeeds, chmodVerb(file, 1))
	x.pin(1)
	x.want(succeeds, chmodVerb(file, 2))
	x.pin(2)
	x.want(succeeds, chmodVerb(file, 1))
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: &wire.SetAttr{Id: symlink, Set: setAtime, Atime: 7}}})
	x.pin(3)
	young := x.publish(x.dir, "young")
	x.pin(4)
	x.want(succeeds, chmodVerb(young, 5), xattrVerb(symlink, "user.a", nil))
	x.pin(5)
	stub := x.anchor("a") // this changes no directory
	x.pin(6)
	x.overwrite(stub, "new")
	x.pin(7)
	x.want(succeeds, chmodVerb(young, 6))

	dir := []uint64{x.dir}
	x.wantChanges(1, 2, &wire.InodeChanges{Files: []uint64{file}, FirstDirs: dir})
	x.wantChanges(1, 3, &wire.InodeChanges{})
	x.wantChanges(3, 3, &wire.InodeChanges{})
	x.wantChanges(3, 5, &wire.InodeChanges{Dirs: dir, Files: []uint64{symlink}, FirstDirs: dir})
	x.wantChanges(5, 6, &wire.InodeChanges{Anchors: []uint64{stub.Anchor}})
	x.wantChanges(6, 7, &wire.InodeChanges{Anchors: []uint64{stub.Anchor}})

	x.epochStep(succeeds, &wire.EpochStep{Kind: wire.EpochStep_UNPIN, Epoch: 7, Pinned: []uint64{1, 3}, Removals: 5})
	if ans := x.query(changesQuery(&wire.ListChanges{From: 1, To: 3})); ans.Removals != 5 {
		t.Errorf("the answer has %d removals", ans.Removals)
	}
	for v, want := range map[*wire.ListChanges]eggs.Kind{
		{}: eggs.Stale, {From: 1, To: 2}: eggs.Stale, {From: 2, To: 3}: eggs.Stale, {From: 3, To: 1}: eggs.Invalid,
		{From: 1, To: 3, Cursor: []byte{1}}: eggs.Invalid, {From: 1, To: 3, Cursor: make([]byte, 16)}: eggs.Invalid,
	} {
		if err := x.query(changesQuery(v)).Error.AsError(); eggs.KindOf(err) != want {
			t.Errorf("%v: got %v, want %v", v, err, want)
		}
	}
}

// TestListChangesWhilePruning: between two pages, pruning moves keys to an earlier epoch. In increasing order they would
// move behind the cursor.
func TestListChangesWhilePruning(t *testing.T) {
	x := newLinkShard(t, 1)
	var files []uint64
	for len(files) <= changesPerPage {
		var verbs []*wire.Verb
		for i := range 100 {
			verbs = append(verbs, symlinkVerb(x.dir, fmt.Sprint(len(files)+i)))
		}
		for _, r := range x.do(t, verbs...).Results {
			files = append(files, r.GetSymlinkMade().Id)
		}
	}
	x.pin(1)
	x.pin(2)
	for part := range slices.Chunk(files, 100) {
		var verbs []*wire.Verb
		for _, id := range part {
			verbs = append(verbs, xattrVerb(id, "user.a", nil))
		}
		x.do(t, verbs...)
	}
	x.pin(3)
	var got []uint64
	for v := (&wire.ListChanges{From: 1, To: 3}); ; {
		page := x.query(changesQuery(v)).GetListChanges()
		if got, v.Cursor = append(got, page.Files...), page.Cursor; len(v.Cursor) == 0 {
			break
		}
		last := binary.BigEndian.AppendUint64(nil, got[len(got)-1])
		if len(page.Files) != changesPerPage || bytes.Contains(v.Cursor, last) {
			t.Fatalf("a page has %d files, and the cursor %x", len(page.Files), v.Cursor)
		}
		for more := true; more; {
			more = x.unpin(3, 1, 3)
		}
	}
	if slices.Sort(got); !slices.Equal(slices.Compact(got), files) {
		t.Errorf("%d of %d files are listed", len(slices.Compact(got)), len(files))
	}
}

// TestNoFirstDirInOldEntry: replicas of protocol 16 must store the same bytes.
func TestNoFirstDirInOldEntry(t *testing.T) {
	for version, want := range map[uint32]uint64{wire.MirrorsVersion - 1: 0, wire.MirrorsVersion: uint64(eggs.Root)} {
		b := newBenchAt(t, version)
		r := b.request(symlinkVerb(uint64(eggs.Root), "a"))
		reply := b.g.apply(encode(&wire.ShardEntry{Version: version, Request: r})).(*wire.ShardReply)
		view := b.g.mem.View()
		f, _ := load[FileRecord](view, key1(tableFile, reply.Results[0].GetSymlinkMade().Id))
		if view.Close(); f.FirstDir != want {
			t.Errorf("at protocol %d the first directory is %x", version, f.FirstDir)
		}
	}
}

// checkChanges verifies that whatever differs between two pinned epochs is listed.
func (w *randomShard) checkChanges() {
	epochs := slices.Sorted(maps.Keys(w.pins.views))
	for i, to := range epochs {
		for _, from := range epochs[:i] {
			page := w.query(changesQuery(&wire.ListChanges{From: from, To: to})).GetListChanges()
			was, is := w.pins.views[from], w.pins.views[to]
			for id, a := range was.attrs {
				b := is.attrs[id]
				if b == nil || b.Removed || slices.Contains(slices.Concat(page.Dirs, page.Files), id) ||
					slices.Contains(page.Anchors, b.Anchor) {
					continue
				}
				if a.Id != b.Id || a.Mode != b.Mode || a.Uid != b.Uid || a.Gid != b.Gid || a.Mtime != b.Mtime ||
					a.Owner != b.Owner || !maps.EqualFunc(a.Xattrs, b.Xattrs, bytes.Equal) ||
					!proto.Equal(a.Policies, b.Policies) || !maps.Equal(was.names[id], is.names[id]) {
					w.t.Fatalf("from epoch %d to %d this change is not listed:\n%v\n%v", from, to, a, b)
				}
			}
		}
	}
}

// TestMovedFileRecordsDirectory: replicas of protocol 24 must store the same bytes.
func TestMovedFileRecordsDirectory(t *testing.T) {
	other := uint64(eggs.MakeInodeID(eggs.KindDirectory, 77))
	for version, want := range map[uint32]uint64{wire.ManyFilesVersion - 1: uint64(eggs.Root), wire.ManyFilesVersion: other} {
		b := newBenchAt(t, version)
		apply := func(v *wire.Verb) *wire.ShardReply {
			return b.g.apply(encode(&wire.ShardEntry{Version: version, Request: b.request(v)})).(*wire.ShardReply)
		}
		id := apply(symlinkVerb(uint64(eggs.Root), "a")).Results[0].GetSymlinkMade().Id
		apply(&wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: &wire.SetAttr{Id: id, Set: verbs.SetCtime, MovedTo: other}}})
		view := b.g.mem.View()
		f, _ := load[FileRecord](view, key1(tableFile, id))
		if view.Close(); f.FirstDir != want {
			t.Errorf("at protocol %d the directory is %x", version, f.FirstDir)
		}
	}
}
