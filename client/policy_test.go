package client_test

import (
	"testing"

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
