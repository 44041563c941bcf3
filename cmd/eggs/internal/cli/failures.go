package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// maxUnreachable is how many things may fail one after the other because no node answers, each after --timeout, or
// because disks are away, before the rest is abandoned: more than run concurrently.
const maxUnreachable = 64

// Failures prints what went wrong with some of many things as soon as it does: a list of all could fill the memory.
type Failures struct {
	Out  io.Writer       // default: standard error
	user context.Context // ends when the user interrupts
	Stop context.CancelCauseFunc

	mu     sync.Mutex
	n      int
	first  error
	some   bool  // something succeeded
	full   error // set once there is no space left
	silent int   // failures in a row because no node answered
}

// FailuresIn returns failures, and a context for the work that is canceled when the remaining work would fail too.
func FailuresIn(ctx context.Context) (context.Context, *Failures) {
	work, stop := context.WithCancelCause(ctx)
	return work, &Failures{user: ctx, Stop: stop}
}

// Add prints an error, unless the work has ended and the error is a consequence of that.
func (f *Failures) Add(ctx context.Context, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		f.some, f.silent = true, 0
		return
	}
	if ctx.Err() != nil {
		return
	}
	if errors.Is(err, client.ErrSnapshotRemoved) {
		f.Stop(err)
		return
	}
	f.first = cmp.Or(f.first, err)
	if f.n++; isNoSpace(err) {
		f.full = cmp.Or(f.full, err) // running copies continue, since their space may be allocated
		return
	}
	f.printLocked("eggs: " + UserMessage(err))
	switch eggs.KindOf(err) {
	case eggs.Unavailable, eggs.Timeout, eggs.NotLeader, eggs.BadDisk:
		if f.silent++; f.silent >= maxUnreachable {
			f.Stop(err)
		}
	default:
		f.silent = 0
	}
}

// isNoSpace reports whether the remaining files would fail with the same error.
func isNoSpace(err error) bool {
	switch eggs.KindOf(err) {
	case eggs.NoSpace, eggs.Quota:
		return true
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EROFS)
}

// Ended reports whether no more work should be started.
func (f *Failures) Ended(ctx context.Context) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return ctx.Err() != nil || f.full != nil
}

// Print prints a message between the errors.
func (f *Failures) Print(line string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.printLocked(line)
}

func (f *Failures) printLocked(line string) {
	fmt.Fprintln(display.NewWriter(cmp.Or[io.Writer](f.Out, os.Stderr)), line)
}

// End ends the work, whose context is ctx, and returns the error of all of it. places is the number of starting points,
// and missing has the errors of those that were not found. What was printed is not printed again.
func (f *Failures) End(ctx context.Context, places int, missing []error) error {
	defer f.Stop(nil)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.user.Err() != nil:
		return plainError{"interrupted", f.user.Err()}
	case errors.Is(context.Cause(ctx), client.ErrSnapshotRemoved):
		return context.Cause(ctx)
	case ctx.Err() != nil:
		return PartlyError{context.Cause(ctx)}
	case f.full != nil:
		return PartlyError{f.full}
	case f.n > 0 && len(missing) > 0:
		return PartlyError{errors.Join(missing...)}
	case f.n > 0 && !f.some:
		return CodeError{ExitCode(f.first)}
	case f.n > 0:
		return CodeError{ExitPartly}
	}
	return AllOf(places, missing)
}
