package lease

import (
	"context"
	"maps"
	"slices"
	"time"

	"eggsfs/eggs"
)

// A mount lets its kernel cache a directory's name or permissions, which no recall can take back. It pins them until
// the end of the lease instead, and names its pins when it acknowledges a recall. A change of what is pinned waits for
// their end, unless it comes from the same client, whose kernel knows of it. No other change waits (docs/adr/0086).
//
// The leader records pins by client and not by holder: a client's move of a directory recalls its own leases.

const (
	// MaxPins bounds the pins of one holder in a directory, which an acknowledgement carries at 8 bytes each.
	MaxPins = 4096
	// maxPinTime is less than Trust, since a rename onto a directory waits for two pins, one after the other.
	maxPinTime = 200 * time.Millisecond
	// maxAwaitedPins bounds the result of AwaitedPins.
	maxAwaitedPins = 64
	// minSweptPins is how many directories or pins are worth a sweep.
	minSweptPins = 1024
)

// PinPause is how long a holder pins nothing after a change has waited for one of its pins. Otherwise `rm -r` would
// wait for each directory of a tree that another mount keeps walking. Tests shorten it.
var PinPause = 5 * time.Second

// Pin identifies a name in a directory, or with the name "" the directory's permissions. Its upper half is a hash of
// the directory, and its lower half one of the name. A collision only costs a wait.
type Pin = uint64

const nameBits = 1<<32 - 1

// PinOf returns the pin of a name.
func PinOf(dir uint64, name string) Pin {
	return dir*0x9e3779b97f4a7c15&^nameBits | eggs.NameHash(name)&nameBits
}

// anyPinIn stands for all pins in a directory. The leader records it by holder, to refuse others an exclusive lease:
// write-behind must not change what is pinned.
func anyPinIn(dir uint64) Pin { return PinOf(dir, "/") }

// heldPins are a holder's pins in one directory. They outlast its cached entries.
type heldPins struct {
	all   map[Pin]heldPin
	last  time.Duration // the latest end
	swept time.Duration // the end of the lease at the last sweep
}

type heldPin struct {
	until  time.Duration
	target uint64 // of a name
}

// unleasedPin is the leader's promise for the permissions of a directory that it has not leased.
type unleasedPin[A any] struct {
	attr  *A
	until time.Duration
}

// PinName pins a name if it is leased and leads to target. It returns for how long, or 0.
func (c *Cache[A]) PinName(dir uint64, name string, target uint64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	if d == nil || d.names[name] == nil || d.names[name].Target != target {
		return 0
	}
	return c.pin(dir, name, target, g.until)
}

// PinnedName returns what a name led to when it was last pinned, and for how long it stays pinned, or 0.
func (c *Cache[A]) PinnedName(dir uint64, name string) (target uint64, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.pins[dir]
	if held == nil {
		return 0, 0
	}
	p := held.all[PinOf(dir, name)]
	return p.target, max(p.until-c.now(), 0)
}

// PinPermissions pins those of a directory, if isShown accepts the ones that are valid. It returns for how long, or 0.
// isShown must not call the cache.
func (c *Cache[A]) PinPermissions(dir uint64, isShown func(*A) bool) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d, g := c.dir(dir); d != nil && d.attr != nil && isShown(d.attr) {
		return c.pin(dir, "", 0, g.until)
	}
	if p, ok := c.unleasedPins[dir]; ok && isShown(p.attr) {
		return max(p.until-c.now(), 0)
	}
	return 0
}

// pin returns the time that is left. mu is held.
func (c *Cache[A]) pin(dir uint64, name string, target uint64, leased time.Duration) time.Duration {
	now := c.now()
	until := min(leased, now+maxPinTime)
	if until <= now || now < c.pinsPaused {
		return 0
	}
	held := c.pins[dir]
	if held == nil || held.last <= now {
		c.sweepPins(now)
		held = &heldPins{all: map[Pin]heldPin{}}
		c.pins[dir] = held
	}
	if len(held.all) >= MaxPins && leased > held.swept { // once for each renewal
		maps.DeleteFunc(held.all, func(_ Pin, p heldPin) bool { return p.until <= now })
		held.swept = leased
	}
	if len(held.all) >= MaxPins {
		return 0
	}
	p := PinOf(dir, name)
	held.all[p], held.last = heldPin{max(held.all[p].until, until), target}, max(held.last, until)
	return until - now
}

// sweepPins forgets expired pins whenever their number has doubled. mu is held.
func (c *Cache[A]) sweepPins(now time.Duration) {
	if len(c.pins)+len(c.unleasedPins) < max(2*c.keptPins, minSweptPins) {
		return
	}
	maps.DeleteFunc(c.pins, func(_ uint64, held *heldPins) bool { return held.last <= now })
	maps.DeleteFunc(c.unleasedPins, func(_ uint64, p unleasedPin[A]) bool { return p.until <= now })
	c.keptPins = len(c.pins) + len(c.unleasedPins)
}

// Pinned records the reply to a request for which the leader has called Table.PinPermissions.
func (c *Cache[A]) Pinned(q Request, dir uint64, a *A) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweepPins(c.now())
	c.unleasedPins[dir] = unleasedPin[A]{a, q.sent + Trust}
}

// Pins returns the pins in some directories, and when the last one ends. It follows their Recall, which prevents more.
func (c *Cache[A]) Pins(inodes []uint64) (pins []Pin, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	for _, id := range inodes {
		if held := c.pins[id]; held != nil && held.last > now {
			left = max(left, held.last-now)
			for p, x := range held.all {
				if x.until > now {
					pins = append(pins, p)
				}
			}
		}
	}
	slices.Sort(pins) // for deterministic simulations
	return pins, left
}

// NoteAwaited takes the result of Table.AwaitedPins, and begins a PinPause if the holder has just had one of these.
func (c *Cache[A]) NoteAwaited(pins []Pin) {
	if len(pins) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	isRecent := func(until time.Duration) bool { return until > 0 && until+Trust > now }
	for _, held := range c.pins {
		if slices.ContainsFunc(pins, func(p Pin) bool { return isRecent(held.all[p].until) }) {
			c.pinsPaused = now + PinPause
		}
	}
	for dir, p := range c.unleasedPins {
		if isRecent(p.until) && slices.Contains(pins, PinOf(dir, "")) {
			c.pinsPaused = now + PinPause
		}
	}
}

// PinsPaused reports whether a PinPause lasts.
func (c *Cache[A]) PinsPaused() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now() < c.pinsPaused
}

// pinned is what the leader knows of a pin.
type pinned struct {
	until  time.Time
	client uint64 // 0: several have it
}

// NotePins precedes Answered for a recall whose acknowledgement names pins.
func (t *Table) NotePins(holder, client, number uint64, pins []Pin, left time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[holder]
	if h == nil || h.pending[number] == nil {
		return
	}
	inodes, now := h.pending[number].Inodes, time.Now()
	until := now.Add(min(left, Trust) * Lapse / Trust) // as the clocks may drift
	recalled := map[Pin]uint64{}
	for _, dir := range inodes {
		recalled[PinOf(dir, "")&^nameBits] = dir
	}
	for _, p := range pins[:min(len(pins), MaxPins*len(inodes))] {
		if dir, ok := recalled[p&^nameBits]; ok { // a confined key must not delay changes in other volumes
			t.addPin(client, p, now, until)
			t.addPin(holder, anyPinIn(dir), now, until)
		}
	}
}

// PinPermissions promises a client without a lease that a directory's permissions stay for Lapse. The state for the
// reply must be read afterwards. It reports false if they are being changed.
func (t *Table) PinPermissions(holder, client, dir uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, now := PinOf(dir, ""), time.Now()
	if t.unpinning[p] > 0 {
		return false
	}
	t.addPin(client, p, now, now.Add(Lapse))
	t.addPin(holder, anyPinIn(dir), now, now.Add(Lapse))
	return true
}

// addPin records a pin. mu is held.
func (t *Table) addPin(client uint64, p Pin, now, until time.Time) {
	if len(t.pins) >= max(2*t.keptPins, minSweptPins) {
		maps.DeleteFunc(t.pins, func(_ Pin, x pinned) bool { return !now.Before(x.until) })
		t.keptPins = len(t.pins)
	}
	old := t.pins[p]
	if now.Before(old.until) && old.client != client {
		client = 0
	}
	if old.until.After(until) {
		until = old.until
	}
	t.pins[p] = pinned{until, client}
}

// pinnedUntil returns when the last of some pins ends, apart from those of one client. mu is held.
func (t *Table) pinnedUntil(except uint64, pins ...Pin) (until time.Time) {
	for _, p := range pins {
		if x := t.pins[p]; (x.client != except || except == 0) && x.until.After(until) {
			until = x.until
		}
	}
	return until
}

// Unpin precedes Wait, and names the pins whose end a client's change needs.
func (c *Change) Unpin(client uint64, pins []Pin) {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.client, c.pins, c.awaited = client, pins, slices.Clone(pins)
	for _, p := range pins {
		c.t.unpinning[p]++
	}
}

// KeepsPermissions spares the wait for a directory whose permissions are set to those that it has. They must be read
// after Unpin: from then on, no others can be pinned.
func (c *Change) KeepsPermissions(dir uint64) {
	c.awaited = slices.DeleteFunc(c.awaited, func(p Pin) bool { return p == PinOf(dir, "") })
}

// awaitPins follows the acknowledgements. A holder that has sent none has pinned nothing beyond its lease.
func (c *Change) awaitPins(ctx context.Context) error {
	c.t.mu.Lock()
	now, until := time.Now(), c.t.pinnedUntil(c.client, c.awaited...)
	if until.After(now) {
		c.t.sweepAwaited(now)
		for _, p := range c.awaited {
			if len(c.t.awaited) < maxAwaitedPins && c.t.pinnedUntil(c.client, p).After(now) {
				c.t.awaited[p] = until.Add(Trust)
			}
		}
	}
	c.t.mu.Unlock()
	return sleepUntil(ctx, nil, until)
}

// AwaitedPins returns the pins for which changes have just waited. Holders get them with each renewal.
func (t *Table) AwaitedPins() []Pin {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweepAwaited(time.Now())
	return slices.Sorted(maps.Keys(t.awaited))
}

// sweepAwaited forgets old waits. mu is held.
func (t *Table) sweepAwaited(now time.Time) {
	maps.DeleteFunc(t.awaited, func(_ Pin, until time.Time) bool { return now.After(until) })
}

// endUnpin ends Unpin. A change that has given up waiting is repeated, and busy holders would have pinned its names
// again by then. So its directories are not leased for a while. mu is held.
func (c *Change) endUnpin(now time.Time) {
	for _, p := range c.pins {
		if c.t.unpinning[p]--; c.t.unpinning[p] == 0 {
			delete(c.t.unpinning, p)
		}
	}
	until := c.t.pinnedUntil(c.client, c.awaited...)
	if !until.After(now) {
		return
	}
	for _, id := range c.ids {
		if x := c.t.inodes[id]; x.hotUntil.Before(until.Add(Trust)) {
			x.hotUntil = until.Add(Trust)
		}
	}
}
