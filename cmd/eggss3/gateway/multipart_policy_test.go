package gateway

import (
	"reflect"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestUploadPolicy: parts were stored by the policy of the bucket, not by that of their key's directory.
func TestUploadPolicy(t *testing.T) {
	u := newUploads(t)
	span := func(p uint32) *wire.SpanPolicy {
		return &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 32 << 20, D: 1, P: p}}}
	}
	outer := memcluster.Mkdir(t, u.c, u.dir, "outer")
	inner := memcluster.Mkdir(t, u.c, outer, "inner")
	u.must(u.c.SetPolicy(u.ctx, outer, &wire.Policies{
		Span: span(1), Stripe: &wire.StripePolicy{CellSize: 64 << 10}, Inline: &wire.InlinePolicy{MaxSize: 100},
	}, 0))
	u.must(u.c.SetPolicy(u.ctx, inner, &wire.Policies{Span: span(3)}, 0))
	for key, dir := range map[string]eggs.InodeID{"a": u.dir, "outer/a": outer, "outer/inner/new/a": inner} {
		up, err := u.upload(u.ctx, "bkt", key, u.begin(key))
		u.must(err)
		got, err := u.c.FreshPolicies(u.ctx, up.dir)
		u.must(err)
		want, err := u.c.FreshPolicies(u.ctx, dir)
		u.must(err)
		if want.Snapshot = (eggs.SnapshotPolicy{}); !reflect.DeepEqual(got, want) {
			t.Errorf("the parts of %s have %+v, want %+v", key, got, want)
		}
	}
}
