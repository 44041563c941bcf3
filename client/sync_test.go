package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
)

// A Sync that gives up names the changes that are still pending, so that a mount can say what its shutdown loses.
func TestSyncNamesPendingChanges(t *testing.T) {
	c := &Client{log: slog.New(slog.DiscardHandler), o: Options{Timeout: time.Hour}}
	b := newWriteBehind(&leased{c: c})
	c.meta = namespace{b}
	for i := range 25 {
		b.all[&pendingOp{what: fmt.Sprint("create f", i), dir: eggs.Root, since: time.Unix(int64(i), 0)}] = struct{}{}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := c.Sync(ctx)
	first := fmt.Sprintf(": create f0 in directory %v, create f1 ", eggs.Root)
	if !errors.Is(err, eggs.Canceled) || !strings.Contains(err.Error(), first) ||
		!strings.HasSuffix(err.Error(), "and 5 more") {
		t.Fatalf("Sync: %v", err)
	}
}
