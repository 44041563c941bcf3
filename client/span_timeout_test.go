package client_test

import (
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
)

// TestTimeoutsAreNoLackOfSpace: a writer that had given up on empty disks reported that they had no space.
func TestTimeoutsAreNoLackOfSpace(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, _ := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		for _, d := range w.Disks() {
			d.Stall(true)
			defer d.Stall(false)
		}
		err := writeFile(w.ClientWith(client.Options{Timeout: time.Minute}), "f", content(50_000))
		wantKind(t, err, eggs.BadDisk)
		if text := err.Error(); strings.Contains(text, "no space") || !strings.Contains(text, "did not answer") {
			t.Error(text)
		}
	})
}
