package private

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/load"
	"eggsfs/wire"
)

// Connections is what the nodes say about their clients.
type Connections struct {
	ByNode     map[eggs.NodeID]*wire.ListClientsReply
	Unanswered map[eggs.NodeID]error
}

// Load are the private methods of a *client.Client for "eggs top".
type Load interface {
	// TakeMeter returns the meter whose counts the client reports. From then on only the caller counts.
	TakeMeter() *load.Meter
	// ListLoad returns the other clients' connections with their load. Kind Permission without the cluster key.
	ListLoad(ctx context.Context) (Connections, error)
}

// LoadOf returns these methods, or nil if c is no *client.Client and embeds none.
func LoadOf(c any) Load {
	client, ok := c.(Client)
	if !ok {
		return nil
	}
	l, _ := client.methods().(Load)
	return l
}
