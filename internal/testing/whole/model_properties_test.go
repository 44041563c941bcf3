package whole

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/repair"
)

// The properties of all features:
//
//   - Every name has the versions that the model has, and they have its content (checkFiles).
//   - An operation never makes a path that it is not about less safe (checkFiles).
//   - No operation takes redundancy from a file of a named snapshot (checkKeepsRedundancy).
//   - The status is not healthy while a block is missing, and all damage is repaired (settle).
//   - The same holds for open files, which also survive the loss of a node (job.risk), and hold up no drain.
//   - After a purge, a past time lists what it did before, or is refused (checkCompleteOrRefused).
//   - Nothing leaks (checkNothingLeaks).
//
// Those of dry runs, backups and named snapshots are checked by their operations.

// observed is where a version was stored after the last step.
type observed struct {
	blocks []uint64
	spans  []spanSafety
}

// spanSafety is what a span can survive.
type spanSafety struct {
	parity       eggs.Parity
	class        uint8
	survivesNode bool
}

// weaker reports whether a span is less safe than it was. Width and placement count only if the cluster is the same.
func (s spanSafety) weaker(was spanSafety, sameCluster bool) bool {
	return s.parity.P < was.parity.P || sameCluster && s.parity.D > was.parity.D || was.class != eggs.ClassAny && s.class != was.class ||
		sameCluster && was.survivesNode && !s.survivesNode
}

func (m *model) spansOf(v version) (all []*client.BlockSpan) {
	for s, err := range repair.Spans(m.ctx, m.client, m.fileOf(v)) {
		if err != nil {
			m.failf("the spans of %s (%v): %v", v.path, v.id, err)
		}
		all = append(all, s)
	}
	return all
}

func (m *model) observe(v version) (o observed) {
	nodeOf := map[uint64]uint64{}
	for _, d := range m.client.Routes().Disks {
		nodeOf[d.Id] = d.Node
	}
	for _, s := range m.spansOf(v) {
		safety, onNode := spanSafety{s.Parity, s.Class(), true}, map[uint64]uint8{}
		for _, b := range s.Blocks {
			onNode[nodeOf[b.Disk]]++
			safety.survivesNode = safety.survivesNode && onNode[nodeOf[b.Disk]] <= s.Parity.P
		}
		o.blocks, o.spans = append(o.blocks, s.BlockIDs()...), append(o.spans, safety)
	}
	return o
}

// checkFiles compares the tree with the model. It reads the versions whose blocks have changed, or all.
func (m *model) checkFiles(readAll bool) {
	for _, dir := range modelDirs {
		for _, name := range modelNames {
			m.checkName(dir + "/" + name)
		}
	}
	before := m.seen
	m.seen = map[versionID]observed{}
	for _, v := range m.all(anyVersion) {
		now := m.observe(v)
		was, known := before[v.id]
		if m.seen[v.id] = now; readAll || !known || !slices.Equal(now.blocks, was.blocks) {
			m.checkContent(v)
		}
		if known && isRetained(v) {
			m.checkKeepsRedundancy(v, was, now)
		}
		if !known || slices.ContainsFunc(m.touched, func(p string) bool { return m.reaches(p, v) }) {
			continue
		}
		for i, s := range now.spans {
			if len(now.spans) == len(was.spans) && s.weaker(was.spans[i], m.touched != nil) {
				m.failf("an operation on %q has made %s (%v) less safe: %+v, and before %+v", m.touched, v.path, v.id, s,
					was.spans[i])
			}
		}
	}
}

// checkName compares the versions of a name with the model.
func (m *model) checkName(p string) {
	dir, name := m.split(p)
	versions, err := m.client.AllVersions(m.ctx, dir, name)
	m.must(err)
	var got, want []string
	for _, v := range versions {
		if v.To == 0 || v.Owned {
			got = append(got, fmt.Sprintf("%v current=%t held=%t", v.Target, v.To == 0, v.ObjectLock.LegalHold))
		}
	}
	for _, v := range m.all(func(v version) bool { return v.path == p }) {
		want = append(want, fmt.Sprintf("%v current=%t held=%t", v.id, v.current, v.held))
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		m.failf("%s has the versions %q, and should have %q", p, got, want)
	}
}

func (m *model) checkContent(v version) {
	m.t.Helper()
	got, err := readFile(m.ctx, m.client, v.id)
	if err != nil || !bytes.Equal(got, v.data) {
		m.failf("%s (%v) does not read back: %d of %d bytes, %v", v.path, v.id, len(got), len(v.data), err)
	}
}

func (m *model) checkAllContent() {
	m.t.Helper()
	for _, v := range m.all(anyVersion) {
		m.checkContent(v)
	}
}

// damage returns an error for a block that is missing or corrupt, or for a span that is narrow. It asks the disks, and
// tells no shard.
func (m *model) damage(some func(version) bool) error {
	for _, v := range m.all(some) {
		for i, s := range m.spansOf(v) {
			if s.Want != (eggs.Parity{}) {
				return fmt.Errorf("%s (%v) has %s instead of %s", v.path, v.id, s.Parity, s.Want)
			}
			for _, b := range s.Blocks {
				err := m.client.CheckBlock(m.ctx, b)
				if errors.Is(err, net.ErrClosed) { // the client has just learned that the node was restarted
					err = m.client.CheckBlock(m.ctx, b)
				}
				if err != nil && slices.Contains(m.spansOf(v)[i].BlockIDs(), b.Block) { // else it has just moved
					return fmt.Errorf("%s (%v): %w", v.path, v.id, err)
				}
			}
		}
	}
	return nil
}

// checkStatus fails the run if the status is healthy despite damage. Every fault of the model leaves its node the
// evidence.
func (m *model) checkStatus() *client.ClusterStatus {
	m.t.Helper()
	st, err := m.client.ClusterStatus(m.ctx)
	m.must(err)
	if st.Health == client.Healthy {
		if err := m.damage(anyVersion); err != nil {
			m.failf("the status is healthy, but %v", err)
		}
		if m.job != nil && m.job.risk() != nil { // the idle upload may have certified its last span since the status
			st, err = m.client.ClusterStatus(m.ctx)
			m.must(err)
			if st.Health == client.Healthy {
				m.holds(openIsSafe, m.job.risk())
			}
		}
	}
	return st
}

// settle waits until the cluster has repaired itself. The only problem that may be left is a policy that does not
// survive the loss of a node.
func (m *model) settle() {
	m.t.Helper()
	m.await("the cluster has repaired itself", func() error {
		st := m.checkStatus()
		if st.Health == client.Healthy {
			return nil
		}
		for _, p := range st.Problems {
			if !strings.Contains(p.What, "at risk") {
				return fmt.Errorf("%s: %v", st.Health, st.Problems)
			}
		}
		if s := m.crowded(); s != "" {
			return fmt.Errorf("%s is crowded: %v", s, st.Problems)
		}
		if m.job != nil {
			return errors.Join(m.damage(anyVersion), m.job.risk())
		}
		return m.damage(anyVersion)
	})
}

// crowded returns a path with more blocks of a span on one node than need be, or "".
func (m *model) crowded() string {
	placement := repair.NewPlacement(m.client.Routes())
	for _, v := range m.all(anyVersion) {
		for _, s := range m.spansOf(v) {
			var disks []eggs.DiskID
			for _, b := range s.Blocks {
				disks = append(disks, eggs.DiskID(b.Disk))
			}
			if s.Class() == eggs.ClassAny && placement.Crowded(disks, uint32(s.BlockSize())) {
				return v.path
			}
		}
	}
	return ""
}

// fsck returns an error for whatever the full check finds and does not repair.
func (m *model) fsck(repair bool) (*fsck.Report, error) {
	r, err := fsck.Run(m.ctx, fsck.Config{Client: m.client, Repair: repair})
	if err == nil && (r.Found() > r.Repaired() || len(r.Unchecked) > 0) {
		err = fmt.Errorf("fsck: %s; unchecked: %q", words(r.Faults), r.Unchecked)
	}
	return r, err
}

// checkNothingLeaks destroys all files. No file, directory or block may be left.
func (m *model) checkNothingLeaks() {
	m.note("---- remove everything")
	for _, f := range features {
		if f.release != nil {
			f.release(m)
		}
	}
	m.must(m.client.RemoveAll(m.ctx, eggs.Root))
	collector := gc.NewCollector(gc.Config{Client: m.client})
	m.await("nothing is left", func() error {
		_, err := collector.CollectNow(m.ctx, 0, "")
		m.must(err)
		_, err = collector.CollectAll(m.ctx)
		m.must(err)
		r, err := m.fsck(false)
		if m.must(err); r.Directories != 1 || r.Files+r.Anchors+r.Blocks != 0 {
			return fmt.Errorf("%d directories, %d files, %d anchors and %d blocks are left",
				r.Directories, r.Files, r.Anchors, r.Blocks)
		}
		return nil
	})
}
