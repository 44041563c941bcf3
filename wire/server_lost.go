package wire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
)

var errPeerLost = fmt.Errorf("the connection is lost: %w", context.Canceled)

// PeerLost reports whether a handler's context has ended with a connection that the peer has not closed. Unlike one
// that has exited, such a peer may only be stalled or partitioned.
func PeerLost(ctx context.Context) bool { return errors.Is(context.Cause(ctx), errPeerLost) }

// causeOfEnd returns the cause for the contexts of a connection that has failed with err.
func causeOfEnd(err error) error {
	for _, closed := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, closed) {
			return context.Canceled
		}
	}
	return errPeerLost
}
