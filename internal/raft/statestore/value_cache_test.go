package statestore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// cacheTest runs functions as entries of one group.
type cacheTest struct {
	*testing.T
	g *Group
	m *scriptMachine
}

func newCacheTest(t *testing.T, s *Store, id eggs.GroupID) cacheTest {
	m := &scriptMachine{}
	g, err := s.Group(id, m)
	require.NoError(t, err)
	return cacheTest{t, g, m}
}

func (t cacheTest) apply(f func(Tx)) {
	t.m.script = func(tx Tx, _ Entry) any { f(tx); return nil }
	t.g.Append(nil)
}

func (t cacheTest) set(key, value string) {
	t.apply(func(tx Tx) { tx.Set([]byte(key), []byte(value)) })
}

// expect checks what an entry reads. "absent" stands for a key that does not exist.
func (t cacheTest) expect(key, want string) {
	t.Helper()
	got := "absent"
	t.apply(func(tx Tx) {
		if v, ok := tx.Get([]byte(key)); ok {
			got = string(v)
			clear(v) // the caller owns it
		}
	})
	if got != want {
		t.Fatalf("group %v, key %q: %.20q, want %.20q", t.g.id, key, got, want)
	}
}

// Keys that an entry wrote, deleted or did not find are not looked up in Pebble again. The test changes them behind
// the cache to see that.
func TestValueCacheSavesLookups(test *testing.T) {
	s := openTestStore(test, Options{InMemory: true})
	defer s.Close()
	t := newCacheTest(test, s, 1)
	t.set("written", "v")
	t.apply(func(tx Tx) { tx.Delete([]byte("deleted")) })
	t.expect("missing", "absent")
	prefix := makePrefix(1, spaceMachine)
	for key, want := range map[string]string{"written": "v", "deleted": "absent", "missing": "absent"} {
		require.NoError(t, s.db.Set(append(prefix[:], key...), []byte("from Pebble"), pebble.NoSync))
		t.expect(key, want)
	}
}

// A stale value would make replicas differ.
func TestValueCacheIsNeverStale(test *testing.T) {
	s := openTestStore(test, Options{InMemory: true})
	defer s.Close()
	t := newCacheTest(test, s, 1)
	for _, v := range []string{"small", strings.Repeat("large", cachedBytes), "", "small again"} {
		t.set("k", v)
		t.expect("k", v)
		t.expect("k", v)
	}
	t.apply(func(tx Tx) { tx.Delete([]byte("k")); tx.Rollback() })
	t.expect("k", "small again")

	require.NoError(t, t.g.Drop())
	t = newCacheTest(test, s, 1)
	t.expect("k", "absent")
}

// Keys that share a slot, and equal keys of two groups, are kept apart.
func TestValueCacheCollisions(t *testing.T) {
	a := groupCache{shared: new(valueCache)}
	b := a
	a.reset()
	b.reset()
	for i := range 2 * cacheSlots {
		key := fmt.Append(nil, i)
		a.put(key, key, true)
	}
	for i := range 2 * cacheSlots {
		key := fmt.Append(nil, i)
		if v, _, hit := a.get(key); hit && string(v) != string(key) {
			t.Fatalf("key %s has the value %s", key, v)
		}
	}
	// Owners that differ can still map a key to the same slot.
	key := []byte("k")
	a.put(key, key, true)
	for range 4 * cacheSlots {
		if _, _, hit := b.get(key); hit {
			t.Fatalf("owner %d sees a key of owner %d", b.owner, a.owner)
		}
		b.reset()
	}
}

// A snapshot replaces what the cache knows, also that a key does not exist.
func TestValueCacheAfterSnapshot(test *testing.T) {
	var replicas [2]cacheTest
	for i := range replicas {
		s := openTestStore(test, Options{})
		defer s.Close()
		replicas[i] = newCacheTest(test, s, 1)
	}
	leader, follower := replicas[0], replicas[1]
	follower.set("changed", "old")
	follower.expect("new", "absent")
	leader.g.StoreConfiguration(10, testConfiguration("a", "b"))
	leader.set("changed", "v")
	leader.set("new", "v")
	require.NoError(test, send(test, leader.g, follower.g))
	follower.expect("changed", "v")
	follower.expect("new", "v")
}
