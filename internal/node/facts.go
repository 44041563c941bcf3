package node

import (
	"context"

	"eggsfs/wire"
)

// record changes one durable fact.
func (n *Node) record(ctx context.Context, r *wire.CdcRequest) error {
	_, err := n.client.CDC(ctx, r)
	return err
}

// queryFacts reads the facts from the coordinator's leader, which sends only what has changed since the last call. The
// result is read-only.
func (n *Node) queryFacts(ctx context.Context) (*wire.Facts, error) {
	return n.router.fetched.Fetch(ctx, n.client.QueryCDC)
}
