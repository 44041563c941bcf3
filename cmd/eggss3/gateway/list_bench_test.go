package gateway

import (
	"fmt"
	"testing"

	"github.com/versity/versitygw/auth"
	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// BenchmarkList reads pages of 1000 keys: of one directory, and of as many directories as keys.
func BenchmarkList(b *testing.B) {
	g := gatewayTo(newWorld(b, memcluster.Config{}), "/")
	flat := makeBucket(b, g, "flat", auth.Account{})
	deep := makeBucket(b, g, "deep", auth.Account{})
	var all errgroup.Group
	all.SetLimit(64)
	for i := range 20000 {
		all.Go(func() error {
			put(b, g.c, flat, fmt.Sprintf("%06d", i), "")
			return nil
		})
	}
	for i := range 2000 {
		all.Go(func() error {
			a, err := g.c.Mkdir(bg, deep, fmt.Sprintf("%06d", i), client.CreateOptions{})
			require.NoError(b, err)
			put(b, g.c, a.ID, "file", "")
			return nil
		})
	}
	require.NoError(b, all.Wait())
	for name, q := range map[string]query{
		"flat":   {after: "010000", most: 1000},
		"deep":   {after: "000500/z", most: 1000},
		"groups": {after: "000500/z", most: 1000, delimiter: "/"},
	} {
		bucket := deep
		if name == "flat" {
			bucket = flat
		}
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				l, err := g.list(bg, bucket, q)
				if err != nil || l.count() != 1000 {
					b.Fatal(l.count(), err)
				}
			}
		})
	}
}
