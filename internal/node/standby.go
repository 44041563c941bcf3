package node

import (
	"cmp"
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/node/web"
)

// Standby takes the place of a node until ctx ends: /healthz succeeds, and /readyz fails. It does not open the data
// directory, so that a restore or an export can run in the same container. cfg has been validated.
func Standby(ctx context.Context, cfg Config) error {
	const why = "the node is stopped, because of --standby"
	if addr := cmp.Or(cfg.HTTP, DefaultHTTP); addr != "off" {
		ln, err := cfg.Network.Listen(addr)
		if err != nil {
			return &eggs.Error{Op: "node.Standby", Name: addr, Kind: eggs.IO, Err: err}
		}
		server := web.Listen(ln, cfg.Logger)
		defer server.Close()
		server.SetWaiting(why)
	}
	cfg.Logger.Warn(why)
	<-ctx.Done()
	return nil
}
