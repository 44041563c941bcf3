package whole

import (
	"bytes"
	"errors"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/history"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestClientKeyCannotDestroySnapshot: whatever a client key does to the files of an operator's snapshot, and although the
// operator purges everything afterwards, the snapshot keeps all its names, attributes and contents.
func TestClientKeyCannotDestroySnapshot(t *testing.T) {
	runScenario(t, func(s *scenario) {
		t, ctx := s.t, s.t.Context()
		s.Servers = s.Servers[:1]
		require.NoError(t, s.Begin())
		s.connect()
		operator, key := s.client, filepath.Join(s.dir, "client.key")
		require.NoError(t, operator.SetPolicy(ctx, eggs.Root, &wire.Policies{Versions: &wire.VersionsPolicy{Deletable: true}}, 0))
		_, err := operator.MakeKey(ctx, auth.Client.String(), "user", key)
		require.NoError(t, err)
		u := &destroyer{t: t, written: map[eggs.InodeID][]byte{}}
		u.Client, _, err = s.ClientWith(ctx, client.Config{KeyFile: key, Timeout: time.Minute})
		require.NoError(t, err)
		u.populate()
		want, err := describe(ctx, operator, u.data)
		require.NoError(t, err)
		contents := maps.Clone(u.written)
		snapshot, err := operator.MakeSnapshot(ctx, u.data, "nightly", client.SnapshotOptions{})
		require.NoError(t, err)

		u.keepNothing(u.data, u.sub, u.away)
		u.changeAttributes(want)
		u.deleteVersions(u.data)
		u.joinAndScrap("scrapped part")
		u.replaceAndMove()
		u.deleteVersions(u.data, u.sub, u.away)
		require.NoError(t, u.RemoveAll(ctx, eggs.Root))
		u.deleteVersions(u.data, u.sub, u.away)
		if err := u.RemoveSnapshot(ctx, snapshot); !errors.Is(err, eggs.Permission) {
			t.Errorf("the client key's removal of the snapshot: %v", err)
		}
		own, err := u.MakeSnapshot(ctx, eggs.Root, snapshot.Name, client.SnapshotOptions{})
		require.NoError(t, err)
		require.NoError(t, u.RemoveSnapshot(ctx, own))
		time.Sleep(client.PolicyKeep + 2*gcInterval) // of the fake clock, for the node's collector
		collector := gc.NewCollector(gc.Config{Client: operator})
		if report, err := collector.CollectNow(ctx, 0, ""); !errors.Is(err, eggs.Permission) || !report.Retained {
			t.Errorf("the purge: %v, %v", report, err)
		}

		view := operator.InSnapshot(snapshot)
		got, err := describe(ctx, view, u.data)
		require.NoError(t, err)
		require.NoError(t, got.equals(want))
		for p, a := range got {
			if a.ID.Kind() != eggs.KindFile {
				continue
			}
			if data, err := readFile(ctx, view, a.ID); err != nil || !bytes.Equal(data, contents[a.ID]) {
				t.Errorf("%s has %d of %d bytes, %v", p, len(data), len(contents[a.ID]), err)
			}
		}
		report, err := fsck.Run(ctx, fsck.Config{Client: operator})
		if require.NoError(t, err); report.Found() > 0 {
			t.Errorf("fsck: %s", words(report.Faults))
		}
	})
}

// destroyer is a client that creates a tree, and then does all it can to destroy it.
type destroyer struct {
	*client.Client
	t               *testing.T
	data, sub, away eggs.InodeID // /data, /data/sub and /away
	written         map[eggs.InodeID][]byte
}

const destroyerFileSize = 100_000

func (u *destroyer) mkdir(dir eggs.InodeID, name string) eggs.InodeID {
	a, err := u.Mkdir(u.t.Context(), dir, name, client.CreateOptions{Mode: 0o755})
	require.NoError(u.t, err)
	return a.ID
}

func (u *destroyer) write(dir eggs.InodeID, name string) {
	data := bytes.Repeat([]byte{byte(len(u.written) + 1)}, destroyerFileSize)
	w, err := u.Create(u.t.Context(), dir, name, client.CreateOptions{Mode: 0o644, UID: 7})
	require.NoError(u.t, err)
	w.SetXattrs(map[string][]byte{"user.name": []byte(name), client.AccessACL: aclFor(8)})
	_, err = w.Write(data)
	require.NoError(u.t, err)
	_, err = w.Close(u.t.Context())
	require.NoError(u.t, err)
	u.written[w.ID()] = data
}

func (u *destroyer) lookup(dir eggs.InodeID, name string) client.Entry {
	e, err := u.Lookup(u.t.Context(), dir, name)
	require.NoError(u.t, err)
	return e
}

func (u *destroyer) link(dir eggs.InodeID, name string, toDir eggs.InodeID, to string) {
	_, err := u.Link(u.t.Context(), dir, name, toDir, to)
	require.NoError(u.t, err)
}

func (u *destroyer) populate() {
	u.data, u.away = u.mkdir(eggs.Root, "data"), u.mkdir(eggs.Root, "away")
	u.sub = u.mkdir(u.data, "sub")
	u.mkdir(u.sub, "empty")
	for _, name := range []string{"replaced", "moved", "linked", "linked later", "part", "shared part", "scrapped part"} {
		u.write(u.data, name)
	}
	u.write(u.sub, "file")
	u.link(u.data, "linked", u.sub, "link")
	_, err := u.Symlink(u.t.Context(), u.data, "symlink", "target", client.CreateOptions{})
	require.NoError(u.t, err)
	w, err := u.CreateCopy(u.t.Context(), u.lookup(u.data, "shared part").Attr, u.away, "copy", client.CreateOptions{})
	require.NoError(u.t, err)
	_, err = w.Close(u.t.Context())
	require.NoError(u.t, err)
}

func (u *destroyer) keepNothing(dirs ...eggs.InodeID) {
	for _, dir := range dirs {
		require.NoError(u.t, u.SetPolicy(u.t.Context(), dir, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	}
}

// changeAttributes includes the hidden attributes that would turn a file into a hole, a device or an unfinished file.
func (u *destroyer) changeAttributes(all description) {
	ctx := u.t.Context()
	done := map[eggs.InodeID]bool{}
	for _, a := range all {
		if a.Symlink != "" || done[a.ID] {
			continue
		}
		done[a.ID] = true
		_, err := u.SetAttr(ctx, a.ID, client.SetAttr{Mode: new(uint32(0)), UID: new(uint32(9)), MtimeNow: true})
		require.NoError(u.t, err)
		for name := range a.Xattrs {
			require.NoError(u.t, u.RemoveXattr(ctx, a.ID, name))
		}
		for name, value := range map[string][]byte{
			"user.added":        {1},
			fileattr.Holes:      fileattr.Value[uint64](a.ID, 0, destroyerFileSize),
			fileattr.Special:    fileattr.Value[uint64](a.ID, 1),
			fileattr.Unfinished: fileattr.Value[uint64](a.ID),
		} {
			_, err := u.Shard(ctx, a.ID.Shard(), &wire.Verb{Verb: &wire.Verb_SetXattr{
				SetXattr: &wire.SetXattr{Id: uint64(a.ID), Name: name, Value: value},
			}})
			require.NoError(u.t, err)
		}
	}
}

// joinAndScrap moves the spans of a file to a file under construction, and discards that.
func (u *destroyer) joinAndScrap(name string) {
	send := func(v *wire.Verb) *wire.Result {
		reply, err := u.Shard(u.t.Context(), u.data.Shard(), v)
		require.NoError(u.t, err)
		return reply.Results[0]
	}
	f := send(&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Dir: uint64(u.data), Name: "scrapped"}}}).
		GetConstructed()
	send(&wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{
		File: f.Id, Cookie: f.Cookie, Dir: uint64(u.data), Name: name, Target: uint64(u.lookup(u.data, name).Target),
	}}})
	send(&wire.Verb{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{File: f.Id, Cookie: f.Cookie}}})
}

func (u *destroyer) replaceAndMove() {
	ctx := u.t.Context()
	u.write(u.data, "replaced")
	u.write(u.sub, "file")
	u.link(u.data, "linked later", u.away, "link")
	for _, name := range []string{"linked", "linked later"} {
		u.write(u.lookup(u.data, name).Anchor, eggs.AnchorName)
		require.NoError(u.t, u.Unlink(ctx, u.data, name, 0))
	}
	var parts []client.Part
	for _, name := range []string{"part", "shared part"} {
		parts = append(parts, client.Part{Name: name, ID: u.lookup(u.data, name).Target, Size: destroyerFileSize})
	}
	_, err := u.Join(ctx, u.data, "joined", parts, client.JoinOptions{})
	require.NoError(u.t, err)
	for _, name := range []string{"moved", "joined", "symlink", "sub"} {
		require.NoError(u.t, u.Rename(ctx, u.data, name, u.away, name, true))
	}
}

// deleteVersions tries to delete every edge of some directories, including deletion markers.
func (u *destroyer) deleteVersions(dirs ...eggs.InodeID) {
	ctx, h := u.t.Context(), history.Of(u.Client)
	for _, dir := range dirs {
		names := map[string]bool{}
		require.NoError(u.t, h.Names(ctx, dir, func(name string, _ bool) { names[name] = true }))
		for e, err := range client.Entries(ctx, u.Client, dir) {
			if !errors.Is(err, eggs.NotExist) { // the directory is removed
				require.NoError(u.t, err)
				names[e.Name] = true
			}
		}
		for name := range names {
			edges, err := h.Edges(ctx, dir, name, 0)
			require.NoError(u.t, err)
			for _, e := range edges {
				if e.Target.IsDir() {
					continue
				}
				err := h.DeleteVersion(ctx, e, history.Conditions{})
				if k := eggs.KindOf(err); k != eggs.Permission && k != eggs.Conflict { // Conflict: it has just gone
					require.NoError(u.t, err)
				}
			}
		}
	}
}
