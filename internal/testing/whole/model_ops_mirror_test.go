package whole

import (
	"maps"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/mirror"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
)

// Mirrors. The model's cluster is the source, and a second one in memory has the replica. The snapshot of a round joins
// the model's, so other operations may hold or remove it, and a restore may lose it.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "mirror", weight: 2, do: (*model).mirrorRound},
		{name: "promote", do: (*model).promoteReplica},
	}})
}

// replicaSite is the second cluster.
type replicaSite struct {
	client *client.Client
	volume eggs.InodeID
	source string // one of modelDirs

	base     snapshot // the source's tree in the last round
	cluster  uint64   // the source's id in that round
	diverged bool     // the volume was promoted and changed since
}

func (m *model) followSource() {
	r := m.replica
	m.must(mirror.Follow(m.ctx, r.client, r.volume, []string{"source:3447"}, r.source, time.Hour))
}

// mirrorRound runs a round in a new process. It must stop if its base is gone or the replica has diverged, and only
// then. The replica then equals the model's copy of the source's snapshot.
func (m *model) mirrorRound() {
	if m.touched = []string{}; m.replica == nil {
		c := memcluster.New(m.t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1"), Cluster: 0xb}).Client()
		m.replica = &replicaSite{client: c, volume: memcluster.MakeVolume(m.t, c, eggs.Root, "replica", nil)}
		m.replica.source = pick(m, modelDirs)
		m.followSource()
	}
	m.snapshotName() // it makes space for one more
	r, cluster := m.replica, m.facts().Cluster
	cfg := mirror.Config{Source: m.client, Replica: r.client, Volume: r.volume}
	_, hasBase := m.snapshots[r.base.Name]
	lost := r.base.Name != "" && (!hasBase || cluster != r.cluster)
	m.note("of %s from %q; lost: %t, diverged: %t", r.source, r.base.Name, lost, r.diverged)
	if lost && !hasBase || r.diverged {
		if _, err := m.runRound(cfg); !mirror.IsFatal(err) {
			m.failf("the round should have stopped: %v", err)
		}
	}
	cfg.Resync, cfg.Rollback = lost, r.diverged && !lost
	report, err := m.runRound(cfg)
	if m.must(err); len(report.Failed) > 0 {
		m.failf("the round could not read %q", report.Failed)
	}
	r.base, r.cluster, r.diverged = m.snapshots[report.Name], cluster, false
	m.checkReplica()
	_, err = mirror.Verify(m.ctx, cfg, func(d mirror.Difference) { m.failf("after the round: %+v", d) })
	m.must(err)
}

// runRound also updates the model's snapshots with those that the round has created and removed at the source.
func (m *model) runRound(cfg mirror.Config) (mirror.Report, error) {
	run, err := mirror.Start(m.ctx, cfg)
	m.must(err)
	report, failure := run.Round(m.ctx)
	listed, err := m.client.NamedSnapshots(m.ctx)
	m.must(err)
	for _, name := range slices.Sorted(maps.Keys(m.snapshots)) {
		ofRound := strings.HasPrefix(name, "mirror-")
		if ofRound && !slices.ContainsFunc(listed, func(s client.NamedSnapshot) bool { return s.Name == name }) {
			m.forgetSnapshot(name)
		}
	}
	for _, s := range listed {
		if m.snapshots[s.Name].Name == "" {
			m.copyTree(s, m.replica.source, m.replica.source)
		}
	}
	return report, failure
}

// checkReplica compares the replica's live tree with the last round.
func (m *model) checkReplica() {
	source := m.client
	defer func() { m.client = source }()
	m.client = m.replica.client
	m.checkRestored(m.replica.volume, m.replica.base)
}

// promoteReplica promotes the replica, changes it, and lets it follow again.
func (m *model) promoteReplica() {
	r := m.replica
	if m.touched = []string{}; r == nil || r.diverged {
		return
	}
	change := func() error {
		_, err := r.client.Symlink(m.ctx, r.volume, "promoted", "x", client.CreateOptions{})
		return err
	}
	m.refused(change(), eggs.ReadOnly)
	report, err := mirror.Promote(m.ctx, r.client, r.volume)
	if m.must(err); report.Base != r.base.Name {
		m.failf("the round %q was promoted, and the last one is %q", report.Base, r.base.Name)
	}
	m.checkReplica()
	m.must(change())
	m.followSource()
	r.diverged = true
}
