// Package blocks maintains the blocks of finished files: it erases, recovers and replaces them, and writes spans again
// in other layouts. It does not look for work: packages gc and repair do.
package blocks

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// Client adds the maintenance of blocks to a client.
type Client struct{ client.Operator }

// New returns the block maintenance of a client.
func New(c client.Operator) *Client { return &Client{c} }

// Operator is the part of a Client that garbage collection and repair need.
type Operator interface {
	client.Operator
	EraseBlock(ctx context.Context, c *wire.Certificate) (*wire.Proof, error)
	RecoverBlocks(ctx context.Context, b *client.BlockSpan, want []int) (*Recovered, error)
	ReplaceBlocks(ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, avoid []eggs.DiskID) error
	ReplaceBlocksOn(ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, disks []eggs.DiskID) error
	Widen(ctx context.Context, b *client.BlockSpan) error
}

// OperatorOf is New, unless c brings its own disks, as a simulated client does.
func OperatorOf(c client.Operator) Operator {
	if simulated, ok := c.(Operator); ok {
		return simulated
	}
	return New(c)
}
