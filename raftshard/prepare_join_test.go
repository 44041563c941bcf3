package raftshard

import (
	"errors"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// clientKey is the guard of a key with the role client.
type clientKey struct{}

func (clientKey) Allow(wire.Method, []byte) error { return nil }

func snapshotPolicyVerb(p *wire.SnapshotPolicy) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SetPolicy{SetPolicy: &wire.SetPolicy{
		Dir: uint64(eggs.Root), Policies: &wire.Policies{Snapshot: p},
	}}}
}

var (
	constructVerb = &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}}
	scrapVerb     = &wire.Verb{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{}}}
)

// joinBench returns a shard with one file, and the verb that joins it to the file that was constructed last.
func joinBench(t *testing.T) (*bench, *wire.JoinFile) {
	b := newBench(t)
	id := b.do(t, b.create(t, "part", []byte("content"))...).Results[0].GetConstructed().Id
	return b, &wire.JoinFile{Dir: uint64(eggs.Root), Name: "part", Target: id}
}

// TestJoinRespectsSnapshotPolicy: a client key could destroy any file at once, by JoinFile and Scrap.
func TestJoinRespectsSnapshotPolicy(t *testing.T) {
	const root = uint64(eggs.Root)
	link := func(dir, follows uint64) *wire.Verb {
		return &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{Dir: dir, Name: "whole", Follows: follows}}}
	}
	type verbs = []*wire.Verb
	keeps := &wire.SnapshotPolicy{KeepForNs: 1e12}
	for _, c := range []struct {
		name     string
		policy   *wire.SnapshotPolicy
		after    verbs
		operator bool
		want     eggs.Kind
	}{
		{name: "scrapped", policy: keeps, after: verbs{scrapVerb}, want: eggs.Permission},
		{name: "left to expire", policy: keeps, want: eggs.Permission},
		{name: "versions are kept", policy: &wire.SnapshotPolicy{KeepVersions: 1}, want: eggs.Permission},
		{name: "the policy is inherited", want: eggs.Permission},
		{name: "another file is linked", policy: keeps, after: verbs{constructVerb, link(root, 0)}, want: eggs.Permission},
		{name: "linked in another directory", policy: keeps, after: verbs{link(root+256, 0)}, want: eggs.Permission},
		{name: "linked as a change of a file", policy: keeps, after: verbs{link(root, 7)}, want: eggs.Permission},
		{name: "scrapped and linked", policy: keeps, after: verbs{scrapVerb, link(root, 0)}, want: eggs.Expired},
		{name: "linked in the same request", policy: keeps, after: verbs{link(root, 0)}},
		{name: "nothing is kept", policy: &wire.SnapshotPolicy{}},
		{name: "by an operator", policy: keeps, operator: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			b, join := joinBench(t)
			b.do(t, snapshotPolicyVerb(c.policy))
			ctx := t.Context()
			if !c.operator {
				ctx = wire.WithGuard(ctx, clientKey{})
			}
			index := b.g.mem.Index()
			all := append(verbs{constructVerb, {Verb: &wire.Verb_JoinFile{JoinFile: join}}}, c.after...)
			r, err := b.s.Do(ctx, b.request(all...))
			if rejected := c.want == eggs.Permission; rejected && eggs.KindOf(err) != c.want ||
				!rejected && (err != nil || eggs.Kind(r.Error.GetKind()) != c.want) {
				t.Fatalf("got %v, %v; want kind %q", r.GetError().AsError(), err, c.want)
			}
			if c.want == eggs.Permission && b.g.mem.Index() != index {
				t.Error("the request was proposed, so an older replica would apply it")
			}
		})
	}
}

// TestJoinAtNewLeader: a leader that has not applied the directory's policy yet must not refuse the join.
func TestJoinAtNewLeader(t *testing.T) {
	b, join := joinBench(t)
	g := &laggingGroup{soloGroup: b.g}
	b.s.group = g
	before := b.g.mem.View()
	defer before.Close()
	b.do(t, snapshotPolicyVerb(&wire.SnapshotPolicy{}))
	ctx := wire.WithGuard(t.Context(), clientKey{})
	req := b.request(constructVerb, &wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: join}})
	g.old, g.silent = before, true
	if r, err := b.s.Do(ctx, req); !errors.Is(err, eggs.Unavailable) {
		t.Fatalf("without a majority: %v, %v", r, err)
	}
	g.silent = false
	if r, err := b.s.Do(ctx, req); err != nil || r.Error != nil {
		t.Fatal(err, r.GetError().AsError())
	}
}
