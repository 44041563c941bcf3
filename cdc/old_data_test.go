package cdc

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// oldCluster is the coordinator's machine in a cluster of two nodes.
type oldCluster struct{ *catalogMachine }

// newOldCluster has entries of the given protocol only.
func newOldCluster(t *testing.T, protocol uint32) oldCluster {
	l := newLoneMachine(t)
	l.version = protocol
	c := oldCluster{&catalogMachine{loneMachine: l, session: l.open()}}
	c.announce(protocol)
	return c
}

// announce has both nodes say that they speak a protocol.
func (c oldCluster) announce(protocol uint32) {
	for node := range uint64(2) {
		c.must(factNode(node+1, 0, &wire.NodeFact{Address: "a:1", Roles: 7, Protocol: protocol}))
	}
}

// TestMigrationEqualsSteps: one entry of the newest protocol raises an old cluster although no node has announced it,
// and leaves the facts that the upgrades through all protocols would.
func TestMigrationEqualsSteps(t *testing.T) {
	const upgradedAt = 1 << 40
	target := wire.MaxVersion
	for _, from := range []uint32{2, wire.MirrorsVersion, wire.ReadTimesVersion, wire.MinVersion - 1} {
		t.Run(fmt.Sprint(from), func(t *testing.T) {
			stepped, jumped := newOldCluster(t, from), newOldCluster(t, from)
			before := jumped.m.Facts()
			stepped.clock, jumped.clock = upgradedAt, upgradedAt
			stepped.session = stepped.open()
			for ; stepped.version < target; stepped.version++ {
				stepped.announce(stepped.version + 1)
			}
			stepped.apply(&wire.CdcEntry{})

			changed := jumped.m.FactsChanged()
			jumped.version = target
			jumped.apply(&wire.CdcEntry{})
			after := jumped.m.Facts()
			select {
			case <-changed:
			default:
				t.Error("the new facts are not signalled")
			}
			if after.Protocol != target || after.Version != before.Version+1 {
				t.Errorf("the facts %v became %v", before, after)
			}
			jumped.checkInvariants()
			if jumped.apply(&wire.CdcEntry{}); jumped.m.Facts() != after {
				t.Errorf("the second entry has changed the facts to %v", jumped.m.Facts())
			}

			jumped.session = jumped.open()
			jumped.announce(target)
			for how, c := range map[string]oldCluster{"the steps": stepped, "the jump": jumped} {
				c.checkInvariants()
				since := c.m.Facts().ReadsSince
				if recorded := from >= wire.ReadTimesVersion; recorded && since != before.ReadsSince || since == 0 ||
					!recorded && since <= upgradedAt {
					t.Errorf("after %s, reads are recorded since %d; before, since %d", how, since, before.ReadsSince)
				}
			}
			// The steps take more entries, and so more time and more versions of the facts.
			counters := cmp.Options{
				protocmp.Transform(), protocmp.IgnoreFields(&wire.Facts{}, "version", "reads_since"),
				protocmp.IgnoreFields(&wire.CdcState{}, "time", "facts", "reads_since"),
			}
			diff := cmp.Diff(stepped.m.Facts(), jumped.m.Facts(), counters) +
				cmp.Diff(loadState(stepped.state), loadState(jumped.state), counters)
			if diff != "" {
				t.Errorf("the steps and the jump differ: %s", diff)
			}
		})
	}
}

// TestNoMigration: entries before protocol 32 raise no cluster, as in the releases that wrote them. Neither does an
// entry of the cluster's own protocol, or one before any node has announced its protocol.
func TestNoMigration(t *testing.T) {
	const released = wire.MigrationVersion - 1
	for _, row := range []struct{ cluster, entry uint32 }{
		{wire.MirrorsVersion, released},
		{released - 1, released},
		{released, released},
		{wire.MigrationVersion, wire.MigrationVersion},
		{0, wire.MigrationVersion},
	} {
		c := newOldCluster(t, row.cluster)
		before := c.m.Facts()
		c.version = row.entry
		c.apply(&wire.CdcEntry{})
		if after := c.m.Facts(); after != before || after.Protocol != row.cluster {
			t.Errorf("an entry of %d has changed the facts %v to %v", row.entry, before, after)
		}
		c.checkInvariants()
	}
}

// TestLeaderMigratesOnlyOldClusters: a leader's first entry migrates a cluster that is older than the release before.
// A cluster of that release keeps its protocol in its facts and entries, so that it can still be rolled back.
func TestLeaderMigratesOnlyOldClusters(t *testing.T) {
	for from, want := range map[uint32]uint32{
		2: wire.MaxVersion, wire.MinVersion - 1: wire.MaxVersion, wire.MinVersion: wire.MinVersion,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorldAt(t, newRealShards(t), from)
			dir := w.mkdir(root, "old")
			w.quiesce()
			w.group.migrate()
			w.group.lead(1)
			w.mkdir(dir, "new")
			w.want(w.do(mkdir(root, "old")), eggs.Exist)
			w.quiesce()
			for _, r := range w.group.replicas {
				if s := loadState(r.state); r.machine.Facts().Protocol != want || s.Version != want {
					t.Errorf("from protocol %d, replica %d has the state %v", from, r.id, s)
				}
			}
			w.checkInvariants()
		})
	}
}
