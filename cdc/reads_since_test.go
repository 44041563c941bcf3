package cdc

import (
	"testing"

	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// The record of reads begins when the last node is upgraded, so that no old node has to store that time. It begins
// again with a restore.
func TestReadsSince(t *testing.T) {
	l := newLoneMachine(t)
	l.version = wire.ReadTimesVersion - 1
	session, sequence := l.open(), uint64(0)
	announce := func(node uint64, protocol uint32) int64 {
		sequence++
		l.begin(factNode(node, 0, &wire.NodeFact{Address: "a:1", Roles: 7, Protocol: protocol}), session, sequence, sequence)
		l.checkInvariants()
		return l.m.Facts().ReadsSince
	}
	announce(1, wire.ReadTimesVersion-1)
	if since := announce(2, wire.ReadTimesVersion); since != 0 {
		t.Errorf("with an old node, reads are recorded since %d", since)
	}
	since := announce(1, wire.ReadTimesVersion)
	announce(1, wire.ReadTimesVersion+1)
	later := announce(2, wire.ReadTimesVersion+1)
	if stored := readFacts(l.state).ReadsSince; since == 0 || later != since || stored != since {
		t.Errorf("reads are recorded since %d, later since %d, and after a restart since %d", since, later, stored)
	}
	const restoredAt = 1 << 61
	_, value, err := Revive(Generation{First: &wire.NodeFact{Id: 1}}, restoredAt, func() (k, v []byte, err error) {
		return []byte{prefixState}, encode(loadState(l.state)), nil
	})()
	require.NoError(t, err)
	restored := &wire.CdcState{}
	decode(value, restored)
	if restored.ReadsSince != restoredAt {
		t.Errorf("after a restore, reads are recorded since %d", restored.ReadsSince)
	}
}

// A promoted replica lacks the reads of its source, so their record begins again.
func TestReadsSincePromotion(t *testing.T) {
	for version, restarts := range map[uint32]bool{wire.ReadTimesVersion - 1: false, wire.ReadTimesVersion: true} {
		c := newCatalogMachine(t)
		v := c.must(makeVolume(root, "v")).Id
		c.must(follow(v, 7))
		entry := &wire.CdcEntry{Version: version, Begin: []*wire.CdcRequest{c.numbered(unfollow(v, 7))}}
		c.m.Apply(c.state, statestore.Entry{Data: encode(entry)})
		c.state.commit()
		c.checkInvariants()
		since, stored := c.m.Facts().ReadsSince, readFacts(c.state).ReadsSince
		if mirrorOf(c.state, v) != nil || since >= c.clock != restarts || stored != since {
			t.Errorf("protocol %d: promoted at %d; reads are recorded since %d, and after a restart since %d",
				version, c.clock, since, stored)
		}
	}
}
