package client_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"pgregory.net/rapid"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// newTwins gives both sides an empty directory of the same name.
func newTwins(t *rapid.T, w *memcluster.World, users [2]fileSystem, name string, count *tally) *twins {
	t.Helper()
	model := fstest.NewMemory()
	var roots [2]eggs.InodeID
	for i, fs := range []fileSystem{users[0], model} {
		a, err := fs.Mkdir(bg, eggs.Root, name, client.CreateOptions{Mode: 0o755})
		must(t, err)
		roots[i] = a.ID
	}
	m := &twins{
		w: w, real: newSide(users[0], users[1], roots[0]), model: newSide(model, model.Client(), roots[1]),
		name: name, released: map[string]bool{}, count: count,
	}
	m.real.versions = func(dir eggs.InodeID, name string) ([]client.Version, error) {
		all, err := users[0].(*client.Client).Versions(bg, dir, name)
		return slices.DeleteFunc(all, func(v client.Version) bool { return v.To == 0 }), err
	}
	m.model.versions = func(dir eggs.InodeID, name string) (all []client.Version, err error) {
		for _, v := range model.Versions(dir, name) {
			if v.Target != 0 {
				all = append(all, client.Version{Name: name, Target: v.Target, From: v.Time, Owned: v.Owned})
			}
		}
		return all, eggs.CheckName(name)
	}
	return m
}

// end leaves a healthy cluster behind.
func (m *twins) end() {
	m.w.Calm()
	for _, d := range m.failed {
		d.Fail(nil)
	}
	for _, d := range m.real.drafts {
		d.Abort()
	}
}

func (m *twins) user(t *rapid.T) int { return rapid.IntRange(0, 1).Draw(t, "user") }

// dir draws a directory that is there, or, rarely, one that was removed.
func (m *twins) dir(t *rapid.T) int {
	removed := rapid.IntRange(0, 15).Draw(t, "removed") == 0
	var all []int
	for n, id := range m.model.ids {
		if n == 0 || !id.IsDir() {
			continue
		}
		if m.removed(t, n) == removed {
			all = append(all, n)
		}
	}
	if len(all) == 0 {
		return 1
	}
	return rapid.SampledFrom(all).Draw(t, "dir")
}

func (m *twins) removed(t *rapid.T, n int) bool {
	a, err := m.model.users[0].Stat(bg, m.model.ids[n])
	must(t, err)
	return a.Removed
}

// above is the parent of a directory, or its last one.
func (m *twins) above(t *rapid.T, dir eggs.InodeID) eggs.InodeID {
	a, err := m.real.users[0].Stat(bg, dir)
	must(t, err)
	return cmp.Or(a.Owner, a.LastOwner)
}

// any draws any inode that was made here.
func (m *twins) any(t *rapid.T) int { return rapid.IntRange(1, len(m.model.ids)-1).Draw(t, "inode") }

func (m *twins) entry(t *rapid.T) string {
	if rapid.IntRange(0, 40).Draw(t, "odd") == 0 {
		return rapid.SampledFrom([]string{"", ".", "..", "a/b", "a\x00", strings.Repeat("x", 256)}).Draw(t, "name")
	}
	return rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "name")
}

func yes(t *rapid.T, what string) bool { return rapid.Bool().Draw(t, what) }

// others skips what a client may do to a name that it has itself reserved for a file, since a mount never asks for
// that.
func (m *twins) others(t *rapid.T, user, dir int, name string, but int) {
	for i, d := range m.drafts {
		if i != but && d.user == user && d.dir == dir && d.reserved == name {
			t.Skip("its own")
		}
	}
}

func (s *side) made(a client.Attr, err error) (string, error) {
	if err != nil {
		return "", err
	}
	s.know(a.ID)
	return s.attr(a), nil
}

func (m *twins) mkdir(t *rapid.T) {
	u, d, name := m.user(t), m.dir(t), m.entry(t)
	o := client.CreateOptions{Mode: uint32(rapid.IntRange(0, 0o7777).Draw(t, "mode")), UID: 3, GID: 4}
	m.both(t, fmt.Sprintf("%d: mkdir #%d/%q", u, d, name), operation{[]int{d}, name, func(s *side) (string, error) {
		return s.made(s.users[u].Mkdir(s.ctx, s.ids[d], name, o))
	}})
}

func (m *twins) rmdir(t *rapid.T) {
	u, d, name := m.user(t), m.dir(t), m.entry(t)
	m.both(t, fmt.Sprintf("%d: rmdir #%d/%q", u, d, name), operation{[]int{d}, "", func(s *side) (string, error) {
		return "", s.users[u].Rmdir(s.ctx, s.ids[d], name)
	}})
}

func (m *twins) symlink(t *rapid.T) {
	u, d, name := m.user(t), m.dir(t), m.entry(t)
	to := rapid.SampledFrom([]string{"a", "../b", "c/d", "/" + m.name + "/a", "nowhere", "", strings.Repeat("x", 5000)}).
		Draw(t, "to")
	m.others(t, u, d, name, -1)
	m.both(t, fmt.Sprintf("%d: symlink #%d/%q", u, d, name), operation{[]int{d}, name, func(s *side) (string, error) {
		return s.made(s.users[u].Symlink(s.ctx, s.ids[d], name, to, client.CreateOptions{UID: 5}))
	}})
}

// unlink names what it wants to unlink, or something else, or does not care.
func (m *twins) unlink(t *rapid.T) {
	u, d, name := m.user(t), m.dir(t), m.entry(t)
	target := 0
	if yes(t, "by id") {
		target = m.any(t)
		if e, err := m.model.users[0].Lookup(bg, m.model.ids[d], name); err == nil && yes(t, "the right one") {
			target = m.model.number[e.Target]
		}
	}
	what := fmt.Sprintf("%d: unlink #%d/%q if it is #%d", u, d, name, target)
	m.both(t, what, operation{[]int{d}, "", func(s *side) (string, error) {
		id := s.ids[target]
		if target == 0 {
			id = 0
		}
		return "", s.users[u].Unlink(s.ctx, s.ids[d], name, id)
	}})
}

// forgetTimesIfUnknown follows a rename. One that has failed with an unknown outcome may lack its second request, which
// sets the ctime of a file of another shard.
func (m *twins) forgetTimesIfUnknown(before int) {
	if m.count.unknown > before {
		clear(m.real.times)
		clear(m.model.times)
	}
}

func (m *twins) rename(t *rapid.T) {
	defer m.forgetTimesIfUnknown(m.count.unknown)
	u, from, a, to, b := m.user(t), m.dir(t), m.entry(t), m.dir(t), m.entry(t)
	keep := yes(t, "without replacing")
	m.others(t, u, to, b, -1)
	what := fmt.Sprintf("%d: rename #%d/%q to #%d/%q, without replacing: %v", u, from, a, to, b, keep)
	m.both(t, what, operation{[]int{to, from}, b, func(s *side) (string, error) {
		return "", s.users[u].Rename(s.ctx, s.ids[from], a, s.ids[to], b, keep)
	}})
}

func (m *twins) exchange(t *rapid.T) {
	defer m.forgetTimesIfUnknown(m.count.unknown)
	u, d, a, b := m.user(t), m.dir(t), m.entry(t), m.entry(t)
	m.both(t, fmt.Sprintf("%d: exchange %q and %q in #%d", u, a, b, d), operation{[]int{d}, "", func(s *side) (string, error) {
		return "", s.users[u].Exchange(s.ctx, s.ids[d], a, b)
	}})
}

func (m *twins) undelete(t *rapid.T) {
	u, d, name, as := m.user(t), m.dir(t), m.entry(t), m.entry(t)
	m.both(t, fmt.Sprintf("versions of #%d/%q", d, name), operation{do: func(s *side) (string, error) {
		all, err := s.versions(s.ids[d], name)
		out := ""
		for _, v := range all {
			out += fmt.Sprintln(s.no(v.Target), v.Owned)
		}
		return out, err
	}})
	all, _ := m.model.versions(m.model.ids[d], name)
	if len(all) == 0 {
		return
	}
	i, replace := rapid.IntRange(0, len(all)-1).Draw(t, "version"), yes(t, "replace")
	m.others(t, u, d, as, -1)
	what := fmt.Sprintf("%d: undelete version %d of #%d/%q as %q, replace: %v", u, i, d, name, as, replace)
	m.both(t, what, operation{[]int{d}, as, func(s *side) (string, error) {
		all, err := s.versions(s.ids[d], name)
		if err != nil {
			return "", err
		}
		return "", s.users[u].Undelete(s.ctx, s.ids[d], all[i], as, replace)
	}})
}

func (m *twins) resurrect(t *rapid.T) {
	u, target, d, name := m.user(t), m.any(t), m.dir(t), m.entry(t)
	what := fmt.Sprintf("%d: bring #%d back as #%d/%q", u, target, d, name)
	m.both(t, what, operation{[]int{d}, name, func(s *side) (string, error) {
		return "", s.users[u].ResurrectDir(s.ctx, s.ids[target], s.ids[d], name)
	}})
}

func setAttr(t *rapid.T) (c client.SetAttr) {
	mode, id := uint32(rapid.IntRange(0, 0o7777).Draw(t, "mode")), uint32(rapid.IntRange(0, 9).Draw(t, "owner"))
	when := eggs.Time(rapid.Int64Range(-1e15, 1e15).Draw(t, "time"))
	set := rapid.IntRange(0, 127).Draw(t, "set")
	if set&1 != 0 {
		c.Mode = &mode
	}
	if set&2 != 0 {
		c.UID = &id
	}
	if set&4 != 0 {
		c.GID = &id
	}
	if set&8 != 0 {
		c.Mtime = &when
	}
	if set&16 != 0 {
		c.Atime = &when
	}
	c.MtimeNow, c.AtimeNow = set&32 != 0, set&64 != 0
	return c
}

func (m *twins) setAttr(t *rapid.T) {
	u, n, c := m.user(t), m.any(t), setAttr(t)
	m.both(t, fmt.Sprintf("%d: set attributes of #%d", u, n), operation{[]int{n}, "", func(s *side) (string, error) {
		a, err := s.users[u].SetAttr(s.ctx, s.ids[n], c)
		return s.attr(a), err
	}})
	for _, user := range m.real.users { // as a path does, after which a new inode inherits the present group
		_, _ = user.Stat(bg, m.real.ids[n])
	}
}

var xattrs = []string{"user.a", "user.b", "user.c", "", strings.Repeat("x", 256)}

func value(t *rapid.T) []byte {
	return make([]byte, rapid.SampledFrom([]int{0, 3, 1500, 4090, 5000}).Draw(t, "value"))
}

func (m *twins) setXattr(t *rapid.T) {
	u, n, name, v := m.user(t), m.any(t), rapid.SampledFrom(xattrs).Draw(t, "xattr"), value(t)
	create, replace := yes(t, "create"), yes(t, "replace")
	if yes(t, "remove") {
		m.both(t, fmt.Sprintf("%d: remove %q of #%d", u, name, n), operation{[]int{n}, "", func(s *side) (string, error) {
			return "", s.users[u].RemoveXattr(s.ctx, s.ids[n], name)
		}})
		return
	}
	what := fmt.Sprintf("%d: set %q of #%d, create: %v, replace: %v", u, name, n, create, replace)
	m.both(t, what, operation{[]int{n}, "", func(s *side) (string, error) {
		return "", s.users[u].SetXattr(s.ctx, s.ids[n], name, v, create, replace)
	}})
}

// setPolicy changes the inline limit, so that writes take all paths.
func (m *twins) setPolicy(t *rapid.T) {
	d, n := m.dir(t), uint32(rapid.SampledFrom([]int{0, 64, 10_000}).Draw(t, "inline"))
	if m.removed(t, d) {
		t.Skip("removed")
	}
	m.both(t, fmt.Sprintf("inline up to %d in #%d", n, d), operation{do: func(s *side) (string, error) {
		return "", s.users[0].SetPolicy(bg, s.ids[d], inline(n), 0)
	}})
}

// Reads.

func (m *twins) lookup(t *rapid.T) {
	u, d, name := m.user(t), m.any(t), m.entry(t)
	m.both(t, fmt.Sprintf("%d: look #%d/%q up", u, d, name), operation{do: func(s *side) (string, error) {
		e, err := s.users[u].Lookup(bg, s.ids[d], name)
		if err != nil {
			return "", err
		}
		return s.entries([]client.Entry{e}), nil
	}})
}

func (m *twins) stat(t *rapid.T) {
	u, some := m.user(t), rapid.SliceOfN(rapid.IntRange(0, len(m.model.ids)-1), 1, 5).Draw(t, "inodes")
	m.both(t, fmt.Sprintf("%d: stat %v", u, some), operation{do: func(s *side) (string, error) {
		ids := []eggs.InodeID{eggs.MakeInodeID(eggs.KindFile, 1<<60)}
		for _, n := range some {
			ids = append(ids, s.ids[n])
		}
		one, err := s.users[u].Stat(bg, ids[1])
		if err != nil {
			return "", err
		}
		all, err := s.users[u].StatMany(bg, ids)
		out := s.attr(one)
		for _, a := range all {
			out += "\n" + s.attr(a)
		}
		return out, err
	}})
}

func (m *twins) list(t *rapid.T) {
	u, d, limit, attrs := m.user(t), m.any(t), rapid.IntRange(0, 4).Draw(t, "limit"), yes(t, "attributes")
	after := rapid.SampledFrom([]uint64{0, eggs.NameHash("a"), eggs.NameHash("b"), eggs.NameHash("c")}).Draw(t, "after")
	m.both(t, fmt.Sprintf("%d: list %d of #%d after %x", u, limit, d, after), operation{do: func(s *side) (string, error) {
		list, owner, end, err := s.users[u].ReadDir(bg, s.ids[d], after, limit, attrs)
		if err != nil {
			return "", err
		}
		return fmt.Sprint(s.entries(list), s.no(owner), end), nil
	}})
}

func (m *twins) read(t *rapid.T) {
	u, n := m.user(t), m.any(t)
	from, size := rapid.Int64Range(0, 300_000).Draw(t, "from"), rapid.IntRange(0, 100_000).Draw(t, "size")
	m.both(t, fmt.Sprintf("%d: read #%d from %d", u, n, from), operation{do: func(s *side) (string, error) {
		r, err := s.users[u].Open(bg, s.ids[n])
		if err != nil {
			return "", err
		}
		defer r.Close()
		p := make([]byte, size)
		k, err := r.ReadAt(p, min(from, r.Size()))
		return fmt.Sprintf("%d of %d, %v: %s", k, r.Size(), err, p[:k]), nil
	}})
}

func (m *twins) walk(t *rapid.T) {
	u := m.user(t)
	names := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d", ".."}), 1, 4).Draw(t, "names")
	path := "/" + m.name + "/" + strings.Join(names, "/")
	m.both(t, fmt.Sprintf("%d: walk %s", u, path), operation{do: func(s *side) (string, error) {
		a, err := s.users[u].Walk(bg, path)
		if err != nil {
			return "", err
		}
		return s.attr(a), nil
	}})
}

// past records the current time, or compares a snapshot at an earlier one.
func (m *twins) past(t *rapid.T) {
	if len(m.moments) == 0 || yes(t, "now") {
		m.sync(t) // a snapshot has only committed changes
		m.moments = append(m.moments, moment())
		return
	}
	i := rapid.IntRange(0, len(m.moments)-1).Draw(t, "moment")
	m.both(t, fmt.Sprint("the tree at moment ", i), operation{do: func(s *side) (string, error) {
		return s.tree(s.users[1].At(m.moments[i]), s.ids[1], "", false)
	}})
}

// Files.

var sizes = []int{0, 10, 64, 65, 3000, 20_000, 300_000}

func (m *twins) put(t *rapid.T) {
	u, d, name := m.user(t), m.dir(t), m.entry(t)
	size, seed := rapid.SampledFrom(sizes).Draw(t, "size"), rapid.Byte().Draw(t, "seed")
	o := client.CreateOptions{Mode: 0o640, UID: 1, GID: 2, Exclusive: yes(t, "exclusive")}
	if yes(t, "mtime") {
		o.Mtime = 77
	}
	x := map[string][]byte{}
	if yes(t, "xattr") {
		x["user.a"] = []byte("put")
	}
	m.others(t, u, d, name, -1)
	what := fmt.Sprintf("%d: put %d bytes in #%d/%q, exclusive: %v", u, size, d, name, o.Exclusive)
	done := m.both(t, what, operation{[]int{d}, name, func(s *side) (string, error) {
		w, err := s.users[u].Create(s.ctx, s.ids[d], name, o)
		if err != nil {
			return "", err
		}
		defer w.Abort()
		w.SetXattrs(x)
		if _, err := w.Write(fstest.Pattern(size, seed)); err != nil {
			return "", err
		}
		old, err := w.Close(s.ctx)
		if err != nil {
			return "", err
		}
		s.know(w.ID())
		return s.no(w.ID()) + " in place of " + s.no(old), nil
	}})
	if o.Exclusive && !done {
		m.released[fmt.Sprint(d, "/", name)] = true
	}
}

func (m *twins) create(t *rapid.T) {
	if len(m.drafts) == 3 {
		t.Skip("enough")
	}
	u, d, name := m.user(t), m.dir(t), m.entry(t)
	if m.removed(t, d) {
		t.Skip("the cluster may say so now, or at the end")
	}
	o := client.CreateOptions{Mode: 0o600, UID: 6, Exclusive: yes(t, "exclusive")}
	what := fmt.Sprintf("%d: begin #%d/%q, exclusive: %v", u, d, name, o.Exclusive)
	done := m.both(t, what, operation{[]int{d}, name, func(s *side) (string, error) {
		w, err := s.users[u].Create(s.ctx, s.ids[d], name, o)
		if err == nil {
			s.drafts = append(s.drafts, w)
		}
		return "", err
	}})
	switch {
	case done && o.Exclusive:
		m.drafts = append(m.drafts, draft{dir: d, user: u, name: name, reserved: name})
	case done:
		m.drafts = append(m.drafts, draft{dir: d, user: u, name: name})
	case o.Exclusive:
		m.released[fmt.Sprint(d, "/", name)] = true
	}
}

func (m *twins) draft(t *rapid.T) int {
	if len(m.drafts) == 0 {
		t.Skip("none")
	}
	return rapid.IntRange(0, len(m.drafts)-1).Draw(t, "draft")
}

func (m *twins) write(t *rapid.T) {
	i := m.draft(t)
	size, seed := rapid.SampledFrom(sizes).Draw(t, "size"), rapid.Byte().Draw(t, "seed")
	from := rapid.Int64Range(0, 400_000).Draw(t, "from")
	m.both(t, fmt.Sprintf("write %d bytes to draft %d", size, i), operation{do: func(s *side) (string, error) {
		w := s.drafts[i]
		if _, err := w.Write(fstest.Pattern(size, seed)); err != nil {
			return "", err
		}
		p := make([]byte, 5000)
		n, err := w.ReadAt(p, from)
		return fmt.Sprintf("%d, %d %v %s", w.Size(), n, err, p[:n]), nil
	}})
}

func (m *twins) changeDraft(t *rapid.T) {
	i, c, name, x := m.draft(t), setAttr(t), m.entry(t), value(t)
	rename := yes(t, "rename")
	if rename && eggs.CheckName(name) != nil {
		t.Skip("the cluster may say so now, or at the end")
	}
	if rename {
		m.drafts[i].name = name
	}
	m.both(t, fmt.Sprintf("change draft %d, rename to %q: %v", i, name, rename), operation{do: func(s *side) (string, error) {
		w := s.drafts[i]
		w.SetAttr(c)
		if len(x) < eggs.MaxXattrBytes/2 {
			w.SetXattrs(map[string][]byte{"user.b": x, "user.c": nil})
		}
		if rename {
			w.Rename(name)
		}
		return "", nil
	}})
}

// close publishes a draft, or aborts it.
func (m *twins) close(t *rapid.T) {
	i := m.draft(t)
	d := m.drafts[i]
	done := false
	if rapid.IntRange(0, 5).Draw(t, "give up") > 0 {
		m.others(t, d.user, d.dir, d.name, i)
		what := fmt.Sprintf("%d: close #%d/%q", d.user, d.dir, d.name)
		done = m.both(t, what, operation{[]int{d.dir}, d.name, func(s *side) (string, error) {
			old, err := s.drafts[i].Close(s.ctx)
			if err != nil {
				return "", err
			}
			s.know(s.drafts[i].ID())
			return "in place of " + s.no(old), nil
		}})
	}
	for _, s := range []*side{m.real, m.model} {
		s.drafts[i].Abort()
		s.drafts = slices.Delete(s.drafts, i, i+1)
	}
	m.drafts = slices.Delete(m.drafts, i, i+1)
	if d.reserved != "" && (!done || d.name != d.reserved) {
		m.released[fmt.Sprint(d.dir, "/", d.reserved)] = true
	}
}

// trouble draws what goes wrong with the next requests. None of it exceeds a file's redundancy.
func (m *twins) fault(t *rapid.T) {
	methods := []wire.Method{wire.MethodShard, wire.MethodShardQuery, wire.MethodCdc}
	on, n := rapid.SampledFrom(methods).Draw(t, "method"), rapid.IntRange(1, 2).Draw(t, "times")
	switch rapid.SampledFrom([]string{"lose", "lose", "refuse", "cut", "hang", "lead", "lead", "disk"}).Draw(t, "trouble") {
	case "lose":
		m.w.Lose(on, n)
	case "refuse":
		m.w.Refuse(on, n, eggs.E("test", eggs.Unavailable, "no majority"))
	case "cut":
		m.w.Cut(on, 1)
	case "hang":
		m.hang = true
	case "lead":
		to := rapid.IntRange(0, len(m.w.Nodes)-1).Draw(t, "to")
		for g := range eggs.Groups {
			m.w.Lead(eggs.GroupID(g), (g+to)%len(m.w.Nodes))
		}
		if yes(t, "told") {
			m.w.Publish()
		}
	case "disk":
		for _, d := range m.failed {
			d.Fail(nil)
		}
		m.failed = m.failed[:0]
		for range n { // of two parity blocks
			d := rapid.SampledFrom(m.w.Disks()).Draw(t, "disk")
			d.Fail(eggs.E("test", eggs.IO, "broken"))
			m.failed = append(m.failed, d)
		}
	}
}

// Background tasks, which must not be observable.

// collect runs the collector for a directory and for the files under construction. Everything is needed, so it must
// take nothing.
func (m *twins) collect(t *rapid.T) {
	d := m.dir(t)
	for n, id := range m.real.ids {
		if n == 0 || !id.IsDir() || !m.removed(t, n) {
			continue
		}
		for ; id != 0; id = m.above(t, id) {
			if id == m.real.ids[d] {
				t.Skip("something was removed there: it may go when nothing was in it")
			}
		}
	}
	g := gc.NewCollector(gc.Config{Client: m.real.users[0].(*client.Client)})
	if r, err := g.CollectDir(bg, m.real.ids[d]); err != nil || r.Any() {
		t.Fatalf("collected %+v, %v", r, err)
	}
	for _, w := range m.real.drafts {
		if r, err := g.CollectTransient(bg, w.ID()); err == nil {
			t.Fatalf("collected what is being made: %+v", r)
		}
	}
}

// repair moves one block of a file to another disk.
func (m *twins) repair(t *rapid.T) {
	id, c := m.real.ids[m.any(t)], m.real.users[0].(*client.Client)
	if id.Kind() != eggs.KindFile {
		t.Skip("no file")
	}
	spans, _, err := c.BlockSpans(bg, id, 0)
	must(t, err)
	if len(spans) == 0 {
		t.Skip("no blocks")
	}
	s := rapid.SampledFrom(spans).Draw(t, "span")
	i := rapid.IntRange(0, len(s.Blocks)-1).Draw(t, "block")
	rec, err := blocks.New(c).RecoverBlocks(bg, s, []int{i})
	must(t, err)
	defer rec.Release()
	must(t, blocks.New(c).ReplaceBlocks(bg, s, map[int][]byte{i: rec.Blocks[i]}, nil))
	t.Logf("block %d of #%d at %d is on another disk", i, m.real.number[id], s.Offset)
}
