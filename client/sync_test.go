package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
)

// A Sync that gives up names the changes that are still pending, so that a mount can say what its shutdown loses.
func TestSyncNamesPendingChanges(t *testing.T) {
	c := &Client{}
	c.o.Timeout, c.behind = time.Hour, newBehind(c)
	for i := range 25 {
		c.behind.all[&late{what: fmt.Sprint("create f", i), dir: eggs.Root, since: time.Unix(int64(i), 0)}] = struct{}{}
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
