package main

import (
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/loss"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
)

// TestDiscardLost: of a name's versions only the lost old ones go, also in removed directories and of hard links.
func TestDiscardLost(t *testing.T) {
	s := newSite(t, 0xa)
	v := s.attr("/v").ID
	s.put("f", "intact")
	for range 2 { // the second stays current
		s.putInBlocks("f")
		s.lose("f")
	}
	s.run(cli.ExitOK, "mkdir /v/d")
	removed, linked := s.attr("/v/d").ID, memcluster.Put(t, s.c, v, "linked", 50_000)
	s.w.LoseContent(s.c, memcluster.Put(t, s.c, removed, "gone", 50_000), true)
	s.w.LoseContent(s.c, linked, true)
	s.putInBlocks("moved")
	s.lose("moved")
	for _, line := range []string{"ln /v/linked /v/link", "mv /v/moved /v/new", "rm -r /v/d /v/linked /v/link"} {
		s.run(cli.ExitOK, line)
	}
	s.run(cli.ExitUsage, "gc --lost", "--yes")
	s.run(cli.ExitUsage, "gc --lost --yes /v")
	s.run(cli.ExitOK, "gc --lost --yes", "lost old version of /v/f (", "gone in directory "+removed.String(),
		"other files are still lost")
	s.attr("/v/new")
	s.run(cli.ExitOK, "undelete --lost /v/f")
	s.output("cat /v/f", "intact")
	s.run(cli.ExitOK, "rm /v/new")
	s.omits("gc --lost --yes", "still lost")
	survey, err := loss.NewSurvey(t.Context(), s.c)
	if err != nil || survey.Any() {
		t.Errorf("files are still lost; %v", err)
	}
}

// TestDiscardLostLeavesLinkedFile: a removed name does not take the file of another name with it.
func TestDiscardLostLeavesLinkedFile(t *testing.T) {
	s := newSite(t, 0xa)
	s.putInBlocks("f")
	s.lose("f")
	s.run(cli.ExitOK, "ln /v/f /v/link")
	s.run(cli.ExitOK, "rm /v/f")
	s.run(cli.ExitOK, "gc --lost --yes", "other files are still lost")
	if a := s.attr("/v/link"); a.Size == 0 || a.Links != 1 {
		t.Errorf("the remaining name has %+v", a)
	}
}

// TestDiscardLostLeavesProtected: named snapshots and object locks keep their versions, and the output says what to do.
func TestDiscardLostLeavesProtected(t *testing.T) {
	s := newSite(t, 0xa)
	v := s.attr("/v").ID
	s.putInBlocks("f")
	s.run(cli.ExitOK, "snapshot make /v old")
	s.lose("f")
	s.put("f", "new")
	s.run(cli.ExitPermission, "gc --lost --yes", `the snapshot old retains a version of "f"`, "remove the snapshots")
	s.run(cli.ExitOK, "snapshot remove /v old")
	s.run(cli.ExitOK, "gc --lost --yes", "lost old version of /v/f")

	lock := client.CreateOptions{ObjectLock: eggs.ObjectLock{Until: eggs.TimeOf(time.Now().Add(time.Hour))}}
	locked := testtree.Write(t.Context(), t, s.c, v, "locked", make([]byte, 50_000), lock)
	s.lose("locked")
	s.put("locked", "new")
	s.run(cli.ExitPermission, "gc --lost --yes", `a version of "locked" is protected`, "end of the object locks")
	versions, err := s.c.Versions(t.Context(), v, "locked")
	require.NoError(t, err)
	if !slices.ContainsFunc(versions, func(v client.Version) bool { return v.Target == locked }) {
		t.Errorf("the locked version is gone: %+v", versions)
	}
}
