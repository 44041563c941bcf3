package sim

import (
	"fmt"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// snapshotReader compares what a client reads of a snapshot with the journal. One instant of the call that created the
// snapshot must explain all answers that anybody ever gets, also after its removal (61).
type snapshotReader struct {
	*actor
	call *snapshotCall
	view client.API
	root eggs.InodeID
}

// readSnapshot reads a whole snapshot. It reports false if that was removed or unavailable.
func (c *actor) readSnapshot(call *snapshotCall, view client.API) bool {
	r := &snapshotReader{c, call, view, c.w.named(call).Root}
	err := r.statRoot()
	if err == nil {
		err = r.readTree(r.root)
	}
	switch k := eggs.KindOf(err); {
	case c.w.over():
	case err == nil:
		c.w.noteEvent(wholeReads)
		return true
	case k == eggs.Stale && !c.w.listed(call):
		c.w.noteEvent(staleReads)
	case k != eggs.Timeout && k != eggs.Indeterminate:
		c.w.fault(61, "client %d cannot read the snapshot %s (listed: %v): %v", c.id, call.name, c.w.listed(call), err)
	}
	return false
}

// explain rules out the instants for which differs returns a text. It fails if none is left.
func (r *snapshotReader) explain(differs func(j *journal, t time.Duration) string) error {
	j, call := r.w.snapshots.journal, r.call
	s, created, listed := j.snapshot(call.name)
	if !listed {
		r.w.noteEvent(lateAnswers)
	}
	j.mu.Lock()
	first := call.instants == nil
	j.mu.Unlock()
	var all []time.Duration
	if first {
		all = j.during(call.began, created)
	}
	j.mu.Lock()
	if call.instants == nil {
		call.instants = all
	}
	var why string
	left := slices.DeleteFunc(slices.Clone(call.instants), func(t time.Duration) bool {
		text := differs(j, t)
		if text != "" {
			why = fmt.Sprintf("at %v %s", t, text)
		}
		return text != ""
	})
	if len(left) > 0 {
		call.instants = left
	}
	j.mu.Unlock()
	if len(left) > 0 {
		return nil
	}
	r.w.fault(61, "the snapshot %s (epoch %d, listed: %v) shows no instant from %v to %v: %s", call.name, s.Epoch,
		listed, call.began, created, why)
	return eggs.Canceled
}

func (r *snapshotReader) statRoot() error {
	a, err := r.view.Stat(r.w.ctx, r.root)
	if err != nil {
		return err
	}
	got := shownOf(&a)
	return r.explain(func(j *journal, t time.Duration) string {
		want := j.inode(r.root, t)
		want.parent = 0
		return difference(r.root, ".", got, want)
	})
}

func difference(dir eggs.InodeID, name string, got, want shown) string {
	if got == want {
		return ""
	}
	return fmt.Sprintf("%v %q was\n\t%v, and is shown as\n\t%v", dir, name, want, got)
}

// readTree lists a directory in pages, looks one name up, and descends.
func (r *snapshotReader) readTree(dir eggs.InodeID) error {
	var all []client.Entry
	got, limit := map[string]shown{}, pick(r.stream, []int{3, 100, 100, 100})
	for after, end := uint64(0), false; !end; {
		page, _, last, err := r.view.ReadDir(r.w.ctx, dir, after, limit, true)
		if err != nil {
			return err
		}
		for _, e := range page {
			got[e.Name], after = shownOf(e.Attr), e.Cursor
		}
		all, end = append(all, page...), last
	}
	err := r.explain(func(j *journal, t time.Duration) string {
		for name := range j.edges[dir] { // all names that it has ever had
			if text := difference(dir, name, got[name], j.entry(dir, name, t)); text != "" {
				return text
			}
		}
		return ""
	})
	if err == nil && r.to(3) == 0 {
		err = r.lookup(dir, r.someName())
	}
	for _, e := range all {
		switch {
		case err != nil:
		case e.Target.IsDir():
			err = r.readTree(e.Target)
		default:
			err = r.checkContent(e.Target)
		}
	}
	return err
}

func (r *snapshotReader) lookup(dir eggs.InodeID, name string) error {
	var got shown
	if e, err := r.view.Lookup(r.w.ctx, dir, name); err == nil {
		got = shownOf(e.Attr)
	} else if eggs.KindOf(err) != eggs.NotExist {
		return err
	}
	return r.explain(func(j *journal, t time.Duration) string {
		return difference(dir, name, got, j.entry(dir, name, t))
	})
}

// checkContent looks at the spans of a file in its shard, since simulated blocks have no bytes to read.
func (r *snapshotReader) checkContent(id eggs.InodeID) error {
	g := r.w.group(id.Shard().Group())
	content := storedContent(g.now(), id)
	if !g.caughtUp() || !r.w.listed(r.call) {
		return nil
	}
	return r.explain(func(j *journal, t time.Duration) string {
		if j.files[id].at(t).content != content {
			return fmt.Sprintf("file %v had another content", id)
		}
		return ""
	})
}
