package whole

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// Policies for redundancy and storage classes, and `eggs rewrite`.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "policy", do: func(m *model) { m.setSpanPolicy(pick(m, modelDirs), pick(m, layouts)) }},
		{name: "class", do: func(m *model) { m.setSpanPolicy(pick(m, modelDirs), pick(m, flashLayouts)) }},
		{name: "rewrite", by: operator, weight: 3, do: (*model).rewrite},
	}})
}

// All layouts survive the loss of a disk. On three nodes, 7+2 and 3+1 do not survive that of a node.
var (
	layouts      = []*wire.SpanClass{{D: 4, P: 2}, {D: 7, P: 2}, {D: 7, P: 2}, {D: 3, P: 1}, {D: 2, P: 1}, {D: 1, P: 2}, {D: 3, P: 3}}
	flashLayouts = []*wire.SpanClass{{D: 2, P: 1, Class: uint32(eggs.ClassFlash)}, {D: 1, P: 2, Class: uint32(eggs.ClassFlash)}}
)

func (m *model) setSpanPolicy(dir string, k *wire.SpanClass) {
	m.note("%s gets %v", dir, k)
	m.touched = []string{}
	class := &wire.SpanClass{MaxSize: eggs.MaxSpan, D: k.D, P: k.P, Class: k.Class}
	policy := &wire.Policies{Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{class}}}
	m.must(m.client.SetPolicy(m.ctx, m.dirs[dir], policy, 0))
	time.Sleep(client.PolicyKeep)
}

// rewriteResult is what `eggs rewrite` reports.
type rewriteResult struct {
	rewritten, spans, bytes uint64
	failed                  []string // paths, sorted
	errs                    []error
}

func (r rewriteResult) String() string {
	return fmt.Sprintf("%d files, %d spans, %d bytes, failed: %q", r.rewritten, r.spans, r.bytes, r.failed)
}

func (m *model) runRewrite(p string, dryRun bool) (result rewriteResult) {
	var mu sync.Mutex
	r := repair.NewRewriter(repair.NewWorker(m.client, repair.WorkerConfig{Rate: -1}), repair.RewriteConfig{
		Client: m.client, DryRun: dryRun, Failed: func(p string, _ bool, err error) {
			mu.Lock()
			defer mu.Unlock()
			result.failed, result.errs = append(result.failed, p), append(result.errs, err)
		},
	})
	m.must(r.Run(m.ctx, p))
	slices.Sort(result.failed)
	st := r.Stats()
	result.rewritten, result.spans, result.bytes = st.Rewritten, st.Spans, st.Bytes
	m.note("dry run %t: %v %v", dryRun, result, result.errs)
	return result
}

// rewrite rewrites a directory, most often after a change of its policy, or the whole tree.
func (m *model) rewrite() {
	p := pick(m, modelDirs)
	if m.rng.IntN(4) > 0 {
		m.setSpanPolicy(p, pick(m, slices.Concat(layouts, flashLayouts)))
	} else {
		time.Sleep(client.PolicyKeep) // or the disks of a restarted node could enter the map between the two runs
	}
	if m.rng.IntN(4) == 0 {
		p = "/"
	}
	m.note("%s", p)
	m.touched = []string{p}
	m.awaitDrops(anyVersion) // one between the two runs would change the result
	predicted, real := m.runRewrite(p, true), m.runRewrite(p, false)
	m.checkFiles(false) // harm to other files weighs more than a wrong report
	if predicted.String() != real.String() {
		m.failf("the dry run of %s says %v, and the real run %v %v", p, predicted, real, real.errs)
	}
	for _, v := range m.all(func(v version) bool { return m.reaches(p, v) }) {
		if names := m.namesOf(v); !slices.ContainsFunc(names, func(n version) bool {
			return slices.Contains(real.failed, n.path)
		}) {
			m.checkRewritten(v, names, p)
		}
	}
	for _, failed := range real.failed {
		if !m.sharedBetweenDirectories(failed) && !m.sharedWithSnapshot(failed) {
			m.failf("no snapshot or other directory shares blocks with %s, and its rewrite failed: %v", failed, real.errs)
		}
	}
	if again := m.runRewrite(p, true); len(real.failed) == 0 && again.spans > 0 {
		m.failf("the rewrite of %s has succeeded, and another would do more: %v", p, again)
	}
}

// checkRewritten checks that a version has the layout of the policy of its name within p, if it has one.
func (m *model) checkRewritten(v version, names []version, p string) {
	i := slices.IndexFunc(names, func(n version) bool { return n.within(p) })
	if i < 0 {
		return
	}
	for _, s := range m.spansOf(v) {
		target, err := m.client.SpanTarget(m.ctx, m.dirs[path.Dir(names[i].path)], s)
		if m.must(err); !target.Matches(s) {
			m.failf("%s (%v) was rewritten, and has %s instead of %s", v.path, v.id, s.Parity, target.Parity)
		}
	}
}

// checkKeepsRedundancy checks a version that a snapshot shows, whichever path the step was about. It may get another
// storage class, and more data blocks along with more parity.
func (m *model) checkKeepsRedundancy(v version, was, now observed) {
	if len(now.spans) != len(was.spans) {
		return
	}
	for i, s := range now.spans {
		least := was.spans[i]
		least.class = eggs.ClassAny
		if s.parity.P > least.parity.P {
			least.parity.D = s.parity.D
		}
		if s.weaker(least, m.touched != nil) {
			m.failf("an operation on %q has taken redundancy from %s (%v) of the snapshots %q: %+v, and before %+v",
				m.touched, v.path, v.id, v.snapshots, s, was.spans[i])
		}
	}
}

// sharedBetweenDirectories reports whether a version of a name may share blocks with a file of another directory.
func (m *model) sharedBetweenDirectories(p string) bool {
	return m.sharedWith(p, func(x version) bool { return !m.reaches(path.Dir(p), x) })
}

// sharedWithSnapshot reports whether a version of a name may have blocks that a snapshot retains. Any snapshot may
// retain a file with hard links.
func (m *model) sharedWithSnapshot(p string) bool {
	return m.sharedWith(p, func(x version) bool { return isRetained(x) || x.anchor != 0 && len(m.snapshots) > 0 })
}

// sharedWith reports whether a version of a name may have the blocks of a version that a filter accepts.
func (m *model) sharedWith(p string, accept func(version) bool) bool {
	at := func(v version) bool {
		return v.path == p || !hasPath(v) && strings.HasSuffix(p, v.anchor.String()) // no name leads to it
	}
	return slices.ContainsFunc(m.all(at), func(v version) bool {
		return len(m.all(func(x version) bool { return x.family == v.family && accept(x) })) > 0
	})
}
