// Package views serves whole groups to checks and backups. It pins the state of a node's replicas for as long as a
// caller needs it, and streams surveys, copies and checksums of that state. It bounds the number and the age of pins,
// and the number of groups that are read at a time.
//
// It does not choose states that are consistent with each other: package cut does that, in the caller.
package views

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/spill"
)

// Replicas are the replicas of a node.
type Replicas interface {
	// Group returns the replica of a group, or nil if the node has none.
	Group(eggs.GroupID) *raftgroup.Group
	// NotHere returns the error for a group of which the node has no replica.
	NotHere(eggs.GroupID) error
	// FlushHolders has the holders of a shard's leases commit the changes that they have acknowledged.
	FlushHolders(ctx context.Context, shard uint32) error
}

// Config is what a Server needs of its node.
type Config struct {
	Replicas     Replicas
	Temp         spill.Config // for the sorts of a survey
	ShortOfSpace func() bool  // for log and state; pins expire sooner then
}

// Server answers the requests that read whole groups. Its exported methods are stream handlers of a wire.Server.
type Server struct {
	cfg     Config
	ctx     context.Context // all pins end with it
	readers chan struct{}   // holds a token for each group that is being read through
	pins    pinnedViews
}

// NewServer returns a server whose pins are released when ctx ends.
func NewServer(ctx context.Context, cfg Config) *Server {
	return &Server{cfg: cfg, ctx: ctx, readers: make(chan struct{}, maxReaders)}
}
