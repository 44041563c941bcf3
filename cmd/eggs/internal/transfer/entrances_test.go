package transfer

import (
	"os"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/testing/memcluster"
)

// TestS3MetadataOfCopies: a copy kept the inode of its source in the stamps of the S3 gateway, which then hid its
// metadata and its ETag. A stamp must not become valid for other content.
func TestS3MetadataOfCopies(t *testing.T) {
	s := newScene(t)
	dir := memcluster.Mkdir(t, s.c, eggs.Root, "bucket")
	stamp := func(id, subject eggs.InodeID) {
		s.must(s.c.SetXattr(t.Context(), id, fileattr.S3ETag, fileattr.Stamp("tag", fileattr.Inode(subject)), false, false))
	}
	for _, id := range []eggs.InodeID{
		memcluster.Mkdir(t, s.c, dir, "folder"), memcluster.Put(t, s.c, dir, "object", 10),
		memcluster.Put(t, s.c, dir, "edited", 10), memcluster.Put(t, s.c, dir, "linked", 10),
	} {
		stamp(id, id)
	}
	stamp(memcluster.Put(t, s.c, dir, "stale", 10), dir)
	s.must(eggsfs.New(s.c).Link("bucket/linked", "bucket/link"))
	check := func(root string, editedIsValid bool) {
		t.Helper()
		for name, want := range map[string]bool{
			"folder": true, "object": true, "linked": true, "link": true, "stale": false, "edited": editedIsValid,
		} {
			a := s.attr(root + "/" + name)
			value := a.Xattrs[fileattr.S3ETag]
			if text, _ := fileattr.StampText(value, fileattr.Inode(a.ID)); value == nil || (text == "tag") != want {
				t.Errorf("%s/%s (%v) has %q; want it to be valid: %t", root, name, a.ID, value, want)
			}
		}
	}
	s.must(s.copy("cp", "/bucket", "/preserved", true))
	check("/preserved", true)

	// Only root could preserve another owner.
	own := client.SetAttr{UID: new(uint32(os.Getuid())), GID: new(uint32(os.Getgid()))}
	for _, name := range []string{"", "/folder", "/object", "/edited", "/linked", "/stale"} {
		_, err := s.c.SetAttr(t.Context(), s.attr("/bucket"+name).ID, own)
		s.must(err)
	}
	s.must(s.copy("get", "/bucket", "out", true), os.WriteFile("out/edited", []byte("0123456789"), 0o644))
	s.must(s.copy("put", "out", "/imported", true))
	check("/imported", false)
	kept := s.attr("/imported/object").ID
	stamp(kept, dir)
	s.must(s.copy("put", "out/.", "/imported", true))
	check("/imported", false)
	if s.attr("/imported/object").ID != kept {
		t.Error("a file was copied again for its attributes")
	}

	s.progress = onContent{do: sync.OnceFunc(func() {
		if err := os.WriteFile("out/object", []byte("9876543210"), 0o644); err != nil {
			t.Error(err)
		}
	})}
	s.wantErrors(s.copy("put", "out/object", "/torn", false), "it changed while it was copied")
	torn := s.attr("/torn")
	if _, valid := fileattr.StampText(torn.Xattrs[fileattr.S3ETag], fileattr.Inode(torn.ID)); valid {
		t.Error("the ETag holds for a file that changed while it was copied")
	}

	s.preserve = false
	s.must(s.copy("cp", "/bucket", "/plain", true))
	check("/plain", true)
}

// TestPlainCopyIntoGroupDirectory: the final chmod of a directory must keep the set-group-id bit that it has inherited
// or had before, and must not give the bit to an existing directory, whose group the caller may lack.
func TestPlainCopyIntoGroupDirectory(t *testing.T) {
	s := newScene(t)
	s.preserve = false
	mkdir := func(dir eggs.InodeID, name string, mode, gid uint32) eggs.InodeID {
		a, err := s.c.Mkdir(t.Context(), dir, name, client.CreateOptions{Mode: mode, GID: gid, NoInherit: true})
		s.must(err)
		return a.ID
	}
	want := func(path string, mode, gid uint32) {
		t.Helper()
		if a := s.attr(path); a.Mode != mode || a.GID != gid {
			t.Errorf("%s has the mode %o and the group %d, want %o and %d", path, a.Mode, a.GID, mode, gid)
		}
	}
	s.must(file("src/new/f", "f", 0o640), os.Symlink("f", "src/new/l"), os.Mkdir("src/other", 0o700))
	s.must(unix.Chmod("src", 0o750), unix.Chmod("src/new", 0o750))
	mkdir(mkdir(eggs.Root, "src", 0o2770, 77), "other", 0o770, 78)
	for range 2 {
		s.must(s.copy("put", "src", "/", true))
		want("/src", 0o2750, 77)
		want("/src/new", 0o2750, 77)
		want("/src/new/f", 0o640, 77)
		want("/src/new/l", 0o777, 77)
		want("/src/other", 0o700, 78)
	}

	mkdir(mkdir(eggs.Root, "to", 0o2770, 79), "new", 0o770, 80)
	s.must(s.copy("cp", "/src/.", "/to", true))
	want("/to/other", 0o2700, 79)
	want("/to/new", 0o750, 80)

	s.must(os.Mkdir("out", 0o700), unix.Chmod("out", 0o2770), s.copy("get", "/src/other", "out", true))
	var st unix.Stat_t
	if s.must(unix.Stat("out/other", &st)); st.Mode&0o7777 != 0o2700 {
		t.Errorf("the exported directory has the mode %o", st.Mode)
	}
}
