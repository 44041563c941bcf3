package auth

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// limitedKey makes a key as `eggs key make` does, and reads it back from its file.
func limitedKey(t *testing.T, k *Key, role Role, name string) *Key {
	t.Helper()
	made, err := k.IssueIn(0, role, name)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, made.Create(path))
	got, err := LoadKey(path)
	if err != nil || got.Holder() != made.Holder() {
		t.Fatalf("read back: %v", err)
	}
	return got
}

// A restricted key proves its role and its name to nodes, knows nodes of its cluster, and is good for nothing else.
func TestLimitedKey(t *testing.T) {
	k := newKey(t)
	for _, role := range []Role{Client, Reader} {
		ci := limitedKey(t, k, role, "ci-1.x")
		atServer, atClient, err, err2 := shake(t, ci, Identity{}, k, 1)
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		who, err := PeerOf(atServer)
		if err != nil || who != ci.Holder() || who.Role != role || who.Name != "ci-1.x" || who.Node != 0 {
			t.Errorf("the node sees %v, %v", who, err)
		}
		if node, err := PeerOf(atClient); err != nil || node.Node != 1 {
			t.Errorf("the client sees %v, %v", node, err)
		}
		if _, err := ci.ClientTLS(Identity{Node: 7}, "x"); !errors.Is(err, eggs.Permission) {
			t.Errorf("it passes for a node: %v", err)
		}
		if _, err := ci.ServerTLS(Identity{Node: 7}, "x"); !errors.Is(err, eggs.Permission) ||
			!strings.Contains(err.Error(), "cluster's own key") {
			t.Errorf("it serves: %v", err)
		}
		if _, err := ci.IssueIn(0, Reader, "other"); !errors.Is(err, eggs.Permission) {
			t.Errorf("it makes other keys: %v", err)
		}
		if ci.Cookie(5) != nil || ci.CheckCookie(5, k.Cookie(5)) || len(ci.GossipKeys()) != 0 {
			t.Error("it knows something of the secret")
		}
		if secret := strings.Fields(string(k.Text()))[len(strings.Fields(string(k.Text())))-1]; bytes.Contains(
			ci.Text(), []byte(secret)) {
			t.Error("the secret is in its file")
		}
		if _, _, err, _ := shake(t, ci, Identity{}, newKey(t), 1); !errors.Is(err, eggs.Permission) ||
			!strings.Contains(err.Error(), k.ID()) {
			t.Errorf("another cluster's node: %v", err)
		}
	}
}

// A limited key that is made when the new key is in the ring works until the old one is gone, and after that.
func TestLimitedKeyInRotation(t *testing.T) {
	old, newer := fixed(t, 1), fixed(t, 2)
	first, second := old.Ring(newer), newer.Ring(old)
	ci := limitedKey(t, second, Client, "ci")
	for _, node := range []*Key{first, second, newer} {
		if _, _, err, err2 := shake(t, ci, Identity{}, node, 1); err != nil || err2 != nil {
			t.Errorf("at a node whose key is %s: %v, %v", node.ID(), err, err2)
		}
	}
	if _, _, err, _ := shake(t, limitedKey(t, old, Client, "ci"), Identity{}, newer, 1); err == nil {
		t.Error("the old key's keys outlive it")
	}
}

// A limited key is renewed when the cluster's is replaced: its holder stays the same, and needs no other file.
func TestRenew(t *testing.T) {
	old := newKey(t)
	all := rings(t, old)
	ci := limitedKey(t, old, Reader, "ci")
	if ci.Outdated(old.Signs()) != nil || ci.Outdated(all[1].Signs()) != nil || old.Outdated(all[2].Signs()) != nil {
		t.Error("a key is renewed too early, or the cluster's is")
	}
	who, cert, authority, err := all[2].Renew(ci.Outdated(all[2].Signs()))
	if err != nil || who != ci.Holder() {
		t.Fatal(who, err)
	}
	next, err := ci.Renewed(cert, authority)
	require.NoError(t, err)
	if _, _, err, err2 := shake(t, next, Identity{}, all[3], 1); err != nil || err2 != nil || next.Holder() != who {
		t.Errorf("after the old key has gone: %v, %v", err, err2)
	}
	if _, _, _, err := all[3].Renew(ci.Outdated(all[3].Signs())); !errors.Is(err, eggs.Permission) {
		t.Errorf("a key of one that has gone is renewed: %v", err)
	}
	if _, err := limitedKey(t, old, Reader, "ci").Renewed(cert, authority); !errors.Is(err, eggs.Invalid) {
		t.Errorf("another's certificate: %v", err)
	}
}

// A confined key keeps its volume in its file, in a handshake and through a renewal, and its file can't be edited to
// lose it. Released programs refuse it, since they take the volume for a part of the role.
func TestConfinedKey(t *testing.T) {
	k, volume := newKey(t), eggs.MakeInodeID(eggs.KindDirectory, 77)
	made, err := k.IssueIn(volume, Client, "ann")
	require.NoError(t, err)
	fields := strings.Fields(strings.Split(string(made.Text()), "\n")[1])
	if _, err := ParseRole(fields[2]); err == nil {
		t.Errorf("%q is a role of released programs", fields[2])
	}
	ann, problem := parseLimited(fields)
	if problem != "" {
		t.Fatal(problem)
	}
	fields[2] = Client.String()
	if _, problem := parseLimited(fields); problem == "" {
		t.Error("a key file without its volume is accepted")
	}
	all := rings(t, k)
	_, cert, authority, err := all[2].Renew(ann.Outdated(all[2].Signs()))
	require.NoError(t, err)
	ann, err = ann.Renewed(cert, authority)
	require.NoError(t, err)
	atServer, _, err, _ := shake(t, ann, Identity{}, all[3], 1)
	require.NoError(t, err)
	if who, err := PeerOf(atServer); err != nil || who.Volume != volume || who.Role != Client {
		t.Errorf("the node sees %v, %v", who, err)
	}
	for _, id := range []eggs.InodeID{eggs.Root, eggs.MakeInodeID(eggs.KindFile, 77)} {
		if _, err := k.IssueIn(id, Client, "ann"); !errors.Is(err, eggs.Invalid) {
			t.Errorf("a key for %v: %v", id, err)
		}
	}
}

// What is damaged, or put together from two keys, is refused with a reason.
func TestBadLimitedKeys(t *testing.T) {
	k := newKey(t)
	a, b := limitedKey(t, k, Reader, "a"), limitedKey(t, k, Client, "b")
	fields := func(k *Key) []string {
		lines := strings.Split(strings.TrimSpace(string(k.Text())), "\n")
		return strings.Fields(lines[len(lines)-1])
	}
	for i := 1; i < 7; i++ {
		f := fields(a)
		if f[i] = fields(b)[i]; i == 6 {
			f[i] = fields(limitedKey(t, newKey(t), Reader, "a"))[i]
		}
		if _, err := ParseKey([]byte(strings.Join(f, " "))); !errors.Is(err, eggs.Corrupt) {
			t.Errorf("field %d of another key: %v", i, err)
		}
		if _, err := ParseKey([]byte(strings.Join(fields(a)[:i], " "))); !errors.Is(err, eggs.Corrupt) {
			t.Errorf("%d fields: %v", i, err)
		}
	}
	for _, name := range []string{"", "-o", ".x", "a b", "a/b", "ü", strings.Repeat("n", maxName+1)} {
		if _, err := k.IssueIn(0, Reader, name); !errors.Is(err, eggs.Invalid) {
			t.Errorf("name %q: %v", name, err)
		}
	}
	if _, err := k.IssueIn(0, Operator, "x"); !errors.Is(err, eggs.Invalid) {
		t.Errorf("a second operator: %v", err)
	}
}
