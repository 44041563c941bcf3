package mounts

import (
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"eggsfs/client"
)

// putElsewhere puts a file without a write lease, as a gateway or "eggs put" does, often under a name that a mount has
// open. To the mounts that is a rename of another file over the name.
func (w *world) putElsewhere(m *mount) {
	p := path.Join(w.someDir(), pick(w, names))
	if len(w.drafts) > 0 && w.chance(2) {
		if open := w.namesOf(pick(w, w.drafts).path); len(open) > 0 && open[0] != "" {
			p = pick(w, open)
		}
	}
	t := w.resolve(m, p)
	if w.hasStalledWriter(t) || w.changesOpenPolicy(p, "") {
		return
	}
	w.showAnnounced()
	gateway := &mount{host: "gateway"}
	f := &file{version: version{data: fmt.Sprintf("<put %d>", w.next()), number: 1, rewritten: 1}}
	w.logf(gateway, "put %s: %q", p, f.data)
	out, err := w.observer.Create(w.t.Context(), t.dir, path.Base(p), client.CreateOptions{Mode: 0o644})
	w.expect(err, nil)
	_, err = io.WriteString(out, f.data)
	w.expect(err, nil)
	_, err = out.Close(w.t.Context())
	w.expect(err, nil)
	w.set(gateway, p, f)
	w.kept[f.data] = true
}

// copyTwice has two mounts copy to one name at once. The second to write wins whole, although its copy is shorter. The
// first copy becomes an old version if it is closed first, and otherwise an unfinished one.
func (w *world) copyTwice(m *mount) {
	other, t := pick(w, w.mounts), w.someName(m)
	isOpen := w.anyDraft(func(d *draft) bool { return d.path == t.path || d.isSameFile(t.file) })
	isPlain := t.file == nil || t.file.data != "" && w.homeOf(t.path) == t.path
	hasRoom := max(len(m.descriptors), len(other.descriptors)) < maxDescriptors
	if other == m || other.stalled || isOpen || !isPlain || !hasRoom {
		return
	}
	// The model has no rules for two writers, so it sees one draft at a time.
	begin := func(by *mount, data string) *descriptor {
		d := w.openAs(by, w.resolve(by, t.path), copyMode)
		w.logf(by, "write %d: %q", d.pid, data)
		w.expect(by.write(d, 0, data), d.open.write(0, data, false))
		w.drafts = slices.DeleteFunc(w.drafts, func(x *draft) bool { return x == d.open.draft })
		return d
	}
	finish := func(d *descriptor) {
		w.expect(w.closeOnly(d.open.mount, d), w.publish(d.open.draft))
		w.sync(d.open.mount)
	}
	loser := begin(other, fmt.Sprintf("<loser %d>", w.next()))
	winner := begin(m, fmt.Sprintf("<%d>", w.next()))
	if w.chance(2) {
		finish(loser)
		winner.open.siblings = append(winner.open.siblings, w.files[t.path])
		finish(winner)
	} else {
		finish(winner)
		w.expect(w.closeOnly(other, loser), nil)
		w.kept[loser.open.data] = true
	}
	time.Sleep(settleTime) // the leases end in the background
	w.checkTree()
}
