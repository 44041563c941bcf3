package client_test

import (
	"bytes"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
)

func etagFor(id eggs.InodeID) []byte { return fileattr.Stamp("tag", fileattr.Inode(id)) }

func wantValidETag(t *testing.T, a *client.Attr) {
	t.Helper()
	if got := a.Xattrs[fileattr.S3ETag]; !bytes.Equal(got, etagFor(a.ID)) {
		t.Errorf("%v has the ETag %q", a.ID, got)
	}
}

// TestStampsFollowNewID: a file gets another id if its session expires before its first request. The S3 metadata of a
// restored or mirrored object then named an inode that never existed.
func TestStampsFollowNewID(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		world, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		put(t, c, eggs.Root, "a", nil)
		w, err := c.Create(bg, eggs.Root, "late", client.CreateOptions{})
		must(t, err)
		first := w.ID()
		w.SetXattrs(map[string][]byte{fileattr.S3ETag: etagFor(first)})
		world.Advance(3 * time.Hour)
		must(t, c.Unlink(bg, eggs.Root, "a", 0))
		mustClose(t, w)
		if w.ID() == first {
			t.Fatal("the session has not expired")
		}
		wantValidETag(t, entry(t, c, eggs.Root, "late").Attr)
		wantValidETag(t, new(w.Attr()))
	})
}

// TestUndeletedLinkKeepsStamps: an earlier version of a hard link is restored as a copy, which lost its S3 metadata.
func TestUndeletedLinkKeepsStamps(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	id := put(t, c, eggs.Root, "a", []byte("1"))
	must(t, c.SetXattr(bg, id, fileattr.S3ETag, etagFor(id), false, false))
	link(t, c, eggs.Root, "a", eggs.Root, "b")
	before := moment()
	change(t, c, eggs.Root, "a", "2")
	restore(t, c, "/b", client.Restore{At: before, As: "old"})
	wantFile(t, c, eggs.Root, "old", "1", 0)
	wantValidETag(t, entry(t, c, eggs.Root, "old").Attr)
}
