package treesync

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/model/policytags"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

func (s *site) setTags(dir eggs.InodeID, tags ...string) {
	s.Helper()
	p, cleared, limits, err := policytags.Parse(tags)
	require.NoError(s, err)
	p.Quota = limits.Over(nil)
	require.NoError(s, s.c.SetPolicy(s.Context(), dir, p, cleared))
}

// TestRestoredPoliciesCostNoRescan: each restored directory with a retention made all garbage collectors revisit every
// directory of the cluster that retains anything.
func TestRestoredPoliciesCostNoRescan(t *testing.T) {
	onSite(t, func(s *site) {
		lastNotice := func() int64 {
			ans, err := s.c.QueryCDC(s.Context(), &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
			require.NoError(s, err)
			return ans.GetFacts().GetPolicies()
		}
		dir := memcluster.Mkdir(s, s.c, s.root, "d")
		s.put(dir, "f", "text", plain)
		s.setTags(dir, "snapshot=7d")
		old, before := s.snapshot(), lastNotice()
		require.NoError(s, s.c.Unlink(s.Context(), dir, "f", 0))
		require.NoError(s, s.c.Rmdir(s.Context(), s.root, "d"))
		_, failures := s.restore(old)
		s.expect("failures", failures)
		if s.attr("d").Policies.GetSnapshot() == nil || before == 0 || lastNotice() != before {
			s.Errorf("policies %v; the collectors' notice was %d, and is %d", s.attr("d").Policies, before, lastNotice())
		}
	})
}

func (s *site) attr(p string) *client.Attr {
	s.Helper()
	a, err := s.c.Walk(s.Context(), "/t/"+p)
	require.NoError(s, err)
	return &a
}

func (s *site) storage(p string) summary {
	s.Helper()
	sum, err := summarize(s.Context(), s.c, s.attr(p))
	require.NoError(s, err)
	return sum
}

// TestRestoreAfterTampering: the files were encoded again without parity, retention stayed off, and small files needed
// free space.
func TestRestoreAfterTampering(t *testing.T) {
	onSite(t, func(s *site) {
		dir, careful := memcluster.Mkdir(s, s.c, s.root, "d"), memcluster.Mkdir(s, s.c, s.root, "careful")
		s.setTags(dir, "snapshot=30d")
		s.setTags(careful, "snapshot=1d+3", "span=1MiB:2+1")
		content := map[string]string{"small": strings.Repeat("s", 40_000), "large": strings.Repeat("l", 300_000)}
		content["same"] = content["large"]
		was := map[string]summary{}
		for name, text := range content {
			s.put(dir, name, text, plain)
			was[name] = s.storage("d/" + name)
		}
		old := s.snapshot()
		s.setTags(dir, "span=32MiB:1+0", "snapshot=0", "quota=1TiB")
		s.setTags(careful, "snapshot=7d", "span=inherit")
		for name := range content {
			s.put(dir, name, map[string]string{"same": content["same"]}[name], plain)
		}
		s.w.SetFull(s.c, true)
		var noted []string
		_, failures := s.apply(s.diff(s.snapshot(), old), Destination{s.c, eggs.Root, "t"}, ApplyOptions{
			PolicyDiffers: func(d PolicyDifference) { noted = append(noted, fmt.Sprint(d)) },
		})
		s.expect("failures", failures)
		s.expectTree("the restored tree", Tree{s.c, s.root}, describe(s.T, old))
		for name := range content {
			if got := s.storage("d/" + name); got.stored != was[name].stored {
				s.Errorf("%s does not share the snapshot's blocks, and has parity %d", name, got.parity)
			}
		}
		slices.Sort(noted)
		s.expect("differences", noted,
			"{careful snapshot=7d snapshot=1d+3 false}", "{careful span=inherit span=1MiB:2+1 false}",
			"{d quota=1TiB quota=none false}", "{d snapshot=0s snapshot=30d true}", "{d span=32MiB:1+0 span=inherit true}")
		for p, want := range map[string]string{"d": "[snapshot=30d span=inherit]", "careful": "[snapshot=7d+3 span=inherit]"} {
			if got := fmt.Sprint(policytags.Format(s.attr(p).Policies)[:2]); got != want {
				s.Errorf("%s has %s, want %s", p, got, want)
			}
		}
	})
}

// TestRestoreKeepsFileOverLostOne: the restore replaced good files by unreadable ones, and succeeded.
func TestRestoreKeepsFileOverLostOne(t *testing.T) {
	onSite(t, func(s *site) {
		ids := map[string]eggs.InodeID{}
		for _, name := range []string{"known", "unnoticed", "unchanged", "intact"} {
			ids[name] = s.put(s.root, name, strings.Repeat(name, 20_000), plain)
		}
		old := s.snapshot()
		for _, name := range []string{"known", "unnoticed", "intact"} {
			s.put(s.root, name, "newer", plain)
		}
		for _, name := range []string{"known", "unnoticed", "unchanged"} {
			s.w.LoseContent(s.c, ids[name], name != "unnoticed")
		}
		changes, err := DiffForRestore(s.Context(), s.c, s.snapshot(), old)
		require.NoError(s, err)
		defer changes.Close()
		failed := ": " + eggs.IO.String()
		s.expect("restore", slices.Concat(s.apply(changes, Destination{s.c, eggs.Root, "t"}, ApplyOptions{})),
			"replace intact", "update ", "known"+failed, "unchanged"+failed, "unnoticed"+failed)
		for _, name := range []string{"known", "unnoticed"} {
			s.expect(name, []string{string(testtree.Content(s, s.c, s.attr(name)))}, "newer")
		}
	})
}

// TestRestoreWithinFullQuota: both trees fit, but not together. The restore ended with neither file.
func TestRestoreWithinFullQuota(t *testing.T) {
	onSite(t, func(s *site) {
		ctx := s.Context()
		go usage.NewReporter(usage.Config{Client: s.c}).Run(ctx)
		dir := memcluster.Mkdir(s, s.c, memcluster.Mkdir(s, s.c, s.root, "d"), "e")
		s.put(dir, "f", strings.Repeat("f", 1000), plain)
		s.put(dir, "g", strings.Repeat("g", 1000), plain)
		_, err := s.c.Link(ctx, dir, "g", s.root, "link")
		require.NoError(s, err)
		old := s.snapshot()
		require.NoError(s, s.c.Rename(ctx, s.root, "d", s.root, "moved", false))
		time.Sleep(usageLag)

		s.setTags(s.root, "quota=2999")
		present := describe(s.T, Tree{s.c, s.root})
		o := ApplyOptions{Source: s.c, Content: SharedSpans{s.c}}
		if err := Apply(ctx, s.diff(s.snapshot(), old), Destination{s.c, eggs.Root, "t"}, o); !errors.Is(err, eggs.Quota) {
			s.Fatalf("with a byte too few: %v", err)
		}
		s.expectTree("the tree after the refusal", Tree{s.c, s.root}, present)

		s.setTags(s.root, "quota=3000", "files=5")
		_, failures := s.restore(old)
		s.expect("failures", failures)
		s.expectTree("the restored tree", Tree{s.c, s.root}, describe(s.T, old))
	})
}

// TestRestoreOfLinkPolicies: a log that was linked into an archive came back write-once, and without its own tags.
func TestRestoreOfLinkPolicies(t *testing.T) {
	onSite(t, func(s *site) {
		ctx := s.Context()
		archive, logs := memcluster.Mkdir(s, s.c, s.root, "archive"), memcluster.Mkdir(s, s.c, s.root, "logs")
		s.setTags(logs, "files=changeable")
		for name, dirs := range map[string][2]eggs.InodeID{"log": {logs, archive}, "result": {archive, logs}} {
			s.put(dirs[0], name, name, plain)
			_, err := s.c.Link(ctx, dirs[0], name, dirs[1], name)
			require.NoError(s, err)
		}
		s.setTags(s.attr("logs/log").Anchor, "snapshot=9d")
		old := s.snapshot()
		for _, tamper := range []func(){
			func() { s.setTags(s.attr("logs/log").Anchor, "snapshot=0", "files=write-once") },
			func() { memcluster.Empty(s, s.c, s.root) },
		} {
			tamper()
			_, failures := s.restore(old)
			s.expect("failures", failures)
			for name, want := range map[string]string{"log": "true 216h0m0s", "result": "false 0s"} {
				p, err := s.c.FreshPolicies(ctx, s.attr("logs/"+name).Anchor)
				require.NoError(s, err)
				s.expect(name, []string{fmt.Sprint(p.Files.Changeable, p.Snapshot.KeepFor)}, want)
			}
			s.expect("a second restore", slices.Concat(s.restore(old)))
		}
	})
}

// TestRestoreKeepsRenamedFile: the snapshot's file could not be read, and the restore removed the present one, which had
// another name. It also removed a directory that was in the way of such a file.
func TestRestoreKeepsRenamedFile(t *testing.T) {
	onSite(t, func(s *site) {
		content := strings.Repeat("x", 100_000)
		lost := []eggs.InodeID{s.put(s.root, "f", content, plain), s.put(s.root, "x", content, plain)}
		old := s.snapshot()
		memcluster.Empty(s, s.c, s.root)
		s.put(s.root, "renamed", "newer", plain)
		s.put(memcluster.Mkdir(s, s.c, s.root, "x"), "y", "newer", plain)
		for _, id := range lost {
			s.w.LoseContent(s.c, id, false)
		}
		failed := ": " + eggs.IO.String()
		s.expect("restore", slices.Concat(s.restore(old)), "update ", "f"+failed, "x"+failed)

		require.NoError(s, s.c.Rename(s.Context(), s.root, "x", s.root, "z", false))
		s.put(s.root, "f", "", plain)
		s.put(s.root, "x", "", plain)
		s.expect("once the paths exist", slices.Concat(s.restore(old)),
			"remove renamed", "remove z", "remove z/y", "update ", "f"+failed, "x"+failed)
	})
}

// TestRestoreKeepsNameOfLink: a lost file kept its larger present version, so the quota refused a link whose name had
// just been freed for it.
func TestRestoreKeepsNameOfLink(t *testing.T) {
	onSite(t, func(s *site) {
		go usage.NewReporter(usage.Config{Client: s.c}).Run(s.Context())
		dir := memcluster.Mkdir(s, s.c, s.root, "d")
		put := func(name string, size int) eggs.InodeID { return s.put(dir, name, strings.Repeat("x", size), plain) }
		lost := put("lost", 100_000)
		put("grows", 1000)
		put("a", 1000)
		_, err := s.c.Link(s.Context(), dir, "a", dir, "b")
		require.NoError(s, err)
		old := s.snapshot()
		put("lost", 100_500)
		put("grows", 0)
		put("b", 100)
		s.w.LoseContent(s.c, lost, false)
		time.Sleep(usageLag)
		s.setTags(s.root, "quota=103000")
		_, failures := s.restore(old)
		s.expect("failures", failures, "d/b: "+eggs.Quota.String(), "d/lost: "+eggs.IO.String())
		s.attr("d/b")
	})
}
