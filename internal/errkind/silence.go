package errkind

import (
	"errors"
	"io"
	"net"

	"eggsfs/eggs"
)

// IsSilence reports whether a connection has failed without an answer from the peer. A peer's refusal is an answer.
func IsSilence(err error) bool {
	_, isOfNetwork := errors.AsType[net.Error](err) // an errno and a context's deadline are, too
	return isOfNetwork || errors.Is(err, io.EOF) || errors.Is(err, eggs.Timeout)
}
