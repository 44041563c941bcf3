package raftshard

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestCheckFindsRegistrationFaults: Check reports each planted fault under its invariant, and accepts a state from which
// a restore has dropped the registrations.
func TestCheckFindsRegistrationFaults(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		dir := eggs.InodeID(x.dir)
		a.create(eggs.Other, reserving("n"))
		a.lock(eggs.Other, flock("f", false))
		b.create(eggs.Other, &wire.Register{Writing: []string{"w"}})
		b.lock(eggs.Other, flock("f", false))
		other, _ := x.mkdir(a.client, &wire.Delegate{Number: 9})
		whole := stored{}
		view := x.Local()
		view.Scan(nil, nil, false, func(k, v []byte) bool {
			whole[string(k)] = bytes.Clone(v)
			return true
		})
		view.Close()
		client := func(id uint64) []byte { return binary.BigEndian.AppendUint64(nil, id) }
		for _, row := range []struct {
			what       string
			want       uint32
			key, value []byte // a nil value deletes
		}{
			{"a registration without its directory", 51, key1(tableDirectory, dir), nil},
			{"names without their registration", 51, key2(tableRegistration, dir, b.client), nil},
			{"a registration that heartbeats miss", 51, key2(tableRegisteredBy, a.client, dir), nil},
			{"a delegate without a registration", 51, key1(tableDelegate, eggs.Root), client(a.client)},
			{"missing locks", 51, lockKey(dir, classFlock, "f", a.client), nil},
			{"a delegation beside another's lock", 52, key1(tableDelegate, dir), client(a.client)},
			{
				"a delegation beside a session's reservation", 52, nameKey(tableReserved, eggs.InodeID(other), 1, "s"),
				encode(&ReservationRecord{Session: b.session, Deadline: math.MaxInt64}),
			},
			{"a name with two reservers", 53, exclusiveKey(dir, "n"), client(b.client)},
			{"conflicting locks", 53, lockKey(dir, classFlock, "f", b.client), encode(flock("", true))},
			{"a wrong count", 0, key2(tableRegistration, dir, b.client), encode(&RegistrationRecord{Number: 1})},
		} {
			broken := maps.Clone(whole)
			if broken[string(row.key)] = row.value; row.value == nil {
				delete(broken, string(row.key))
			}
			faults := Check(broken, x.s.id)
			if !slices.ContainsFunc(faults, func(f *wire.Fault) bool { return f.Invariant == row.want }) {
				t.Errorf("%s is not seen as %d: %v", row.what, row.want, faults)
			}
		}
		maps.DeleteFunc(whole, func(k string, _ []byte) bool { return SkippedByRestore([]byte(k)) })
		if faults := Check(whole, x.s.id); len(faults) > 0 {
			t.Errorf("without registrations: %v", faults)
		}
	})
}

// TestTriesArePurged: a step that waits for a registered client leaves an answer for each of its tries. They are all
// deleted when its transaction has finished.
func TestTriesArePurged(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		a.delegated()
		try := func(txn uint64, step uint32, oldest uint64) {
			x.want(eggs.Locked, &wire.ShardRequest{
				Fence: &wire.Fence{Transaction: txn, Step: step, Oldest: oldest},
				Verbs: []*wire.Verb{{Verb: &wire.Verb_RemoveOwner{RemoveOwner: &wire.RemoveOwner{Dir: x.dir, Time: 1}}}},
			})
		}
		for i := range uint64(purgePerEntry + 64) {
			try(10+i/64, uint32(i%64), 0)
		}
		try(purgeEvery, 0, purgeEvery)
		view := x.Local()
		defer view.Close()
		if left := readSteps(view); len(left) != 1 {
			t.Errorf("%d answers are left", len(left))
		}
	})
}
