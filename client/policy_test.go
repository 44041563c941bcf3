package client_test

import (
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// policies are D+2 above small bytes, inline up to 64, with small cells.
func policies(d uint32, small uint64, cell uint32) *wire.Policies {
	return &wire.Policies{
		Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{
			{MaxSize: small, D: 1, P: 2},
			{MaxSize: 256 << 10, D: d, P: 2},
		}},
		Stripe: &wire.StripePolicy{CellSize: cell},
		Inline: &wire.InlinePolicy{MaxSize: 64},
	}
}

func inline(n uint32) *wire.Policies {
	return &wire.Policies{Inline: &wire.InlinePolicy{MaxSize: n}}
}

// TestChangeable: the policy files=changeable is inherited until a directory overrides it.
func TestChangeable(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	a := mkdir(t, c, eggs.Root, "a")
	b := mkdir(t, c, a, "b")
	check := func(dir eggs.InodeID, want bool) {
		t.Helper()
		if p, err := c.Policies(bg, dir); err != nil || p.Files.Changeable != want {
			t.Errorf("changeable is %v, want %v: %v", p.Files.Changeable, want, err)
		}
	}
	set := func(dir eggs.InodeID, p *wire.FilesPolicy, clear uint32) {
		t.Helper()
		must(t, c.SetPolicy(bg, dir, &wire.Policies{Files: p}, clear))
	}
	check(b, false)
	set(a, &wire.FilesPolicy{Changeable: true}, 0)
	check(b, true)
	check(eggs.Root, false)
	set(b, &wire.FilesPolicy{}, 0)
	check(b, false)
	set(b, nil, 16)
	check(b, true)
}

// TestPolicyOfUnusedDirectory: each multipart upload set the retention of its new directory, which made all garbage
// collectors revisit every directory that retains anything. A directory that has been used must still tell them.
func TestPolicyOfUnusedDirectory(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	dir := mkdir(t, c, eggs.Root, "new")
	check := func(state string, keep time.Duration, wantNotice bool) {
		t.Helper()
		before := w.Count(wire.MethodCdc)
		must(t, c.SetPolicy(bg, dir, memcluster.Policy(keep, 0), 0))
		if told := w.Count(wire.MethodCdc) > before; told != wantNotice {
			t.Errorf("%s: the collectors are told: %v", state, told)
		}
		if p, err := c.Policies(bg, dir); err != nil || p.Snapshot.KeepFor != keep {
			t.Errorf("%s: the policy is %+v: %v", state, p.Snapshot, err)
		}
	}
	for _, keep := range []time.Duration{time.Hour, time.Minute} {
		check("new", keep, false)
	}
	put(t, c, dir, "f", nil)
	check("with a file", time.Hour, true)
	must(t, c.Unlink(bg, dir, "f", 0))
	check("with an old version", 0, true)
	collectAll(t, c)
	check("emptied", time.Hour, true) // a file that had a hard link here may follow its policy
}

// TestFreshPolicies: a mount need not refuse a change for seconds after somebody has allowed it.
func TestFreshPolicies(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	dir := mkdir(t, c, eggs.Root, "a")
	if p, err := c.Policies(bg, dir); err != nil || p.Files.Changeable {
		t.Fatal(p, err)
	}
	allow := &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}
	must(t, w.Client().SetPolicy(bg, eggs.Root, allow, 0))
	if p, err := c.FreshPolicies(bg, dir); err != nil || !p.Files.Changeable {
		t.Error("fresh:", p, err)
	}
	if p, err := c.Policies(bg, dir); err != nil || !p.Files.Changeable {
		t.Error("afterwards:", p, err)
	}
}
