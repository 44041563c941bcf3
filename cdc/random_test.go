package cdc

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// randomTest runs random operations, on few names, on the cluster and on a reference.
type randomTest struct {
	*testCluster
	t          *rapid.T
	m          *reference
	now        *namespace // the shards after the last round
	known      []uint64   // inodes in the order in which they were made
	concurrent bool       // several operations run at the same time
	late       []*wire.ChangedDir
	only       uint64 // the volume to which ask has confined the last request
}

// operation is one operation. It is done on the cluster first, and then applied to a reference, which takes over what
// only the cluster decides: an inode's id.
type operation struct {
	name  string
	do    func() answer
	apply func(m *reference, got answer) answer
	got   answer
	only  uint64 // the volume to which it is confined
}

// no prints an inode by its number in the order in which they were made.
func (g *randomTest) no(id uint64) string {
	if i := slices.Index(g.known, id); i > 0 {
		return fmt.Sprint("#", i)
	}
	return map[uint64]string{root: "", 0: "nothing"}[id] + map[bool]string{true: "?"}[id != 0 && id != root]
}

func (g *randomTest) at(p entryName) string { return g.no(p.dir) + "/" + p.name }

func (g *randomTest) show(a answer) string {
	if a.no != nil {
		return fmt.Sprint(a.no)
	}
	return fmt.Sprintf("done, %s, in place of %s", g.no(a.id), g.no(a.replaced))
}

// one draws an inode of those that are as is says. If there is none it is one that never was.
func (g *randomTest) one(what string, is func(id uint64) bool) uint64 {
	var all []int
	for i, id := range g.known {
		if is(id) {
			all = append(all, i)
		}
	}
	if len(all) == 0 {
		return uint64(eggs.MakeInodeID(eggs.KindDirectory, 1<<40))
	}
	return g.known[rapid.SampledFrom(all).Draw(g.t, what)]
}

func (g *randomTest) gone(id uint64) bool { return g.m.gone[id] }

func (g *randomTest) lives(id uint64) bool {
	_, lives := g.m.above(id)
	return isDir(id) && lives
}

func (g *randomTest) odd(what string) bool { return rapid.IntRange(0, 9).Draw(g.t, what) == 9 }

func (g *randomTest) name() string {
	return rapid.SampledFrom([]string{"a", "b", "c"}).Draw(g.t, "name")
}

// place draws a name, taken or not, in a directory that is there, or, rarely, in one that was removed.
func (g *randomTest) place() entryName {
	if g.odd("removed") {
		return entryName{g.one("dir", g.gone), g.name()}
	}
	return entryName{g.one("dir", g.lives), g.name()}
}

// taken draws a name that a directory has, or a file, mostly.
func (g *randomTest) taken(dir bool) entryName {
	var all []entryName
	for p, target := range g.m.names {
		if isDir(target) == dir {
			all = append(all, p)
		}
	}
	if len(all) == 0 || g.odd("any name") {
		return g.place()
	}
	slices.SortFunc(all, func(a, b entryName) int {
		return cmp.Or(slices.Index(g.known, a.dir)-slices.Index(g.known, b.dir), cmp.Compare(a.name, b.name))
	})
	return all[rapid.IntRange(0, len(all)-1).Draw(g.t, "taken")]
}

// ask sends a request to the CDC. When a directory can't be moved since something else has the name by now, the client
// repeats its lookup.
func (g *randomTest) ask(r *wire.CdcRequest) func() answer {
	forOperators := r.GetHardUnlink() != nil || r.GetMkdir().GetNewVolume() != nil || r.GetRmdir().GetVolume()
	if !forOperators && slices.ContainsFunc(g.known, g.m.isVolume) && rapid.IntRange(0, 2).Draw(g.t, "confined") == 2 {
		g.only = g.one("volume", g.m.isVolume)
		g.confined(g.only, r)
	}
	return func() answer {
		reply := g.testCluster.do(r)
		for i := 0; i < 5 && g.concurrent && r.GetRenameDirectory() != nil && kind(reply) == eggs.Conflict; i++ {
			reply = g.testCluster.do(r)
		}
		if reply.Error != nil {
			return refuse(kind(reply))
		}
		return answer{id: reply.Id, replaced: reply.Replaced}
	}
}

// change is a shard's own operation. A name is locked while a transaction works on it.
func (g *randomTest) change(f func() (uint64, error)) func() answer {
	return func() answer {
		id, err := f()
		for i := 0; i < 1000 && g.concurrent && eggs.KindOf(err) == eggs.Locked; i++ {
			time.Sleep(tick)
			id, err = f()
		}
		if err != nil {
			return refuse(eggs.KindOf(err))
		}
		return answer{id: id}
	}
}

func (g *randomTest) mkdir() *operation {
	p := g.place()
	return &operation{name: "mkdir " + g.at(p), do: g.ask(mkdir(p.dir, p.name)), apply: func(m *reference, got answer) answer {
		return m.make(p, got.id)
	}}
}

func (g *randomTest) makeVolume() *operation {
	p := g.place()
	apply := func(m *reference, got answer) answer { return m.makeVolume(p, got.id) }
	return &operation{name: "make volume " + g.at(p), do: g.ask(makeVolume(p.dir, p.name)), apply: apply}
}

func (g *randomTest) removeVolume() *operation {
	p := g.taken(true)
	target := g.m.names[p]
	if !g.m.isVolume(target) {
		return g.makeVolume()
	}
	apply := func(m *reference, _ answer) answer { return m.removeVolume(p, target) }
	return &operation{name: "remove volume " + g.at(p), do: g.ask(removeVolume(p.dir, p.name, target)), apply: apply}
}

func (g *randomTest) rmdir() *operation {
	p, target := g.taken(true), uint64(0)
	if target = g.m.names[p]; !isDir(target) || g.odd("whatever is there") {
		target = 0
	} else if g.odd("another") {
		target = g.one("target", func(id uint64) bool { return isDir(id) && id != root })
	}
	what := fmt.Sprintf("rmdir %s if it is %s", g.at(p), g.no(target))
	return &operation{name: what, do: g.ask(rmdir(p.dir, p.name, target)), apply: func(m *reference, _ answer) answer {
		return m.rmdir(p, target, false)
	}}
}

// rename is that of a file, from one directory to another.
func (g *randomTest) rename() *operation {
	from, to, keep := g.taken(false), g.place(), g.odd("keep")
	if from.dir == to.dir {
		return g.within(from, to.name)
	}
	what := fmt.Sprintf("rename %s to %s, keep: %v", g.at(from), g.at(to), keep)
	do := g.ask(rename(from.dir, from.name, to.dir, to.name, keep))
	return &operation{name: what, do: do, apply: func(m *reference, _ answer) answer {
		if no := m.enter(from.dir, to.dir); isDir(m.names[from]) {
			return refuse(append(no, eggs.CrossDir)...)
		}
		return m.rename(from, to, 0, keep)
	}}
}

// within is a rename that the shard does by itself. There a directory replaces nothing.
func (g *randomTest) within(from entryName, name string) *operation {
	to := entryName{from.dir, name}
	do := g.change(func() (uint64, error) { return 0, g.testCluster.within(from.dir, from.name, name) })
	what := fmt.Sprintf("rename %s to %s in the shard", g.at(from), name)
	return &operation{name: what, do: do, apply: func(m *reference, _ answer) answer {
		a := m.rename(from, to, 0, from != to && isDir(m.names[from]) && isDir(m.names[to]))
		return answer{no: a.no}
	}}
}

func (g *randomTest) move() *operation {
	from, to, keep := g.taken(true), g.place(), g.odd("keep")
	target := g.m.names[from]
	if !isDir(target) || g.odd("another") {
		target = g.one("target", func(id uint64) bool { return isDir(id) && id != root })
	}
	r := move(target, from.dir, from.name, to.dir, to.name)
	r.GetRenameDirectory().NoReplace = keep
	what := fmt.Sprintf("move %s from %s to %s, keep: %v", g.no(target), g.at(from), g.at(to), keep)
	return &operation{name: what, do: g.ask(r), apply: func(m *reference, _ answer) answer {
		if from == to {
			return refuse(eggs.Invalid)
		}
		return m.rename(from, to, target, keep)
	}}
}

func (g *randomTest) resurrect() *operation {
	if len(g.m.gone) == 0 {
		return g.rmdir()
	}
	target, p := g.one("target", g.gone), g.place()
	if g.odd("another") {
		target = g.one("target", func(id uint64) bool { return isDir(id) && id != root })
	}
	what := fmt.Sprintf("bring %s back as %s", g.no(target), g.at(p))
	return &operation{name: what, do: g.ask(resurrect(target, p.dir, p.name)), apply: func(m *reference, _ answer) answer {
		return m.resurrect(target, p)
	}}
}

func (g *randomTest) link() *operation {
	p, kind := g.place(), rapid.SampledFrom([]eggs.InodeKind{eggs.KindFile, eggs.KindSymlink}).Draw(g.t, "kind")
	do := g.change(func() (uint64, error) { return g.testCluster.link(p.dir, p.name, kind) })
	return &operation{name: fmt.Sprint("link a ", kind, " as ", g.at(p)), do: do, apply: func(m *reference, got answer) answer {
		if kind == eggs.KindSymlink {
			return m.make(p, got.id)
		}
		return m.link(p, got.id)
	}}
}

func (g *randomTest) unlink() *operation {
	p := g.taken(false)
	do := g.change(func() (uint64, error) {
		id, _, err := g.testCluster.unlink(p.dir, p.name)
		return id, err
	})
	return &operation{name: "unlink " + g.at(p), do: do, apply: func(m *reference, _ answer) answer { return m.unlink(p) }}
}

// version draws a file that only a snapshot has, and sometimes a moment at which it was not there.
func (g *randomTest) version() (v snapshotVersion, was entryName) {
	v.target = g.one("file", func(id uint64) bool { return g.m.snapshots[id] != entryName{} })
	was = g.m.snapshots[v.target]
	v.dir, v.name = was.dir, was.name
	for _, old := range g.now.dirs[v.dir].snapshots {
		if old.target == v.target && old.owned {
			v.time = old.time
		}
	}
	if g.odd("another time") {
		v.time++
		was = entryName{v.dir, "at another time"}
	}
	return v, was
}

func (g *randomTest) undelete() *operation {
	if len(g.m.snapshots) == 0 {
		return g.unlink()
	}
	v, p := g.version()
	to := g.name()
	do := g.change(func() (uint64, error) { return v.target, g.testCluster.undelete(v, to) })
	what := fmt.Sprintf("undelete %s, which was %s, as %s", g.no(v.target), g.at(p), to)
	return &operation{name: what, do: do, apply: func(m *reference, _ answer) answer { return m.undelete(v.target, p, to) }}
}

func (g *randomTest) forgetFile() *operation {
	if len(g.m.snapshots) == 0 {
		return g.unlink()
	}
	v, p := g.version()
	do := g.ask(unlink(v.dir, v.name, v.target, v.time))
	what := fmt.Sprintf("forget %s, which was %s", g.no(v.target), g.at(p))
	return &operation{name: what, do: do, apply: func(m *reference, _ answer) answer { return m.forget(v.target, p) }}
}

func (g *randomTest) collectDir() *operation {
	dir := g.one("dir", func(id uint64) bool { return isDir(id) && id != root })
	do := g.change(func() (uint64, error) { return 0, g.collect(dir) })
	return &operation{name: "collect " + g.no(dir), do: do, apply: func(m *reference, _ answer) answer { return m.collect(dir) }}
}

// round runs one operation, or several at the same time, with a fault.
func (g *randomTest) round(t *rapid.T) {
	all := []func() *operation{
		g.mkdir, g.link, g.move, g.rename, g.rmdir, g.resurrect, g.unlink, g.forgetFile, g.undelete, g.collectDir,
		g.makeVolume, g.removeVolume, g.mkdir,
	}
	var ops []*operation
	for range max(1, rapid.IntRange(-3, 3).Draw(t, "at once")) {
		g.only = 0
		d := all[rapid.IntRange(0, len(all)-1).Draw(t, "operation")]()
		if d.only = g.only; d.only != 0 {
			d.name += ", confined to " + g.no(d.only)
		}
		ops = append(ops, d)
	}
	f := rapid.SampledFrom(allFaults).Draw(t, "fault")
	step := rapid.IntRange(1, 8).Draw(t, "step")
	t.Logf("%s %d", f.name, step)
	g.inject(f, step)
	if g.concurrent = len(ops) > 1; g.concurrent {
		g.delaySteps(rapid.SliceOfN(rapid.IntRange(0, 20), 8, 8).Draw(t, "delays"))
	}
	var work sync.WaitGroup
	for i, d := range ops {
		work.Go(func() {
			time.Sleep(time.Duration(i) * 101 * time.Microsecond)
			d.got = d.do()
		})
	}
	work.Wait()
	for _, d := range ops {
		if d.got.no == nil && d.got.id != 0 && !slices.Contains(g.known, d.got.id) {
			g.known = append(g.known, d.got.id)
		}
		t.Logf("%s: %s", d.name, g.show(d.got))
	}
	g.now = g.contents()
	why := ""
	m := g.explain(g.m, ops, seenBy(g.now).dump(g.no), &why)
	if m == nil {
		t.Fatalf("there was\n%s\nand there is no order in which this is right; in the last one\n%s", g.m.dump(g.no), why)
	}
	g.m = m
}

// delaySteps delays each step for some time, and no two of them by the same.
func (g *randomTest) delaySteps(delays []int) {
	g.network.mu.Lock()
	defer g.network.mu.Unlock()
	then := g.before
	g.before = func(n int, r *wire.ShardRequest) error {
		time.Sleep(time.Duration(delays[n%len(delays)])*100*time.Microsecond + time.Duration(n)*time.Microsecond)
		if then != nil {
			return then(n, r)
		}
		return nil
	}
}

// spreadTransactions keeps transactions from going on at the same instant, so that a run can be repeated.
func (g *randomTest) spreadTransactions() {
	for _, r := range g.group.replicas {
		r.cdc.jitter = func(transaction uint64, d time.Duration) time.Duration {
			return d + time.Duration(1+transaction%997)
		}
	}
}

// explain finds an order of the operations in which the reference gives the cluster's answers and ends with its
// contents.
func (g *randomTest) explain(m *reference, rest []*operation, now string, why *string) *reference {
	if len(rest) == 0 {
		want := m.dump(g.no)
		if want == now {
			return m
		}
		*why = fmt.Sprintf("there would be\n%s\nand there is\n%s", want, now)
	}
	for i, d := range rest {
		next := m.clone()
		next.only = d.only
		want := d.apply(next, d.got)
		if !want.allows(d.got) {
			*why = fmt.Sprintf("%s is answered: %s; it should be: %s", d.name, g.show(d.got), g.show(want))
			continue
		}
		if end := g.explain(next, slices.Delete(slices.Clone(rest), i, i+1), now, why); end != nil {
			return end
		}
	}
	return nil
}

// allFaults are those of faults, and the repetition of everything that was ever sent.
var allFaults = slices.Concat(faults, []fault{
	{"all that was sent before arrives again, before step", func(w *testCluster, step int) {
		w.before = atStep(step, func() { w.resend() }, nil)
	}},
	{"all that was sent before arrives again, after step", func(w *testCluster, step int) {
		w.after = atStep(step, func() { w.resend() }, nil)
	}},
})

// report sends the usage reports of subdirectories to their parents. Some are lost, some come late, and some twice.
func (g *randomTest) report(t *rapid.T) {
	s := g.shardSet.(*realShards)
	try := func(err error) {
		if err != nil {
			t.Fatalf("a report is refused: %v", err)
		}
	}
	for _, d := range g.late {
		try(s.sendReport(d))
	}
	g.late = nil
	for _, d := range s.changed() {
		switch rapid.IntRange(0, 3).Draw(t, "report") {
		case 0: // lost
		case 1:
			g.late = append(g.late, d)
		case 2:
			try(s.sendReport(d))
			g.late = append(g.late, d)
		case 3:
			try(s.sendReport(d))
			try(s.markReported(d))
		}
	}
}

// lead makes another replica the leader, or the same one again, while answered transactions may not be logged as done.
// The new leader may have been restarted.
func (g *randomTest) lead(t *rapid.T) {
	next := rapid.IntRange(0, 2).Draw(t, "leader")
	if rapid.Bool().Draw(t, "again") {
		g.group.lead(-1)
		g.group.restart(next, g.network, clock)
		g.spreadTransactions()
	}
	g.group.lead(next)
}

// snapshot creates a snapshot with a fault, and removes it. The reference has none, so nothing else runs meanwhile. It
// is rare, as it takes a thousand steps.
func (g *randomTest) snapshot(t *rapid.T) {
	if rapid.IntRange(0, 39).Draw(t, "snapshot") != 23 {
		return
	}
	g.inject(rapid.SampledFrom(faults[:4]).Draw(t, "fault"), rapid.IntRange(1, 3*eggs.Shards).Draw(t, "step"))
	s := g.want(g.do(makeSnapshot(root, "s")), eggs.Other).Snapshot
	g.awaitPinned(s.Epoch)
	g.want(g.do(removeSnapshot(root, "s")), eggs.Other)
	g.awaitPinned()
	g.network.mu.Lock()
	defer g.network.mu.Unlock()
	g.record = nil // a late START would delay the next round
}

// TestRandom runs random operations, one or a few at a time, while messages are lost, late and doubled and leaders
// fail. The answers and the contents afterwards must be those of the reference, which does one whole operation after
// the other, in some order. This finds scenarios that nobody thought of. rapid shrinks a failing run.
func TestRandom(t *testing.T) {
	needs.Time(t)
	seed.Check(t, func(rt *rapid.T) {
		onFakeClock(t, rt, func(t *testing.T) {
			w := newWorld(t, newRealShards(t))
			w.t = rt
			g := &randomTest{testCluster: w, t: rt, m: newReference(), now: w.contents(), known: []uint64{root}}
			g.spreadTransactions()
			rt.Repeat(map[string]func(*rapid.T){
				"round": g.round, "another": g.round, "one more": g.round, "report": g.report, "lead": g.lead,
				"snapshot": g.snapshot,
				"soon":     func(*rapid.T) { time.Sleep(tick) }, // there may be preallocated inodes
				"quiesce":  func(*rapid.T) { g.quiesce() },
			})
			w.inject(faults[0], 0)
			w.quiesce()
			w.resend()
			if was, is := g.m.dump(g.no), seenBy(w.contents()).dump(g.no); was != is {
				rt.Fatalf("late requests changed\n%s\nto\n%s", was, is)
			}
			w.checkInvariants()
		})
	})
}

// onFakeClock runs f on simulated time, in a synctest bubble. It passes on f's panic, which is how rapid ends a run.
func onFakeClock(t *testing.T, rt *rapid.T, f func(t *testing.T)) {
	var thrown any
	synctest.Test(t, func(t *testing.T) {
		defer func() { thrown = recover() }()
		f(t)
	})
	if thrown != nil && rt.Failed() {
		panic(thrown) // rapid tells by the line whether it is the same as before
	}
	if thrown != nil {
		panic(thrown)
	}
}
