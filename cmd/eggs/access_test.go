package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// accessScene is a cluster, and a local directory with the files 644, 640, 604 and 600, which have those modes.
type accessScene struct {
	*testing.T
	w        *memcluster.World
	c        *client.Client
	key, dir string
}

func newAccessScene(t *testing.T) *accessScene {
	w := memcluster.New(t, memcluster.Config{})
	s := &accessScene{t, w, w.Client(), keyFile(t, w), t.TempDir()}
	for _, mode := range []os.FileMode{0o644, 0o640, 0o604, 0o600} {
		name := fmt.Sprintf("%s/%o", s.dir, mode)
		require.NoError(t, errors.Join(os.WriteFile(name, []byte("new"), mode), os.Chmod(name, mode)))
	}
	return s
}

// run runs a command with empty standard input. LOCAL is the local directory.
func (s *accessScene) run(line string) {
	s.Helper()
	in, err := os.Open(os.DevNull)
	require.NoError(s, err)
	defer func(was *os.File) { os.Stdin = was; in.Close() }(os.Stdin)
	os.Stdin = in
	args := append(strings.Fields(strings.ReplaceAll(line, "LOCAL", s.dir)), "--cluster", s.w.Nodes[0].Addr, "--key-file", s.key)
	if code, out := runCommand(s.T, args); code != cli.ExitOK {
		s.Fatalf("eggs %s: exit code %d: %s", line, code, out)
	}
}

func (s *accessScene) stat(path string) client.Attr {
	s.Helper()
	a, err := s.c.Walk(s.Context(), path)
	require.NoError(s, err)
	return a
}

// naming returns an ACL of a mode that gives rights to the user 77, and none to the owning group.
func naming(rights, mode uint32) acl.ACL {
	return acl.ACL{
		{Tag: acl.Owner}, {Tag: acl.User, ID: 77, Rights: rights}, {Tag: acl.OwningGroup}, {Tag: acl.Mask}, {Tag: acl.Other},
	}.Chmod(mode)
}

// TestUmask: "put -" and mkdir ignored the umask. A default ACL replaces it, and a copy follows its source.
func TestUmask(t *testing.T) {
	s := newAccessScene(t)
	shared := memcluster.Mkdir(t, s.c, eggs.Root, "shared")
	require.NoError(t, s.c.SetXattr(t.Context(), shared, acl.Default, naming(7, 0o770).Encode(), false, false))
	defer syscall.Umask(syscall.Umask(0o077))
	for _, dir := range []string{"", "/shared"} {
		for _, line := range []string{"put - DIR/pipe", "put LOCAL/644 DIR/copy", "mkdir DIR/d", "mkdir -p DIR/p/q"} {
			s.run(strings.ReplaceAll(line, "DIR", dir))
		}
	}
	for path, want := range map[string]uint32{
		"/pipe": 0o600, "/copy": 0o644, "/d": 0o700, "/p": 0o700, "/p/q": 0o700,
		"/shared/pipe": 0o640, "/shared/copy": 0o640, "/shared/d": 0o750, "/shared/p": 0o750, "/shared/p/q": 0o750,
	} {
		if got := s.stat(path).Mode; got != want {
			t.Errorf("%s has the mode %o, want %o", path, got, want)
		}
	}
}

// replacements are copies over a file, with the mode that the result has.
var replacements = []struct {
	name, source string
	old          uint32
	acl          acl.ACL
	want         uint32
}{
	{"a private file stays private", "644", 0o600, nil, 0o600},
	{"private content stays private", "600", 0o644, nil, 0o600},
	{"a group that is kept out stays out", "644", 0o604, nil, 0o604},
	{"a named user keeps access, and the group gains none", "644", 0o660, naming(6, 0o660), 0o640},
	{"an empty mask does not admit a denied user", "604", 0o644, naming(0, 0o644), 0o600},
}

// TestPutOverAFile: put gave a private file to its own user, with the mode of the source and the directory's default
// ACL.
func TestPutOverAFile(t *testing.T) {
	s := newAccessScene(t)
	fsys := eggsfs.New(s.c)
	dir := memcluster.Mkdir(t, s.c, eggs.Root, "d")
	require.NoError(t, s.c.SetXattr(t.Context(), dir, acl.Default, naming(7, 0o777).Encode(), false, false))
	prepare := func(name string, mode uint32, l acl.ACL) {
		require.NoError(t, errors.Join(fsys.WriteFile("old", []byte("former"), os.FileMode(mode)), fsys.Chown("old", 5, 6)))
		if l != nil {
			require.NoError(t, s.c.SetXattr(t.Context(), s.stat("/old").ID, acl.Access, l.Encode(), false, false))
		}
		require.NoError(t, fsys.Rename("old", "d/"+name))
	}
	for _, r := range replacements {
		for _, put := range []string{"put", "put --verify", "put LOCAL/640"} {
			prepare(r.source, r.old, r.acl)
			s.run(put + " LOCAL/" + r.source + " /d")
			a := s.stat("/d/" + r.source)
			l := acl.Of(a.Xattrs, acl.Access)
			if a.Size != 3 || a.Mode != r.want || a.UID != 5 || a.GID != 6 || !slices.Equal(l, r.acl.Chmod(r.want)) {
				t.Errorf("%s: %s gives %d bytes, mode %o, owner %d:%d, ACL %v", r.name, put, a.Size, a.Mode, a.UID, a.GID, l)
			}
		}
	}
	for line, want := range map[string]uint32{
		"put - /d/f": 0o660, "put -r LOCAL/644 /d/f": 0o644, "put --preserve LOCAL/644 /d/f": 0o644, "cp /copy /d/f": 0o644,
	} {
		prepare("f", 0o660, nil)
		s.run("put LOCAL/644 /copy")
		s.run(line)
		if a := s.stat("/d/f"); a.Mode != want || (a.UID == 5) != (want == 0o660) {
			t.Errorf("%s gives the mode %o and the owner %d", line, a.Mode, a.UID)
		}
	}
}

// TestGetOverAFile: get gave a private local file the mode of the source, its own group, and the directory's default
// ACL.
func TestGetOverAFile(t *testing.T) {
	s := newAccessScene(t)
	s.run("put -r LOCAL/. /")
	to, owner, group := t.TempDir(), os.Getuid(), os.Getgid()
	if needs.Privileged(t) {
		owner, group = 7, 6
	}
	require.NoError(t, unix.Setxattr(to, acl.Default, naming(7, 0o777).Encode(), 0))
	for _, r := range replacements {
		for _, get := range []string{"get", "get --verify", "get /640"} {
			name := filepath.Join(to, r.source)
			old := filepath.Join(t.TempDir(), "old")
			require.NoError(t, errors.Join(os.WriteFile(old, nil, 0o600), os.Chmod(old, os.FileMode(r.old)), os.Chown(old, owner, group)))
			if r.acl != nil {
				require.NoError(t, unix.Setxattr(old, acl.Access, r.acl.Encode(), 0))
			}
			require.NoError(t, os.Rename(old, name))
			s.run(get + " /" + r.source + " " + to)
			var st unix.Stat_t
			require.NoError(t, unix.Stat(name, &st))
			if int(st.Uid) != owner {
				t.Errorf("%s: %s gives the owner %d", r.name, get, st.Uid)
			}
			value := make([]byte, 100)
			n, _ := unix.Getxattr(name, acl.Access, value)
			l, err := acl.Parse(value[:max(n, 0)])
			require.NoError(t, err)
			if st.Size != 3 || st.Mode&0o777 != r.want || int(st.Gid) != group || !slices.Equal(l, r.acl.Chmod(r.want)) {
				t.Errorf("%s: %s gives %d bytes, mode %o, group %d, ACL %v", r.name, get, st.Size, st.Mode, st.Gid, l)
			}
		}
	}
	s.run("get -r /644 LOCAL/600")
	if info, err := os.Stat(s.dir + "/600"); err != nil || info.Mode() != 0o644 {
		t.Errorf("get -r does not follow the source: %v, %v", info, err)
	}
}
