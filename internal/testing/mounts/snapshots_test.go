package mounts

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/snapshots"
	"eggsfs/internal/mount/vfs"
)

// snapshotNames are reused in turn, for snapshots of the root.
var snapshotNames = [2]string{"even", "odd"}

// maxSnapshots limits those of one run, since each takes three requests to every shard.
const maxSnapshots = 3

// snapshotAndCheck replaces the older snapshot, and compares both and the cluster with the model. The snapshot comes
// first, so that it has to commit the pending write-behind itself.
func (w *world) snapshotAndCheck(m *mount) {
	if w.made < maxSnapshots {
		w.replaceSnapshot(m)
	}
	w.checkTree()
	w.checkSnapshots(m)
}

func (w *world) replaceSnapshot(m *mount) {
	i := w.made % len(snapshotNames)
	w.showAnnounced()
	w.logf(m, "snapshot %s", snapshotNames[i])
	if w.made++; w.named[i] != nil {
		w.expect(w.observer.RemoveSnapshot(w.t.Context(), client.NamedSnapshot{Root: eggs.Root, Name: snapshotNames[i]}), nil)
	}
	_, err := w.observer.MakeSnapshot(w.t.Context(), eggs.Root, snapshotNames[i], client.SnapshotOptions{})
	w.expect(err, nil)
	w.named[i] = w.describe()
}

// checkSnapshots reads each snapshot through the .snapshot directory of the tree that the mounts are working in.
func (w *world) checkSnapshots(m *mount) {
	top, err := w.observer.Walk(w.t.Context(), w.top)
	w.expect(err, nil)
	for i, name := range snapshotNames {
		v, _, err := m.finder.Find(w.t.Context(), snapshots.User{}, top.ID, name)
		if w.named[i] == nil {
			w.expect(err, eggs.NotExist)
			continue
		}
		w.expect(err, nil)
		got, want := map[string]string{}, maps.Clone(w.named[i])
		maps.DeleteFunc(want, func(p, _ string) bool { return !strings.HasPrefix(p, w.top+"/") })
		w.readSnapshot(m, v, w.top, top.ID, got)
		w.require(maps.Equal(got, want), "the snapshot %s has %q, want %q", name, got, want)
	}
}

func (w *world) readSnapshot(m *mount, v *snapshots.View, p string, dir eggs.InodeID, into map[string]string) {
	entries, _, _, err := v.Tree.ReadDir(w.t.Context(), dir, 0, 100, true)
	w.expect(err, nil)
	for _, e := range entries {
		p := path.Join(p, e.Name)
		if into[p] = "directory"; e.Target.IsDir() {
			w.readSnapshot(m, v, p, e.Target, into)
			continue
		}
		const node = 1 << 63 // no live file has it
		h, err := m.fs.OpenSnapshot(vfs.Caller{}, node, e.Target, unix.O_RDONLY)
		w.expect(err, nil)
		_, view, err := h.Read(make([]byte, 4096), 0)
		w.expect(err, nil)
		into[p] = fmt.Sprint(string(slices.Concat(view.Slices...)), " with links: ", max(e.Attr.Links, 1))
		view.Release()
		h.Release()
	}
}
