package raftshard

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// confined creates a volume, and returns a client of its key with the given id.
func (x *registeredShard) confined(client uint64) *registeredClient {
	id := x.newDirID()
	x.step(eggs.Other, 0, createDirVerb(&wire.CreateDirectory{Id: id, Owner: x.dir, Volume: id, Policies: keepsNothing}))
	c := &registeredClient{x: x, client: client, confinement: &wire.Confinement{Volume: id}}
	c.session = c.do(eggs.Other, openVerb).GetSessionOpened().Session
	return c
}

// TestRegistrationsUnderBorrowedID: a confined key that uses another client's id exhausts only its own limit.
func TestRegistrationsUnderBorrowedID(t *testing.T) {
	withLowLimit(t, func(x *registeredShard, a, _ *registeredClient) {
		tenant, outside := x.confined(a.client), x.dir
		volume := tenant.confinement.Volume
		for i := range wire.MaxRegistrations + 1 {
			x.dir = x.newDirID()
			x.step(eggs.Other, 0, createDirVerb(&wire.CreateDirectory{Id: x.dir, Owner: volume, Volume: volume}))
			want := eggs.Other
			if i == wire.MaxRegistrations {
				want = eggs.TooLarge
			}
			tenant.create(want, &wire.Register{})
		}
		x.dir = outside
		a.create(eggs.Other, &wire.Register{})
	})
}

// TestHeartbeatUnderBorrowedID: a confined key cannot keep the locks of an unconfined client alive, or see them.
func TestHeartbeatUnderBorrowedID(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		tenant := x.confined(a.client)
		a.create(eggs.Other, &wire.Register{})
		a.lock(eggs.Other, flock("f", true))
		if state := tenant.heartbeat(); state != nil {
			t.Errorf("the confined key sees %v", state)
		}
		tenant.number = a.number
		tenant.unregister(eggs.Other, false)
		x.wantRegistered(a.client)
		tenant.stayAlive(20 * wire.HeartbeatInterval)
		b.create(eggs.Other, &wire.Register{})
		if conflict := b.lock(eggs.Other, flock("f", true)); conflict != nil {
			t.Errorf("the silent client still has its lock: %v", conflict)
		}

		own := x.confined(0xc)
		x.dir = own.confinement.Volume
		if own.create(eggs.Other, &wire.Register{}); own.heartbeat() == nil {
			t.Error("a confined key does not see its own registration")
		}
	})
}
