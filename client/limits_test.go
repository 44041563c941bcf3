package client_test

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestManyLongAttributes: a shard answers with 8 MiB at most, and thousands of inodes with long symlinks or extended
// attributes are more. A listing of a directory whose files were made in another one asks for them all at once.
func TestManyLongAttributes(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	const n = 2400
	target := []byte(strings.Repeat("x", eggs.MaxSymlink))
	var ids []eggs.InodeID
	for len(ids) < n {
		var verbs []*wire.Verb
		for i := range 400 {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{
				Dir: uint64(eggs.Root), Name: fmt.Sprint(len(ids) + i), Target: target,
			}}})
		}
		reply, err := c.Shard(bg, eggs.Root.Shard(), verbs...)
		must(t, err)
		for _, r := range reply.Results {
			ids = append(ids, eggs.InodeID(r.GetSymlinkMade().Id))
		}
	}
	attrs, err := c.StatMany(bg, ids)
	must(t, err)
	for i, a := range attrs {
		if a.ID != ids[i] || len(a.Symlink) != eggs.MaxSymlink {
			t.Fatalf("%d: %v with a target of %d bytes, want %v", i, a.ID, len(a.Symlink), ids[i])
		}
	}
}

// TestMostXattrs: as many extended attributes as an inode can have, with the shortest names that there are, go with a
// file in the one request that makes it; one more fails with TooLarge.
func TestMostXattrs(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	all, size := map[string][]byte{}, 0
	for i := 1; size < eggs.MaxXattrBytes-7; i++ {
		name := "user." + string([]byte{byte(i%255 + 1)})
		if i >= 255 {
			name += string([]byte{byte(i/255 + 1)})
		}
		all[name] = nil
		size += len(name)
	}
	put := func(name string) (eggs.InodeID, error) {
		wr, err := c.Create(bg, eggs.Root, name, client.CreateOptions{})
		must(t, err)
		wr.SetXattrs(all)
		_, err = wr.Close(bg)
		return wr.ID(), err
	}
	id, err := put("f")
	if err != nil {
		t.Fatalf("%d attributes of %d bytes: %v", len(all), size, err)
	}
	if a, err := c.Stat(bg, id); err != nil || len(a.Xattrs) != len(all) {
		t.Fatalf("%d attributes of %d, %v", len(a.Xattrs), len(all), err)
	}
	all["user.more"] = nil
	_, err = put("g")
	wantKind(t, err, eggs.TooLarge)
}
