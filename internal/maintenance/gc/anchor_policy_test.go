package gc_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

func (l linked) keep(dir eggs.InodeID, d time.Duration) {
	l.Helper()
	require.NoError(l, l.c.SetPolicy(bg, dir, keepFor(d), 0))
}

func (l linked) overwrite() { memcluster.Put(l, l.c, l.anchor, eggs.AnchorName, sharedSize) }

// retains checks how many old versions a collection leaves in the anchor.
func (l linked) retains(want int) {
	l.Helper()
	collect(l, l.c)
	versions, err := l.c.AllVersions(bg, l.anchor, eggs.AnchorName)
	require.NoError(l, err)
	if got := len(versions) - 1; got != want {
		l.Fatalf("%d old versions are retained, want %d", got, want)
	}
}

// TestLastLinkRetainsByDirectory: a file that was linked under snapshot=0 retained no replaced version, also after its
// only name had moved to a directory that retains them.
func TestLastLinkRetainsByDirectory(t *testing.T) {
	withLinked(t, 0, func(l linked) {
		l.keep(l.a, 0)
		kept := memcluster.Mkdir(l, l.c, eggs.Root, "kept")
		l.keep(kept, time.Hour)
		require.NoError(l, l.c.Unlink(bg, l.b, "y", 0))
		l.retains(0)
		require.NoError(l, l.c.Rename(bg, l.a, "x", kept, "x", false))
		l.overwrite()
		l.retains(1)
		l.keep(kept, 3*time.Hour)
		time.Sleep(2 * time.Hour)
		l.retains(1)
		l.keep(kept, time.Hour)
		l.retains(0)
	})
}

// TestLinksRetainByLongestPolicy: any directory with a name retains a version. It goes on doing so when the name has
// left, but does not retain later ones.
func TestLinksRetainByLongestPolicy(t *testing.T) {
	for name, leave := range map[string]func(linked) error{
		"removed": func(l linked) error { return l.c.Unlink(bg, l.b, "y", 0) },
		"moved":   func(l linked) error { return l.c.Rename(bg, l.b, "y", l.a, "y", false) },
	} {
		t.Run(name, func(t *testing.T) {
			withLinked(t, 0, func(l linked) {
				l.keep(l.b, time.Hour)
				l.retains(1)
				require.NoError(l, leave(l))
				shown, err := l.c.AllVersions(bg, l.anchor, eggs.AnchorName)
				if err != nil || time.Duration(shown[0].Until-shown[0].To) != time.Hour {
					l.Errorf("the versions are shown as %+v, %v; want the first for an hour", shown, err)
				}
				time.Sleep(50 * time.Minute)
				l.overwrite()
				l.retains(2) // the oldest goes first
				time.Sleep(20 * time.Minute)
				l.retains(0)
			})
		})
	}
}

// TestCollectionBeforeLinkIsReported: a released client moves a link to a directory that retains more, and does not
// tell the anchor. The collector comes before the usage reporter.
func TestCollectionBeforeLinkIsReported(t *testing.T) {
	withLinked(t, 0, func(l linked) {
		kept := memcluster.Mkdir(l, l.c, eggs.Root, "kept")
		l.keep(kept, time.Hour)
		l.w.MoveAsReleased(l.b, "y", kept, "y")
		l.retains(1)
		_, err := usage.NewReporter(usage.Config{Client: l.c}).Round(bg)
		require.NoError(l, err)
		l.retains(1)
		time.Sleep(2*time.Hour + client.PolicyKeep)
		l.retains(0)
	})
}

// TestOwnPolicyEndsWithLinks: the tag of a file with several names still retains what was replaced under it.
func TestOwnPolicyEndsWithLinks(t *testing.T) {
	withLinked(t, 0, func(l linked) {
		l.keep(l.anchor, time.Hour)
		require.NoError(l, l.c.Unlink(bg, l.b, "y", 0))
		l.retains(1)
		if err := l.c.SetPolicy(bg, l.anchor, keepFor(0), 0); eggs.KindOf(err) != eggs.NotDir {
			l.Errorf("a tag for a file with one name: %v, want Kind NotDir", err)
		}
		time.Sleep(2 * time.Hour)
		l.overwrite()
		l.retains(0)
	})
}

// TestThinningKeepsFormerPolicy: a file is written just before and after a name leaves its directory. Thinning removed
// the version in between, so that the one before seemed to be replaced too late for that directory's policy.
func TestThinningKeepsFormerPolicy(t *testing.T) {
	withLinked(t, 0, func(l linked) {
		l.retains(0)
		l.keep(l.b, 30*24*time.Hour)
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(61 * time.Second)))
		e, err := l.c.Lookup(bg, l.anchor, eggs.AnchorName)
		require.NoError(l, err)
		x := &changes{t: l.T, c: l.c, dir: l.anchor, name: eggs.AnchorName, all: []changed{{id: e.Target}}}
		x.replace(1, true)
		require.NoError(l, l.c.Unlink(bg, l.b, "y", 0))
		x.replace(1, true)
		for range 2 {
			time.Sleep(eggs.ThinAfter + time.Minute)
			l.retains(2)
		}
	})
}
