package gateway

import (
	"os"
	"sync"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// world is a cluster in memory, as a gateway's key sees it.
type world struct {
	*memcluster.World
	root     eggs.InodeID          // of the volume, if the key is confined
	operator func() *client.Client // has the cluster key
}

// newWorld starts a cluster. With EGGS_TEST_VOLUME=1 its clients are confined to a volume.
func newWorld(t testing.TB, cfg memcluster.Config) *world {
	w := newUnconfined(t, cfg)
	if os.Getenv("EGGS_TEST_VOLUME") != "" {
		w.root = memcluster.MakeVolume(t, w.operator(), eggs.Root, "volume", nil)
	}
	return w
}

func newUnconfined(t testing.TB, cfg memcluster.Config) *world {
	w := memcluster.New(t, cfg)
	return &world{w, eggs.Root, sync.OnceValue(w.Client)}
}

func (w *world) Client() *client.Client { return w.ClientWith(client.Options{}) }

func (w *world) ClientWith(o client.Options) *client.Client {
	if w.root != eggs.Root {
		return w.ConfinedClient(w.root, o)
	}
	return w.World.ClientWith(o)
}
