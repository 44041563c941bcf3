package whole

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// Budgets for old versions: the policy history. They exist only during an operation, so that the nodes' collectors
// erase nothing that the model does not follow. The checks after the step read all that is left, so they find a shared
// block that went with an erased version.
func init() {
	budget := operation{
		name: "budget", by: operator, weight: 4, cost: 2, notIn: unbudgetedSeeds, do: (*model).applyBudgets,
	}
	away := operation{name: "budget-mount-away", by: operator, cost: 1, notIn: unbudgetedSeeds, do: (*model).budgetJob}
	features = append(features, feature{
		operations: []operation{budget, away},
		last: func(m *model) {
			for _, op := range []operation{budget, away} {
				if m.enables(op.name) && !m.done[op.name] {
					op.do(m)
				}
			}
		},
	})
}

// The properties of budgets, as failures name them.
const (
	budgetSpares = "a budget erases only what it may"
	budgetErases = "a budget erases what exceeds it"
	budgetTells  = "a budget tells until when it has erased"
	pastIsRight  = "a past time shows the right version, or that it is erased"
)

const (
	budgetGrace  = 10 * time.Minute // a version that has ended within it stays
	largeVersion = 1<<20 + 1        // bytes; it goes before older small ones
	ampleBudget  = 1 << 30          // bytes
)

// treeBudget is the budget of a directory.
type treeBudget struct {
	name        string
	dir         eggs.InodeID
	covers      []string // those of modelDirs
	bytes       int64
	erasedUntil eggs.Time
}

// budgetRun is one operation with budgets. The directory /parent has two of modelDirs, unless they are volumes.
type budgetRun struct {
	*model
	parent                   eggs.InodeID
	member, leaver, outsider string // stays in /parent; moves out during a pass; is never in it
	untilDeleted             string // the directory that has this policy, or ""
	budgets                  []*treeBudget

	erasable []versionID                  // they were replaced at once, so no snapshot or backup has them
	before   map[versionID]client.Version // the old versions before the budgets were set
	movedOut map[versionID]client.Version // those that were left when the leaver had moved
}

// pastName is a name at a time.
type pastName struct {
	dir    eggs.InodeID
	name   string
	at     eggs.Time
	target versionID // of its edge
}

func (m *model) now() eggs.Time { return eggs.TimeOf(time.Now().Add(m.skipped)) }

func (m *model) setBudget(dir eggs.InodeID, bytes int64) {
	m.must(m.client.SetPolicy(m.ctx, dir, &wire.Policies{History: &wire.HistoryPolicy{MaxBytes: uint64(bytes)}}, 0))
}

// budgetJob cuts the job off while its tree may keep nothing. The job must still end with what it has written.
func (m *model) budgetJob() {
	if m.hasThinVersions {
		return
	}
	home, err := m.client.Walk(m.ctx, "/"+jobTree)
	m.must(err)
	// The nodes' backups may have all versions of the job's files.
	_, err = m.upload(home.ID, "scratch", version{}, 0, make([]byte, 100))
	m.must(err)
	m.must(m.client.Unlink(m.ctx, home.ID, "scratch", 0))
	m.job.commit()
	m.setBudget(home.ID, 1)
	m.job.loseNetwork()
	m.setBudget(home.ID, 0)
	if m.storedAttr(home.ID).ErasedUntil == 0 {
		m.holds(budgetErases, errors.New("the job's tree has lost no version"))
	}
}

// applyBudgets sets nested budgets, has two collectors enforce them beside those of the nodes, and removes them.
func (m *model) applyBudgets() {
	if m.hasThinVersions {
		return
	}
	order := m.rng.Perm(len(modelDirs))
	r := &budgetRun{model: m, member: modelDirs[order[0]], leaver: modelDirs[order[1]], outsider: modelDirs[order[2]]}
	parent, err := m.client.Mkdir(m.ctx, eggs.Root, "parent", client.CreateOptions{Mode: 0o755})
	m.must(err)
	r.parent = parent.ID
	r.makeHistory()
	r.move(r.member, eggs.Root, r.parent)
	r.move(r.leaver, eggs.Root, r.parent)
	if m.rng.IntN(3) == 0 {
		r.untilDeleted = pick(m, []string{r.leaver, r.outsider})
		m.must(m.client.SetPolicy(m.ctx, m.dirs[r.untilDeleted], retention.Tags(retention.UntilDeleted), 0))
	}
	time.Sleep(2 * client.PolicyKeep) // for the policy, and for the sums to reach the root
	r.before = m.oldVersions()
	past := m.showPast()

	r.setBudgets()
	r.collectTwice()
	time.Sleep(2 * gcInterval) // the nodes' collectors have their turn
	for _, b := range r.budgets {
		m.setBudget(b.dir, 0)
	}
	time.Sleep(gcInterval) // their passes end
	r.reconcile()
	m.checkPast(past)

	if r.untilDeleted != "" {
		m.must(m.client.SetPolicy(m.ctx, m.dirs[r.untilDeleted], &wire.Policies{Snapshot: modelPolicy}, 0))
	}
	r.move(r.member, r.parent, eggs.Root)
	m.must(m.client.Rmdir(m.ctx, eggs.Root, "parent"))
	time.Sleep(client.PolicyKeep)
	m.job.work()
	m.touched = nil
}

func (r *budgetRun) move(dir string, from, to eggs.InodeID) {
	if r.volumeOf(dir) == 0 {
		r.must(r.client.Rename(r.ctx, from, path.Base(dir), to, path.Base(dir), true))
	}
}

// makeHistory gives each directory old versions, of which some are protected, share blocks, or are too recent to go.
func (r *budgetRun) makeHistory() {
	small := func(p string) { r.publish(p, version{}, 0, r.content()[:100]) }
	names := map[string]string{}
	for _, dir := range modelDirs {
		names[dir] = dir + "/" + pick(r.model, modelNames)
		r.publish(names[dir], version{}, 0, r.content())
	}
	shared := r.at(names[r.member])
	r.publish(names[r.outsider], shared, len(shared.data), nil)
	switch r.rng.IntN(5) {
	case 0:
		r.snapshotAnyDirectory()
	case 1:
		r.backUp()
	case 2:
		if shared.id != 0 && shared.anchor == 0 {
			r.setHold(r.versions[shared.id], true)
		}
	case 3:
		r.hardLink()
		r.writeThroughLink()
	}
	known := len(r.order)
	for _, dir := range modelDirs {
		small(names[dir])
		if dir == r.member {
			r.publish(names[dir], version{}, 0, slices.Repeat(r.content()[:100], largeVersion/100+1))
		}
		small(names[dir])
	}
	for _, id := range r.order[known:] {
		if !r.versions[id].current {
			r.erasable = append(r.erasable, id)
		}
	}
	r.awaitDrops(anyVersion)
	r.skipClocks(2 * time.Minute)
	small(names[r.member])
	r.awaitDrops(anyVersion)
	r.skipClocks(budgetGrace - 90*time.Second)
}

// setBudgets sets some of the four budgets. At least one above the member is too small for its large version.
func (r *budgetRun) setBudgets() {
	outsideVolumes := func(dirs ...string) []string {
		return slices.DeleteFunc(dirs, func(dir string) bool { return r.volumeOf(dir) != 0 })
	}
	tight := func() int64 { return pick(r.model, []int64{1, 1, largeVersion / 2, largeVersion - 1}) }
	parent := &treeBudget{name: "/parent", dir: r.parent, covers: outsideVolumes(r.member, r.leaver), bytes: tight()}
	member := &treeBudget{name: r.member, dir: r.dirs[r.member], covers: []string{r.member}, bytes: tight()}
	switch n := r.rng.IntN(4); {
	case n == 0:
		parent.bytes = ampleBudget
	case n == 1 && r.volumeOf(r.member) == 0:
		member.bytes = ampleBudget
	}
	r.budgets = []*treeBudget{parent, member}
	if r.rng.IntN(4) == 0 {
		all := outsideVolumes(slices.Clone(modelDirs)...)
		r.budgets = append(r.budgets, &treeBudget{name: "/", dir: eggs.Root, covers: all, bytes: tight()})
	}
	if r.rng.IntN(4) == 0 {
		r.budgets = append(r.budgets, &treeBudget{
			name: r.outsider, dir: r.dirs[r.outsider], covers: []string{r.outsider}, bytes: ampleBudget,
		})
	}
	for _, b := range r.budgets {
		r.note("%s may keep %d bytes of %v; until deleted: %q", b.name, b.bytes, b.covers, r.untilDeleted)
		r.setBudget(b.dir, b.bytes)
	}
}

// pausingClient holds back the first request that announces erases by the budget of a directory.
type pausingClient struct {
	*client.Client
	dir             eggs.InodeID
	taken           atomic.Bool
	paused, resumed chan struct{}
}

func (c *pausingClient) Shard(ctx context.Context, shard eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
	if slices.ContainsFunc(verbs, func(v *wire.Verb) bool { return v.GetMarkErased().GetDir() == uint64(c.dir) }) {
		if !c.taken.Swap(true) {
			close(c.paused)
		}
		<-c.resumed
	}
	return c.Client.Shard(ctx, shard, verbs...)
}

// collectTwice runs two collectors at once. The leaver moves when one of them has chosen what to erase in /parent.
func (r *budgetRun) collectTwice() {
	c := &pausingClient{Client: r.client, dir: r.parent, paused: make(chan struct{}), resumed: make(chan struct{})}
	errs, done := make(chan error), make(chan error, 1)
	for range 2 {
		go func() {
			_, err := gc.NewCollector(gc.Config{Client: c, Clock: r.now}).CollectAll(r.ctx)
			errs <- err
		}()
	}
	go func() { done <- errors.Join(<-errs, <-errs) }()
	select {
	case <-c.paused:
		r.note("%s moves out during a pass", r.leaver)
	case err := <-done:
		done <- err
	}
	r.move(r.leaver, r.parent, eggs.Root)
	r.movedOut = r.oldVersions()
	close(c.resumed)
	r.must(<-done)
}

// eachName calls f with the versions of each name of the model, and of each anchor.
func (m *model) eachName(f func(dir eggs.InodeID, name string, versions []client.Version)) {
	visit := func(dir eggs.InodeID, name string) {
		versions, err := m.client.AllVersions(m.ctx, dir, name)
		if !errors.Is(err, eggs.NotExist) {
			m.must(err)
		}
		f(dir, name, versions)
	}
	for _, dir := range modelDirs {
		for _, name := range modelNames {
			visit(m.dirs[dir], name)
		}
	}
	for _, anchor := range m.anchors() {
		visit(anchor, eggs.AnchorName)
	}
}

// oldVersions returns those that the cluster retains.
func (m *model) oldVersions() map[versionID]client.Version {
	all := map[versionID]client.Version{}
	m.eachName(func(_ eggs.InodeID, _ string, versions []client.Version) {
		for _, v := range versions {
			if v.Owned && v.To != 0 {
				all[v.Target] = v
			}
		}
	})
	return all
}

// reconcile removes the erased versions from the model, and judges them. checkFiles finds a current one that has gone.
func (r *budgetRun) reconcile() {
	for _, b := range r.budgets {
		b.erasedUntil = eggs.Time(r.storedAttr(b.dir).ErasedUntil)
		if age := time.Duration(r.now() - b.erasedUntil); age < budgetGrace {
			r.holds(budgetTells, fmt.Errorf("%s claims to have erased until %v ago", b.name, age))
		}
	}
	left := r.oldVersions()
	gone := r.all(func(v version) bool { return r.before[v.id].Target != 0 && left[v.id].Target == 0 })
	for _, v := range gone {
		what := fmt.Sprintf("%q (%v, %d bytes, anchor %v)", v.path, v.id, len(v.data), v.anchor)
		r.note("%s is erased", what)
		if why := r.protection(v); why != "" {
			r.holds(budgetSpares, fmt.Errorf("%s is erased, but %s", what, why))
		}
		erasers := slices.DeleteFunc(slices.Clone(r.budgets), func(b *treeBudget) bool { return !r.mayErase(b, v) })
		if len(erasers) == 0 {
			r.holds(budgetSpares, fmt.Errorf("%s is erased, but is in no tree that exceeds its budget", what))
		}
		if !slices.ContainsFunc(erasers, func(b *treeBudget) bool { return r.before[v.id].To <= b.erasedUntil }) {
			r.holds(budgetTells, fmt.Errorf("%s has ended at %v, after %v", what, r.before[v.id].To, erasers[0].erasedUntil))
		}
	}
	for _, v := range gone {
		delete(r.versions, v.id)
	}
	for _, b := range r.budgets {
		kept := r.all(func(v version) bool {
			return slices.Contains(r.erasable, v.id) && r.protection(v) == "" && r.mayErase(b, v)
		})
		if size(kept) > b.bytes {
			r.holds(budgetErases, fmt.Errorf("%s may keep %d bytes, and keeps %d", b.name, b.bytes, size(kept)))
		}
	}
}

// protection says why no budget may erase an old version, or returns "".
func (r *budgetRun) protection(v version) string {
	edge := r.before[v.id]
	switch age := time.Duration(r.now() - edge.To); {
	case v.held:
		return "it has a legal hold"
	case isRetained(v):
		return fmt.Sprint("it is in the snapshots ", v.snapshots)
	case age < budgetGrace:
		return fmt.Sprint("it has ended ", age, " ago")
	case slices.Contains(r.placesOf(v), r.untilDeleted):
		return "its policy is until-deleted"
	case r.backup != nil && edge.From < r.backup.taken && r.backup.taken < edge.To:
		return "it is current in the newest backup"
	}
	return ""
}

// placesOf returns the directories of a version's names. A file whose hard links are all removed has none.
func (r *budgetRun) placesOf(v version) []string {
	if hasPath(v) {
		return []string{path.Dir(v.path)}
	}
	return r.linkDirs(v.anchor)
}

// mayErase reports whether a budget is exceeded, and a version is in its tree with all its names.
func (r *budgetRun) mayErase(b *treeBudget, v version) bool {
	hasLeft := b.dir == r.parent && r.movedOut[v.id].Target != 0
	return b.bytes != ampleBudget && !slices.ContainsFunc(r.placesOf(v), func(dir string) bool {
		return !slices.Contains(b.covers, dir) || hasLeft && dir == r.leaver
	})
}

// showPast returns what each name shows at the first and last instant of its old versions, and just after them.
func (m *model) showPast() map[pastName]versionID {
	shown := map[pastName]versionID{}
	m.eachName(func(dir eggs.InodeID, name string, versions []client.Version) {
		for _, v := range versions {
			if v.To != 0 {
				first, last := pastName{dir, name, v.From, v.Target}, pastName{dir, name, v.To - 1, v.Target}
				for _, n := range []pastName{first, last, {dir, name, v.To, 0}} {
					shown[n] = m.lookUpAt(n)
				}
			}
		}
	})
	return shown
}

// shownErased is what a name shows whose version is erased. No file has this id.
const shownErased = eggs.Root

// lookUpAt returns 0 if the name shows nothing.
func (m *model) lookUpAt(n pastName) versionID {
	e, err := m.client.At(n.at).Lookup(m.ctx, n.dir, n.name)
	switch {
	case errors.Is(err, eggs.NotExist):
		return 0
	case errors.Is(err, history.ErrErased):
		return shownErased
	}
	m.must(err)
	return e.Attr.ID
}

// checkPast checks that each name shows what it did before, or that its version is erased.
func (m *model) checkPast(before map[pastName]versionID) {
	for n, was := range before {
		is := m.lookUpAt(n)
		isPlain := m.versions[was].id != 0 && m.versions[was].anchor == 0 // a link may go without its file
		mustShow := isPlain && n.target == was
		if is != was && (is != shownErased || was == 0 || mustShow) {
			m.holds(pastIsRight, fmt.Errorf("%q in %v at %v showed %v, and now shows %v", n.name, n.dir, n.at, was, is))
		}
	}
}
