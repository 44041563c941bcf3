package transfer

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"testing"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/wait"
)

// TestDelete: a repeated import kept the names that its source had lost, so a git branch went back to an old commit.
func TestDelete(t *testing.T) {
	needs.Time(t)
	s := newScene(t)
	s.delete = true
	s.richTree()
	s.must(file("outside/f", "stays", 0o644), os.Symlink("../outside", "src/gone"), os.Symlink("../outside", "src/dir"),
		file("src/link/g", "", 0o644))
	for i := range fsnode.PageSize + 1 {
		s.must(file(fmt.Sprint("src/many/", i), "", 0o644))
	}
	outside := s.snapshot("outside")
	copyAll := func() {
		s.must(s.copy("put", "src/.", "/a", true), s.copy("cp", "/a/.", "/b", true), s.copy("get", "/b/.", "out", true))
		s.wantTree("out", s.snapshot("src"))
	}
	copyAll()
	s.must(os.Rename("src/acl", "src/renamed"), os.Remove("src/a/second"), os.Remove("src/gone"),
		os.Chmod("src/ro", 0o755), os.Remove("src/ro/third"),
		os.RemoveAll("src/many"), file("src/many", "was a directory", 0o644),
		os.Remove("src/dir"), file("src/dir/g", "was a symlink", 0o644),
		os.RemoveAll("src/link"), os.Symlink("../outside", "src/link"))
	copyAll()
	s.wantTree("outside", outside)
}

// failingLookups is a source in which no name can be looked up.
type failingLookups struct {
	client.API
	err error
}

func (c failingLookups) Lookup(context.Context, eggs.InodeID, string) (client.Entry, error) {
	return client.Entry{}, c.err
}

// TestDeleteNeedsReadableSource: an error is no proof that the source lacks a name.
func TestDeleteNeedsReadableSource(t *testing.T) {
	s := newScene(t)
	s.must(file("src/f", "", 0o644), file("src/d/f", "", 0o644), s.copy("put", "src/.", "/a", false))
	for _, cause := range []error{syscall.EIO, eggs.Permission, client.ErrSnapshotRemoved} {
		a := s.attr("/a")
		from, to := &cluster{tree: failingLookups{s.c, cause}}, &cluster{tree: s.c, c: s.c}
		err := runCopy(t, func(ctx context.Context, r Reporter) []error {
			r.Surplus = func(p string) { t.Errorf("%v: %s is removed", cause, p) }
			var c copier
			c.start(r, 1)
			s.must(c.deleteSurplus(ctx, job{from.named(&a, "/from"), to.node(&a, "/a"), "."}))
			return nil
		})
		s.wantErrors(err, "/from/f", "/from/d")
	}
}

// beforeLookup is a directory that calls a function before each lookup.
type beforeLookup struct {
	*clusterNode
	f func()
}

func (n beforeLookup) Lookup(ctx context.Context, name string) (fsnode.Entry, error) {
	n.f()
	return n.clusterNode.Lookup(ctx, name)
}

// purge removes the old versions of a name.
func (s *scene) purge(dir, name string) {
	s.Helper()
	_, err := gc.NewCollector(gc.Config{Client: s.c}).CollectNow(s.Context(), s.attr(dir).ID, name)
	s.must(err)
}

// TestDeleteAtExpiredTime: a copy of a time whose versions had expired succeeded, and deleted their last copies.
func TestDeleteAtExpiredTime(t *testing.T) {
	s := newScene(t)
	s.must(file("src/good/f", "", 0o644), file("src/bad/expired", "", 0o644), file("src/bad/sub/f", "", 0o644),
		s.copy("put", "src/.", "/a", false))
	past := s.c.At(eggs.TimeOf(wait.Instant()))
	s.must(s.c.Unlink(s.Context(), s.attr("/a/bad").ID, "expired", 0))
	s.purge("/a/bad", "expired")
	s.must(file("out/good/surplus", "", 0o644), file("out/bad/expired", "", 0o644), file("out/bad/sub/surplus", "", 0o644))

	get, err := NewGet(eggsfs.NewView(past), past, []string{"/a/."}, "out", true)
	s.must(err)
	get.Delete = true
	err = runCopy(t, func(ctx context.Context, r Reporter) []error {
		r.Surplus = func(string) {}
		return get.Run(ctx, r)
	})
	s.wantErrors(err, "the next time that can be listed")
	for p, want := range map[string]bool{
		"good/f": true, "good/surplus": false, "bad/expired": true, "bad/sub/surplus": true,
	} {
		if _, err := os.Stat("out/" + p); want != (err == nil) {
			t.Errorf("%s should exist: %v; %v", p, want, err)
		}
	}
}

// TestDeleteWhileTimeExpires: a version that expires after the walk has entered its directory is no surplus.
func TestDeleteWhileTimeExpires(t *testing.T) {
	s := newScene(t)
	s.must(file("src/f", "", 0o644), s.copy("put", "src/.", "/a", false), s.copy("put", "src/.", "/b", false))
	from, to := &cluster{tree: s.c.At(eggs.TimeOf(wait.Instant()))}, &cluster{tree: s.c, c: s.c}
	a, b := s.attr("/a"), s.attr("/b")
	s.must(s.c.Unlink(s.Context(), a.ID, "f", 0))
	source := fsnode.Entry{IsDir: true, Open: func(context.Context) (fsnode.Node, error) {
		return beforeLookup{from.node(&a, "/a"), func() { s.purge("/a", "f") }}, nil
	}}
	err := runCopy(t, func(ctx context.Context, r Reporter) []error {
		r.Surplus = func(p string) { t.Errorf("%s is removed", p) }
		var c copier
		c.start(r, 1)
		s.must(c.deleteSurplus(ctx, job{source, to.node(&b, "/b"), "."}))
		return nil
	})
	s.wantErrors(err, "have expired")
}
