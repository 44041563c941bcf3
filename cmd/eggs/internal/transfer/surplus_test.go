package transfer

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestDelete: a repeated import kept the names that its source had lost, so a git branch went back to an old commit.
func TestDelete(t *testing.T) {
	s := newScene(t)
	s.delete = true
	s.richTree()
	s.must(file("outside/f", "stays", 0o644), os.Symlink("../outside", "src/gone"), os.Symlink("../outside", "src/dir"),
		file("src/link/g", "", 0o644))
	for i := range pageSize + 1 {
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
