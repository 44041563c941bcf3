package mirror

import (
	"testing"
	"testing/synctest"

	"eggsfs/client"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestRestoredReplica: after a restore of the replica's cluster the mirror stops, whether or not the source still has
// the base. A resync or a promotion then works, and leaves no snapshot with a name from before the restore.
func TestRestoredReplica(t *testing.T) {
	needs.Time(t)
	for name, c := range map[string]struct{ midRound, laterRounds, promote bool }{
		"between rounds":            {},
		"before later rounds":       {laterRounds: true},
		"within a round":            {midRound: true},
		"within an earlier round":   {midRound: true, laterRounds: true},
		"promotion":                 {promote: true},
		"promotion, within a round": {midRound: true, promote: true},
	} {
		t.Run(name, func(t *testing.T) {
			onSites(t, func(a, b *site) {
				fill(a, b)
				base, want := b.record().Base, describe(b.T, b.live())
				a.put("d/f", large("2"))
				if c.midRound {
					interrupt(b, b.config(a))
					b.makeSnapshot(b.c, b.record().Round) // as just before the commit
				}
				if c.laterRounds {
					for _, name := range a.snapshots(roundPrefix) {
						a.removeSnapshot(name)
					}
					a.makeSnapshot(a.tenant, newRoundName(pairPrefixOf(base)))
				}
				b.changeClusterID()
				b.expectReadOnly()
				b.expectFatal(b.start(b.config(a)), "replica's cluster has been restored", "promote", "--resync")
				if c.promote {
					b.promote()
					b.expect("the promoted tree", describe(b.T, b.live()), want...)
					b.expect("the replica's rounds", b.snapshots(roundPrefix), base)
					a.follow("/") // a failback accepts the base, although it is of another pair
					cfg := a.config(b)
					cfg.Rollback = true
					b.put("new", "x")
					interrupt(a, cfg)
					a.round(a.start(a.config(b)))
					return
				}
				b.resync(b.config(a))
				b.expect("the source's rounds", a.snapshots(roundPrefix), b.record().Base)
			})
		})
	}
}

// TestResyncReplacesLostFiles: a restored replica may have files whose blocks were erased after the backup.
func TestResyncReplacesLostFiles(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		a.put("f", large("f"))
		_, err := a.c.Link(a.Context(), a.root, "f", a.root, "link")
		require.NoError(a, err)
		m := fill(a, b)
		for _, d := range b.w.Disks() {
			d.Lose()
		}
		a.put("intact", large("i"))
		_, err = m.Round(b.Context())
		require.NoError(b, err)
		b.changeClusterID()
		cfg := b.config(a)
		cfg.Resync = true
		b.expectTransferred(b.round(b.start(cfg)), 3*len(large("f")))
	})
}

// changeClusterID does to a site what a restore of its latest backup does.
func (s *site) changeClusterID() {
	require.NoError(s, s.c.Close())
	require.NoError(s, s.tenant.Close())
	synctest.Wait()
	s.w.Cluster++
	s.w.Publish()
	s.c, s.tenant = s.w.Client(), s.w.ConfinedClient(s.root, client.Options{})
}
