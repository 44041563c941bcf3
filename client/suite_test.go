package client_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/memcluster"
)

// TestSuite runs the contract of client.API, which every implementation must keep, between two clients of one cluster.
func TestSuite(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	a, b := w.Client(), w.Client()
	for i, c := range fstest.Contracts {
		t.Run(c.Says, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(bg, time.Minute)
			defer cancel()
			d, err := a.Mkdir(ctx, eggs.Root, fmt.Sprint("suite-", i), client.CreateOptions{Mode: 0o755})
			must(t, err)
			c.Test(t, &fstest.Fixture{API: a, Other: b, Dir: d.ID, Ctx: ctx})
		})
	}
}
