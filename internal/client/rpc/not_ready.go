package rpc

import (
	"errors"
	"slices"
	"strings"
	"syscall"

	"eggsfs/internal/display"
	"eggsfs/internal/errkind"
)

// NotReadyError says why none of a client's addresses has sent a cluster map. Its text has a line for each address.
type NotReadyError struct {
	addrs  []string
	causes []error // by address; nil if no attempt has ended in time
	last   error   // of the last complete round; it has the Kind
}

// Error begins with a summary.
func (e *NotReadyError) Error() string {
	lines := []string{"no node answers at any address:"}
	for i, cause := range e.causes {
		if cause == nil { // it may not have had its turn
			lines = append(lines, "  "+e.addrs[i]+" was not reached before the timeout")
			continue
		}
		if !errkind.IsSilence(cause) {
			lines[0] = "no node is ready:"
		}
		lines = append(lines, "  "+display.Failure(e.addrs[i], cause))
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns the failure of one address.
func (e *NotReadyError) Unwrap() error { return e.last }

// IsNodeMissing reports whether nothing runs at one of the addresses, and no other one may just be slow to answer.
func (e *NotReadyError) IsNodeMissing() bool {
	isRefused := func(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }
	mayBeSlow := func(err error) bool {
		hasAnswered := err != nil && !errkind.IsSilence(err)
		return !hasAnswered && !isRefused(err)
	}
	return slices.ContainsFunc(e.causes, isRefused) && !slices.ContainsFunc(e.causes, mayBeSlow)
}
