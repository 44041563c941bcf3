package transfer

import (
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/testing/needs"
)

// onContent is a Progress that calls a function whenever content is being copied.
type onContent struct {
	noProgress
	do func()
}

func (p onContent) Add(files, bytes int64) {
	if files == 0 && bytes > 0 {
		p.do()
	}
}

// roundTrip copies src to /in/src, that to the volume /v, and that to out/src. All three have a default ACL.
func (s *scene) roundTrip(verify bool) {
	s.Helper()
	if _, err := os.Stat("out"); err != nil {
		in, err := s.c.Mkdir(s.Context(), eggs.Root, "in", client.CreateOptions{Mode: 0o2777})
		v, volumeErr := s.c.MakeVolume(s.Context(), eggs.Root, "v", client.CreateOptions{Mode: 0o777}, nil)
		acl := aclOf(7, 7, 7, 7, 7)
		s.must(err, volumeErr, os.Mkdir("out", 0o755), unix.Setxattr("out", defaultACL, acl, 0),
			s.c.SetXattr(s.Context(), in.ID, defaultACL, acl, false, false),
			s.c.SetXattr(s.Context(), v.ID, defaultACL, acl, false, false))
	}
	s.must(s.copy("put", "src", "/in", verify))
	blocks := s.w.Blocks()
	s.must(s.copy("cp", "/in/src/.", "/v", verify))
	if n := s.w.Blocks() - blocks; n > 0 {
		s.Errorf("cp wrote %d blocks", n)
	}
	s.must(s.copy("get", "/v/.", "out/src", verify))
}

// TestPreserve: a tree with all kinds of files and attributes is identical after put, cp and get, and a repeated copy
// sends nothing.
func TestPreserve(t *testing.T) {
	s := newScene(t)
	s.richTree()
	want := s.snapshot("src")
	read := []string{"", "/a/file", "/fifo", "/ro", "/sparse"}
	for _, name := range read {
		var st unix.Stat_t
		s.must(unix.Lstat("src"+name, &st), unix.UtimesNano("src"+name, []unix.Timespec{{Sec: 5, Nsec: 6}, st.Mtim}))
	}
	s.roundTrip(false)
	for _, name := range read {
		for _, root := range []string{"src", "out/src"} {
			var st unix.Stat_t
			if s.must(unix.Lstat(root+name, &st)); st.Atim != (unix.Timespec{Sec: 5, Nsec: 6}) {
				t.Errorf("the access time of %s is %v", root+name, st.Atim)
			}
		}
	}
	s.wantTree("out/src", want)
	if a := s.attr("/v/sparse"); a.Room() > 1<<20 {
		t.Errorf("the sparse file takes %d bytes in the cluster", a.Room())
	}
	if a, b := s.attr("/in/src/a/file"), s.attr("/v/a/file"); a.Links != 4 || b.Links != 4 || a.Anchor == b.Anchor {
		t.Errorf("the copy within the cluster is linked to its source: %+v, %+v", a, b)
	}
	s.progress = onContent{do: func() { t.Error("content was sent again") }}
	s.roundTrip(true)
}

// TestPreserveUpdates: a repeated copy follows changes that leave the size and the modification time of a file alone.
func TestPreserveUpdates(t *testing.T) {
	s := newScene(t)
	for _, name := range []string{"mode", "xattr", "acl", "setid", "split", "joined", "joined2", "x", "y", "linked"} {
		s.must(file("src/"+name, "same", 0o600), setTimes("src/"+name, 1, 1))
	}
	s.must(os.Link("src/split", "src/split2"), os.Link("src/x", "src/x2"), os.Link("src/y", "src/y2"),
		os.Link("src/linked", "src/linked2"), unix.Setxattr("src/xattr", "user.old", nil, 0),
		unix.Setxattr("src/acl", accessACL, aclOf(6, 6, 0, 6, 0), 0), os.Mkdir("src/d", 0o755),
		unix.Setxattr("src/d", defaultACL, aclOf(6, 6, 0, 6, 0), 0))
	s.roundTrip(false)
	kept, setid := s.attr("/in/src/mode").ID, s.attr("/in/src/setid").ID
	s.must(os.Chmod("src/mode", 0o444), unix.Chmod("src/setid", 0o4700), os.Chmod("src/linked", 0o640),
		unix.Removexattr("src/xattr", "user.old"), unix.Setxattr("src/xattr", "user.new", nil, 0),
		unix.Removexattr("src/acl", accessACL), unix.Removexattr("src/d", defaultACL),
		os.Remove("src/split2"), file("src/split2", "same", 0o600), setTimes("src/split2", 1, 1),
		os.Remove("src/joined2"), os.Link("src/joined", "src/joined2"),
		unix.Renameat2(unix.AT_FDCWD, "src/x2", unix.AT_FDCWD, "src/y2", unix.RENAME_EXCHANGE))
	s.roundTrip(true)
	s.wantTree("out/src", s.snapshot("src"))
	if s.attr("/in/src/mode").ID != kept || s.attr("/in/src/setid").ID == setid {
		t.Error("a new mode must not send the content again, unless it has a set-id bit")
	}
}

// TestPreserveReportsLosses: what the cluster cannot store is an error, and the rest is copied.
func TestPreserveReportsLosses(t *testing.T) {
	s := newScene(t)
	s.must(file("src/late", "a", 0o644), setTimes("src/late", 1, 1e10), file("src/linked", "b", 0o644),
		os.Link("src/linked", "outside"), file("src/fine", "c", 0o644))
	want := []string{
		"/src/late: not preserved: modification time 2286-11-20T17:46:40.999999999Z (stored as 2262-",
		"/src/linked: not preserved: link count (the source has 2 names, 1 of them outside of the copy)",
	}
	if needs.Privileged(t) {
		s.must(unix.Setxattr("src/fine", "trusted.a", nil, 0), unix.Setxattr("src/fine", "user.a", nil, 0))
		want = append(want, "/src/fine: not preserved: extended attribute trusted.a (EggsFS supports only user.*")
	}
	for range 2 { // a file that is skipped is reported again
		s.wantErrors(s.copy("put", "src", "/", false), want...)
	}
	if a := s.attr("/src/fine"); s.attr("/src/late").Size+s.attr("/src/linked").Size != 2 ||
		needs.Privileged(t) && len(a.Xattrs) != 1 {
		t.Errorf("the rest was not copied: %+v", a)
	}

	// No link leads to another volume.
	s.must(file("two/a/f", "f", 0o644), os.Mkdir("two/b", 0o755), os.Link("two/a/f", "two/b/f"))
	_, err := s.c.MakeVolume(t.Context(), eggs.Root, "b", client.CreateOptions{}, nil)
	s.must(err)
	s.wantErrors(s.copy("put", "two/.", "/", false), "/f: not preserved: hard link to /")
	if s.attr("/a/f").Size+s.attr("/b/f").Size != 2 {
		t.Error("a name that could not be linked was not copied")
	}
}

// TestPreserveOversizedAttributes: a file whose attributes don't all fit is copied. Without its ACL it gets a mode that
// grants no more.
func TestPreserveOversizedAttributes(t *testing.T) {
	s := newScene(t)
	side := &cluster{tree: s.c, c: s.c, preserve: true}
	acl := aclOf(6, 6, 4, 6, 0)
	want := &fsnode.Attrs{Kind: syscall.S_IFREG, Mode: 0o660, Atime: time.Unix(1, 0), Mtime: time.Unix(0, 0)}
	want.Xattrs = map[string][]byte{"user.a": make([]byte, 5000), "user.b": {1}, accessACL: acl[:20:20]}
	for id := byte(8); id < 255; id++ {
		want.Xattrs[accessACL] = append(want.Xattrs[accessACL], 8, 0, 6, 0, id, 0, 0, 0)
	}
	want.Xattrs[accessACL] = append(want.Xattrs[accessACL], acl[20:]...)
	f, err := side.node(&client.Attr{ID: eggs.Root}, "/").Create(t.Context(), "f", want, nil)
	s.must(err)
	lost, err := fsnode.Preserve(t.Context(), f, want)
	_, publishErr := f.Publish(t.Context())
	s.must(err, publishErr)
	if a := s.attr("/f"); len(lost) != 3 || a.Mode != 0o640 || len(a.Xattrs) != 1 || a.Mtime != 0 {
		t.Errorf("lost %q; the file is %+v", lost, a)
	}
}

// TestPreserveWithoutPrivileges: a user fills read-only directories and files. What needs root is reported, and no
// permission passes to another user or group.
func TestPreserveWithoutPrivileges(t *testing.T) {
	s := newScene(t)
	needs.Root(t)
	const user = 1000
	s.must(file("src/ro/ro", "ro", 0o400), unix.Setxattr("src/ro/ro", "user.a", nil, 0), os.Link("src/ro/ro", "src/l"),
		file("src/ro/f", "f", 0o400), file("src/foreign", "f", 0o600), os.Chown("src/foreign", 5, 5),
		unix.Setxattr("src/foreign", accessACL, aclOf(7, 7, 5, 7, 1), 0), unix.Chmod("src/foreign", 0o6771),
		unix.Mknod("src/device", unix.S_IFCHR, int(unix.Mkdev(240, 1))), os.Chmod("src/ro", 0o500))
	for _, p := range []string{".", "src", "src/ro", "src/ro/ro", "src/ro/f"} {
		s.must(os.Chown(p, user, os.Getegid()))
	}
	for _, value := range []string{"first", "second"} {
		s.must(unix.Setxattr("src/ro/f", "user.a", []byte(value), 0), unix.Setxattr("src/ro", "user.a", []byte(value), 0),
			file("src/ro/"+value, "", 0o400), os.Chown("src/ro/"+value, user, -1), s.copy("put", "src", "/", false))
		s.must(syscall.Seteuid(user))
		err := s.copy("get", "/src/.", "out", false)
		s.must(syscall.Seteuid(0))
		s.wantErrors(err, "mknod out/device: operation not permitted",
			"out/foreign: not preserved: owner 5 (operation not permitted)",
			"out/foreign: not preserved: group 5 (operation not permitted)",
			"out/foreign: not preserved: ACL (it would apply to another group)",
			"out/foreign: not preserved: mode 6771 (reduced to 0711, so that nobody gains access)")
		s.wantTree("out/ro", s.snapshot("src/ro"))
	}
}

func TestWithoutACL(t *testing.T) {
	for say, x := range map[string]struct {
		mode, want uint32
		acl        []byte
	}{
		"no ACL":                        {0o2664, 0o2664, nil},
		"the group has less than mask":  {0o674, 0o644, aclOf(6, 7, 4, 7, 4)},
		"the mask has less than group":  {0o640, 0o640, aclOf(6, 7, 7, 4, 0)},
		"a user has less than everyone": {0o666, 0o644, aclOf(6, 4, 6, 6, 6)},
	} {
		if got := fsnode.WithoutACL(x.mode, x.acl); got != x.want {
			t.Errorf("%s: %o, want %o", say, got, x.want)
		}
	}
}

// TestPreserveKeepsFilesPrivate: a directory that protects its files does so before they arrive, also if it existed with
// wider permissions.
func TestPreserveKeepsFilesPrivate(t *testing.T) {
	s := newScene(t)
	s.must(file("src/new/f", "secret", 0o644), file("src/old/f", "secret", 0o644), os.Chmod("src/new", 0o700),
		os.Chmod("src/old", 0o700), eggsfs.New(s.c).MkdirAll("src/old", 0o777), os.MkdirAll("out/old", 0o755))
	var checks atomic.Int64
	for _, x := range []struct {
		command, from, to string
		isExposed         func(dir string) bool
	}{
		{"put", "src/.", "/src", func(dir string) bool {
			a, err := s.c.Walk(t.Context(), "/src/"+dir)
			_, fileErr := s.c.Walk(t.Context(), "/src/"+dir+"/f")
			return err == nil && fileErr == nil && a.Mode != 0o700
		}},
		{"get", "/src/.", "out", func(dir string) bool {
			_, fileErr := os.Stat("out/" + dir + "/f")
			st, err := os.Stat("out/" + dir)
			return err == nil && fileErr == nil && st.Mode().Perm() != 0o700
		}},
	} {
		s.progress = onFile{do: func() {
			if checks.Add(1); x.isExposed("new") || x.isExposed("old") {
				t.Errorf("%s: a file is in a directory that others can enter", x.command)
			}
		}}
		s.must(s.copy(x.command, x.from, x.to, false))
	}
	if checks.Load() != 4 {
		t.Errorf("%d checks", checks.Load())
	}
}

// onFile is a Progress that calls a function when a file has got its name, before its directory is finished.
type onFile struct {
	noProgress
	do func()
}

func (p onFile) Add(files, _ int64) {
	if files > 0 {
		p.do()
	}
}

// TestSymlinksAreNotFollowed: a symlink leads nowhere, whether it is in the destination from the start or replaces a
// directory during the copy.
func TestSymlinksAreNotFollowed(t *testing.T) {
	for _, preserve := range []bool{false, true} {
		s := newScene(t)
		s.must(file("src/d/f", "f", 0o666), os.Link("src/d/f", "src/d/g"), os.Chmod("src/d", 0o777),
			file("victim/f", "v", 0o600), file("victim/g", "v", 0o600), s.copy("put", "src", "/", false))
		s.preserve = preserve
		want := s.snapshot("victim")
		s.must(os.MkdirAll("early/d", 0o755), os.Symlink("../../victim/f", "early/d/f"),
			s.copy("get", "/src/.", "early", false), os.Mkdir("dir", 0o755), os.Symlink("../victim", "dir/d"))
		s.wantErrors(s.copy("get", "/src/.", "dir", false), "mkdir dir/d: file exists")
		s.progress = onContent{do: sync.OnceFunc(func() {
			if err := errors.Join(os.Rename("out/d", "moved"), os.Symlink("../victim", "out/d")); err != nil {
				t.Error(err)
			}
		})}
		if err := s.copy("get", "/src/.", "out", false); preserve {
			s.wantErrors(err, "not preserved: hard link to out/d/")
		} else {
			s.must(err)
		}
		s.wantTree("victim", want)
		if all := s.snapshot("moved"); len(all) != 3 {
			t.Errorf("the directory that was open has %v", all)
		}

		// A source is replaced between its listing and its copy.
		src, err := (&fsnode.Machine{Preserve: preserve, Source: true}).Named("src", true).Open(t.Context())
		s.must(err)
		for page, err := range src.List(t.Context()) {
			s.must(err, os.Rename("src/d", "gone"), os.Symlink("../victim", "src/d"))
			_, err = openSource(t.Context(), page[0])
			s.wantErrors(err, "src/d: it changed while it was copied")
			break
		}
		src.Close()
	}
}

// TestLinkTableForgets: memory is needed only until a file's last name.
func TestLinkTableForgets(t *testing.T) {
	var table linkTable
	source := &fsnode.Attrs{ID: fsnode.FileID{Device: 1, Inode: 1}, Links: 3}
	for range source.Links {
		_, leave := table.enter(source, "")
		have := &fsnode.Attrs{ID: fsnode.FileID{Device: 2, Inode: 2}}
		if !table.claim(have, source) || table.claim(have, &fsnode.Attrs{}) {
			t.Error("a file must be the copy of one source only")
		}
		leave()
	}
	if n := len(table.groups) + len(table.kept); n > 0 {
		t.Errorf("%d entries are left", n)
	}
}

// TestPlainCopyAndACLs: without Preserve a copy inherits the default ACL, also when it is repeated, and an ACL's mask
// does not become the permissions of the group.
func TestPlainCopyAndACLs(t *testing.T) {
	s := newScene(t)
	s.preserve = false
	s.must(file("src/f", "f", 0o664), s.c.SetXattr(t.Context(), eggs.Root, defaultACL, aclOf(7, 7, 0, 7, 0), false, false))
	for range 2 {
		s.must(s.copy("put", "src", "/", true))
		if d, f := s.attr("/src"), s.attr("/src/f"); d.Mode != 0o750 || f.Mode != 0o660 || f.Xattrs[accessACL] == nil {
			t.Errorf("%+v, %+v", d, f)
		}
	}
	s.must(s.copy("get", "/src", "out", true))
	if st, err := os.Stat("out/f"); err != nil || st.Mode() != fs.FileMode(0o600) {
		t.Errorf("%v, %v", st, err)
	}
}

// TestPlainPutOfAnACL: the copy gets no ACL, so its group bits must not be the mask.
func TestPlainPutOfAnACL(t *testing.T) {
	s := newScene(t)
	s.preserve = false
	s.must(file("src/f", "f", 0o600), unix.Setxattr("src/f", accessACL, aclOf(6, 6, 0, 6, 0), 0))
	for range 2 {
		s.must(s.copy("put", "src", "/", true))
		if f := s.attr("/src/f"); f.Mode != 0o600 || f.Xattrs[accessACL] != nil {
			t.Errorf("%+v", f)
		}
	}
	f, err := os.Open("src/f")
	s.must(err)
	defer f.Close()
	info, err := f.Stat()
	s.must(err)
	if got := fsnode.PlainMode(f, info); got != 0o600 || info.Mode() != 0o660 {
		t.Errorf("PlainMode of %v: %o", info.Mode(), got)
	}
}
