package attribution_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// TestActorsAndVolumes: as in a gateway, one client works for two actors in two volumes.
func TestActorsAndVolumes(t *testing.T) {
	for _, lease := range []bool{false, true} {
		bubble.Run(t, func(t *testing.T) {
			w := memcluster.New(t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")})
			admin, key := w.Client(), filepath.Join(t.TempDir(), "key")
			ann := memcluster.MakeVolume(t, admin, eggs.Root, "ann", nil)
			bob := memcluster.MakeVolume(t, admin, eggs.Root, "bob", nil)
			memcluster.Put(t, admin, ann, "f", 3000)
			require.NoError(t, w.Key.Create(key))
			c, err := client.Open(t.Context(), client.Config{
				Addrs: []string{w.Nodes[0].Addr}, KeyFile: key, Network: w.Network, Lease: lease,
			})
			require.NoError(t, err)
			defer c.Close()

			ctx := actor.With(t.Context(), actor.Actor{Job: "reader"})
			e, err := c.Lookup(ctx, ann, "f")
			require.NoError(t, err)
			r, err := c.Open(ctx, e.Target)
			require.NoError(t, err)
			_, err = r.ReadAt(make([]byte, 2000), 0)
			require.NoError(t, err)
			require.NoError(t, r.Close())

			f, err := c.Create(actor.With(t.Context(), actor.Actor{Job: "writer"}), bob, "g", client.CreateOptions{})
			require.NoError(t, err)
			_, err = f.Write(make([]byte, 5000))
			require.NoError(t, err)
			_, err = f.Close(t.Context())
			require.NoError(t, err)

			meter, got := c.TakeMeter(), map[eggs.InodeID]string{}
			for _, row := range meter.Report().GetRows() {
				if row.Actor.Program == "" && row.Ops > 0 { // the others are the client's own
					got[eggs.InodeID(row.Volume)] += fmt.Sprint(row.Actor.Job, " ", row.ReadBytes, row.WrittenBytes)
				}
			}
			if want := map[eggs.InodeID]string{ann: "reader 2000 0", bob: "writer 0 5000"}; !maps.Equal(got, want) {
				t.Errorf("with leases %v: got %v, want %v", lease, got, want)
			}

			memcluster.Put(t, c, bob, "h", 1)
			for _, row := range meter.Report().GetRows() {
				if row.WrittenBytes > 0 {
					t.Errorf("the client still counts after a mount has taken its meter: %v", row)
				}
			}
		})
	}
}
