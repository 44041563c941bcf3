package cli

import (
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"testing"

	"eggsfs/eggs"
)

// TestCopyEndsEarly: a copy ends early only if the remaining files would fail too.
func TestCopyEndsEarly(t *testing.T) {
	silent := eggs.E("", eggs.Unavailable, "")
	for say, x := range map[string]struct {
		errs []error
		ends bool
	}{
		"some files":      {[]error{eggs.NotExist, fs.ErrPermission, eggs.Corrupt}, false},
		"a full disk":     {[]error{fmt.Errorf("write: %w", syscall.ENOSPC)}, true},
		"a full cluster":  {[]error{eggs.NoSpace}, true},
		"no disks":        {slices.Repeat([]error{eggs.BadDisk}, maxUnreachable), true},
		"a dead cluster":  {slices.Repeat([]error{silent}, maxUnreachable), true},
		"some dead nodes": {slices.Repeat(append(slices.Repeat([]error{silent}, maxUnreachable-1), nil), 3), false},
	} {
		ctx, f := FailuresIn(t.Context())
		f.Out = io.Discard
		for _, err := range x.errs {
			f.Add(ctx, err)
		}
		if ends := f.Ended(ctx); ends != x.ends || ExitCode(f.End(ctx, 1, nil)) == ExitOK {
			t.Errorf("%s: the copy ends: %v", say, ends)
		}
	}
}
