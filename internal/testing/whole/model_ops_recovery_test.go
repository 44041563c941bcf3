package whole

import (
	"context"
	"errors"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/mirror"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
)

// Restores, promotions and resyncs while blocks are lost, disks are full, quotas are tight and policies have changed.
// Each gives the snapshot's tree, readable and with its redundancy, or fails and leaves nothing worse. It may fail only
// for a lost file, a tree that exceeds its quota, or a transfer to full disks.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "bad-restore", by: operator, cost: 2, notIn: otherSeeds, do: (*model).badRestore},
		{name: "bad-promote", by: operator, cost: 2, notIn: otherSeeds, do: (*model).badPromote},
		{name: "bad-resync", by: operator, cost: 2, notIn: otherSeeds, do: (*model).badResync},
	}})
}

func (m *model) badRestore() {
	v := m.newVictim()
	defer v.remove()
	v.populate(m.client, v.root)
	good, err := m.client.MakeSnapshot(m.ctx, v.root, "good", client.SnapshotOptions{})
	m.must(err)
	v.keep(good)
	v.tamper()
	v.change(m.client, v.root)
	v.injectFaults()
	present := treesync.Tree{View: m.client, Root: v.root}
	changes, err := treesync.DiffForRestore(m.ctx, m.client, present, m.treeOf(v.want))
	m.must(err)
	defer changes.Close()
	var failed error
	err = treesync.Apply(m.ctx, changes, treesync.Destination{Client: m.client, Dir: v.root}, treesync.ApplyOptions{
		Source: m.client, Content: treesync.SharedSpans{Client: m.client},
		Failed: func(_ string, err error) error { failed = err; return nil },
	})
	if !v.checkOutcome(errors.Join(err, failed), v.lost != "" || v.tooSmall) {
		return
	}
	p, err := m.client.FreshPolicies(m.ctx, v.root)
	if m.must(err); p.Snapshot.KeepFor == 0 || p.Span[0].Parity.P == 0 {
		m.failf("the restored directory has the intruder's policy %+v", p)
	}
}

func (m *model) badPromote() {
	v := m.newVictim()
	defer v.remove()
	cfg := v.follow()
	v.change(cfg.Source, eggs.Root)
	ctx, cancel := context.WithCancel(m.ctx)
	defer cancel()
	cfg.Progress = func(p mirror.Progress) {
		if p.Files > 0 && p.Files == p.TotalFiles {
			cancel()
		}
	}
	if err := v.round(ctx, cfg); err == nil || ctx.Err() == nil {
		m.failf("the round was not interrupted: %v", err)
	}
	v.tamper()
	v.injectFaults()
	if file := v.files()[v.lost]; v.lost != "" && file.ID == v.want.attrs[v.lost].ID {
		v.readable() // of the files that it does not replace, a promotion knows only what the cluster knows
		v.awaitKnownLoss()
	}
	_, err := mirror.Promote(m.ctx, m.client, v.root)
	v.checkOutcome(err, v.lost != "" || v.tooSmall)
}

// badResync has the lost file fetched again by a resync, or by an ordinary round once Verify has found it.
func (m *model) badResync() {
	v := m.newVictim()
	defer v.remove()
	cfg := v.follow()
	v.injectFaults()
	verify := func() {
		report, err := mirror.Verify(m.ctx, cfg, nil)
		if m.must(err); (report.Differences > 0) != (v.lost != "") {
			m.failf("verify finds %d differences, and the lost file is %q", report.Differences, v.lost)
		}
	}
	if cfg.Resync = m.rng.IntN(2) == 0; !cfg.Resync {
		verify()
		v.awaitKnownLoss()
	}
	if v.checkOutcome(v.round(m.ctx, cfg), v.lost != "" && (v.full || v.tooSmall)) {
		v.lost = ""
	}
	verify()
}

// follow makes the victim the replica of a cluster in memory, and keeps its first round.
func (v *victim) follow() mirror.Config {
	source := memcluster.New(v.t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1"), Cluster: 0xc}).Client()
	v.populate(source, eggs.Root)
	v.must(mirror.Follow(v.ctx, v.client, v.root, []string{"source:3447"}, "/", time.Hour))
	cfg := mirror.Config{Source: source, Replica: v.client, Volume: v.root}
	v.must(v.round(v.ctx, cfg))
	all, err := v.client.NamedSnapshots(v.ctx, v.root)
	v.must(err)
	v.keep(all[len(all)-1])
	return cfg
}

func (v *victim) round(ctx context.Context, cfg mirror.Config) error {
	run, err := mirror.Start(ctx, cfg)
	v.must(err)
	_, err = run.Round(ctx)
	return err
}
