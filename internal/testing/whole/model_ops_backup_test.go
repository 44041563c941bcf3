package whole

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/loss"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/testbackup"
	"eggsfs/wire"
)

// Backups and restores. A run that has either begins with a backup and ends with a restore, so that every other
// operation of it comes between the two.
func init() {
	features = append(features, feature{
		operations: []operation{
			{name: "backup", by: operator, cost: 1, do: (*model).backUp},
			{name: "restore", by: operator, cost: 5, do: (*model).restore},
		},
		check: func(m *model) {
			if m.backup == nil && (m.enables("backup") || m.enables("restore")) {
				m.backUp()
			}
		},
		last: (*model).restore,
	})
}

// savedBackup is a backup, and the tree that it has.
type savedBackup struct {
	file  string
	tree  tree
	inUse []jobFile
	taken eggs.Time // when it began
}

func (m *model) backUp() {
	f, err := os.Create(filepath.Join(m.dir, "newest.backup"))
	m.must(err)
	m.job.endUpload() // after a restore, its uncertified last span would hold up drains until it expires
	var taken eggs.Time
	inUse := m.job.changeAround(func() {
		taken = m.now()
		_, err = testbackup.Write(m.ctx, m.client, f, nil)
		m.must(err)
	})
	m.job.startUpload()
	m.must(f.Close())
	m.backup = &savedBackup{f.Name(), m.clone(), inUse, taken}
}

// restore loses all metadata, and follows the runbook. Every version in the backup must have all its blocks, unless it
// has been destroyed since. The cluster has the snapshots of the backup.
func (m *model) restore() {
	if !m.hasThinVersions {
		m.skipClocks(2 * eggs.ThinAfter)
		m.collect()
	}
	m.job.end()
	first := pick(m, m.Servers)
	m.restoreOn(first, m.backup.file)
	if m.rng.IntN(2) == 0 { // it has searched its own disks when the others come
		<-first.running().Ready()
	}
	m.must(m.Ready())
	m.connect()
	m.holds(backupRestores, m.compare(m.backup.inUse...))

	live, liveSnapshots := m.versions, m.snapshots
	m.tree, m.seen = m.backup.tree.clone(), nil
	exists := func(v version) bool {
		if v.counted {
			v = m.newestIn(v.anchor)
		}
		return live[v.id].id != 0
	}
	if err := m.damage(exists); err != nil {
		m.failf("the restore has not found all blocks of an unchanged file: %v", err)
	}
	for _, v := range m.all(exists) {
		m.checkContent(v)
	}
	m.checkStatus()
	lost := m.all(func(v version) bool { return !exists(v) })
	m.checkSnapshots(false)
	m.dropSnapshotsOf(lost) // they were removed after the backup
	for name, s := range m.snapshots {
		if s.Root == eggs.Root && liveSnapshots[name].Time != s.Time { // likewise, and the job's versions were thinned
			m.dropSnapshot(s)
		}
	}
	for _, v := range lost {
		if v.held {
			m.setHold(v, false)
		}
		if hasPath(v) {
			m.destroy(m.versions[v.id])
		}
	}
	for _, v := range slices.DeleteFunc(lost, hasPath) {
		m.destroyInAnchor(v)
	}
	m.confirmRestore()
	m.startJob()
}

// restoreOn loses all metadata, restores a backup on one node, and starts that node.
func (m *model) restoreOn(first *Server, file string) {
	m.must(m.client.Close())
	m.must(m.Kill(m.Servers))
	for _, s := range m.Servers {
		m.must(os.RemoveAll(s.data))
	}
	m.note("on %s", first)
	restored, err := node.Restore(first.config(), file, node.RestoreOptions{})
	if m.must(err); len(restored.Faults) > 0 {
		m.failf("the backup breaks invariants: %q", restored.Faults)
	}
	m.must(first.Start())
}

// confirmRestore retires the disks that are gone, ends the hold, and erases the blocks of the files that were written
// after the backup.
func (m *model) confirmRestore() {
	for _, f := range m.facts().Disks {
		if !f.Retired && !slices.ContainsFunc(m.disks, func(d *testDisk) bool { return m.idOf(d) == f.Id }) {
			m.retire(f.Id)
		}
	}
	m.cdc(&wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{RetireAfterNs: int64(time.Hour)}}})
	m.discardErasedByBudget()
	m.settle()
	m.await("fsck finds only what it repairs", func() error {
		m.collect()
		_, err := m.fsck(true)
		return err
	})
}

// discardErasedByBudget discards lost old versions, as 'eggs cluster set' does when it confirms a restore. A budget may
// have erased some of the job's since the backup. The model notices if a version that it follows is gone.
func (m *model) discardErasedByBudget() {
	if !m.enables("budget-mount-away") {
		return
	}
	checker, err := loss.NewChecker(m.ctx, m.client)
	m.must(err)
	survey, err := checker.ConfirmedSurvey(m.ctx)
	m.must(err)
	_, err = gc.NewCollector(gc.Config{Client: m.client}).DiscardLost(m.ctx, gc.Discard{
		IsLost:    survey.IsLost,
		Discarded: func(v gc.LostVersion) { m.note("the lost old version %+v is discarded", v) },
	})
	m.must(err)
}
