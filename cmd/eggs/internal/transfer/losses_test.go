package transfer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/testing/require"
)

// TestLossesByCause: an attribute that all files lost was printed for each, and hid the files that were not copied.
func TestLossesByCause(t *testing.T) {
	s := newScene(t)
	for i := range 8 {
		name := fmt.Sprint("src/f", i)
		s.must(file(name, "a", 0o644), setTimes(name, 1, int64(1e10+i)), os.Link(name, fmt.Sprint("outside", i)))
	}
	s.must(file("src/a/.snapshot", "", 0o644), file("src/b/.snapshot", "", 0o644))
	const paths = ": /src/f0, /src/f1, /src/f2, /src/f3, /src/f4 and 3 more"
	s.wantErrors(s.copy("put", "src", "/", false), "a/.snapshot", "b/.snapshot",
		"8 files: not preserved: modification time (the destination stores another value)"+paths,
		"8 files: not preserved: link count (the source has names outside of the copy)"+paths)
}

// TestManyCauses: a loss is still reported when the table of causes is full, and after an interruption.
func TestManyCauses(t *testing.T) {
	var r results
	var c copier
	c.Failures = &r
	ctx, interrupt := context.WithCancel(t.Context())
	for i := range maxCauses + 2 {
		var lost fsnode.Losses
		lost.Add(fsnode.XattrName(fmt.Sprint("user.", i)), errors.New("too large"))
		c.report(ctx, "/f", lost)
	}
	interrupt()
	c.reportLosses(ctx)
	if lines := strings.Count(fmt.Sprintln(r.err), "\n"); lines != maxCauses+2 || len(c.losses.byCause) != maxCauses {
		t.Errorf("%d errors, of which %d were in the table", lines, len(c.losses.byCause))
	}
}

// TestSkippedXattrs: only the label of SELinux and Lustre's own attributes are skipped, by the copy and by its
// verification. Any other is an error, which the verification does not repeat.
func TestSkippedXattrs(t *testing.T) {
	for name, skipped := range map[string]bool{
		"security.selinux": true, "trusted.lov": true, "trusted.lma": true, "lustre.lov": true,
		"security.capability": false, "security.NTACL": false, "system.nfs4_acl": false, "trusted.lover": false,
		"trusted.overlay.opaque": false,
	} {
		have, want := &fsnode.Attrs{Path: "/f"}, &fsnode.Attrs{Xattrs: map[string][]byte{name: {1}}}
		if differs := len(attrDifferences(have, want)) > 0; differs == skipped {
			t.Errorf("%s: the copy differs: %v", name, differs)
		}
		c := comparison{copy: &copier{}}
		if differences := c.compareAttrs(t.Context(), have, want); len(differences) > 0 {
			t.Errorf("%s: the verification says for each file %q", name, differences)
		}
		errs := c.copy.losses.unreported()
		if skipped {
			require.NoError(t, errors.Join(errs...))
		} else if len(errs) != 1 {
			t.Errorf("%s: the errors are %v", name, errs)
		}
		if c.failed.Load() == skipped || (c.skipped.Load() == 1) != skipped {
			t.Errorf("%s: failed is %v, and %d are skipped", name, c.failed.Load(), c.skipped.Load())
		}
	}
}

// TestVerifyCountsKnownLosses: the verification printed a line for each file that had lost its owner.
func TestVerifyCountsKnownLosses(t *testing.T) {
	c := comparison{copy: &copier{}}
	var lost fsnode.Losses
	lost.AddValue("owner", "7", errors.New("not permitted"))
	c.copy.report(t.Context(), "/f0", lost)
	c.copy.losses.unreported()
	for i := range 3 {
		got := c.compareAttrs(t.Context(), &fsnode.Attrs{Path: fmt.Sprint("/f", i)}, &fsnode.Attrs{UID: 7, GID: 8})
		if len(got) != 1 || got[0] != "group is 0, not 8" {
			t.Errorf("the differences of one file are %q", got)
		}
	}
	const want = "3 files: not preserved: owner (--verify finds a difference): /f0, /f1, /f2"
	if err := errors.Join(c.copy.losses.unreported()...); err == nil || err.Error() != want || !c.failed.Load() {
		t.Errorf("the summary is %v, and failed is %v", err, c.failed.Load())
	}
}
