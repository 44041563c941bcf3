package client

import (
	"log/slog"

	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// Connection has the parts of a client on which the packages for administration build: blocks, cut, keys, mirrors and
// peers in internal/client.
type Connection struct {
	RPC           *rpc.Client
	Blocks        *blockio.Client
	Registrations *registration.Table
	Key           *auth.Key    // nil if Options.Dial handles TLS
	KeyFile       *rpc.KeyFile // nil unless Open made the client
	Network       wire.Network
	Logger        *slog.Logger
	Random        func() uint64
	ProcessID     uint64 // by which the nodes know this program; 0 unless Open made the client
}

// Connection returns these parts. They end with the client.
func (c *Client) Connection() Connection {
	return Connection{
		RPC: c.rpc, Blocks: c.blocks, Registrations: c.registrations, Key: c.o.Key, KeyFile: c.keyFile,
		Network: c.o.Network, Logger: c.log, Random: c.o.Random, ProcessID: c.o.process.GetId(),
	}
}
