package mirror

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRemovedBucket: what a gateway has left in a former source does not block a round or a rollback.
func TestRemovedBucket(t *testing.T) {
	onSites(t, func(a, b *site) {
		bucket := func(name string) {
			a.mkdir(name)
			a.mkdir(name + "/.eggss3-uploads")
			a.put(name+"/.eggss3-uploads/part", "x")
		}
		a.put("f", "x")
		bucket("old")
		b.round(b.start(b.config(a)))
		bucket("new")
		b.promote()
		require.NoError(b, b.c.Rmdir(b.Context(), b.root, "old"))
		a.follow("/")
		cfg := a.config(b)
		cfg.Rollback = true
		_, err := a.start(cfg).Round(a.Context())
		require.NoError(a, err)
		if got := list(a.T, a.live()); got["f"] == nil || got["old"] != nil || got["new"] != nil {
			a.Errorf("the replica has %v", got)
		}
	})
}

// TestInheritedFilesTag: each copy has the effective tag files of its directory, also where that comes from above the
// source's root, or from the default of a volume that becomes a plain directory.
func TestInheritedFilesTag(t *testing.T) {
	onSites(t, func(a, b *site) {
		ctx := a.Context()
		top := memcluster.Mkdir(a, a.c, eggs.Root, "top")
		require.NoError(a, a.c.SetPolicy(ctx, memcluster.MakeVolume(a, a.c, top, "sub", nil), nil, client.TagFiles))
		cfg := b.config(a)
		cfg.Source = a.c
		m := b.start(cfg)
		require.NoError(b, m.replica.w.Update(ctx, func(m *wire.Mirror) { m.SourcePath = "/top" }))
		for _, changeable := range []bool{true, false} {
			tags := &wire.Policies{Files: &wire.FilesPolicy{Changeable: changeable}}
			require.NoError(a, a.c.SetPolicy(ctx, eggs.Root, tags, 0))
			b.round(m)
			for p, want := range map[string]bool{"": changeable, "sub": false} {
				if got, err := b.c.FreshPolicies(ctx, b.id(p)); err != nil || got.Files.Changeable != want {
					b.Fatalf("%q is changeable: %v, want %v; error: %v", p, got.Files.Changeable, want, err)
				}
			}
			if report, err := Verify(ctx, cfg, nil); err != nil || report.Differences > 0 {
				b.Fatalf("Verify: %+v, %v", report, err)
			}
		}
	})
}
