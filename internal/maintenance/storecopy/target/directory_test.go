package target

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

const (
	testMarker = ".marker"
	testMtime  = 1_000_000_000_123_456_789
	emptySum   = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

var readableByAll = manifest.Xattr{Name: acl.Access, Value: acl.ACL{
	{Tag: acl.Owner, Rights: 4},
	{Tag: acl.User, Rights: 4, ID: 9},
	{Tag: acl.OwningGroup, Rights: 4},
	{Tag: acl.Mask, Rights: 4},
	{Tag: acl.Other, Rights: 4},
}.Encode()}

// begin starts a restore into a new working directory.
func begin(t *testing.T) *Local {
	t.Chdir(t.TempDir())
	if err := unix.Setxattr(".", "user.a", nil, 0); err != nil {
		t.Skip("the temporary directory has no extended attributes:", err)
	}
	l := &Local{Path: "."}
	t.Cleanup(l.Close)
	_, err := l.Begin(t.Context(), testMarker)
	require.NoError(t, err)
	return l
}

// ownEntry returns an entry of the current user. A regular file is empty.
func ownEntry(path manifest.Text, mode uint32, xattrs ...manifest.Xattr) *manifest.Entry {
	return &manifest.Entry{
		Path: path, Mode: mode, UID: uint32(os.Geteuid()), GID: uint32(os.Getegid()), Mtime: testMtime, Xattrs: xattrs,
		SHA256: emptySum,
	}
}

func restore(ctx context.Context, l *Local, e *manifest.Entry) error {
	if e.IsDir() {
		return combine(l.Mkdir(ctx, e), l.FinishDir(ctx, e))
	}
	return l.Create(ctx, e, strings.NewReader(""))
}

func lstat(t *testing.T, path manifest.Text) (st unix.Stat_t) {
	t.Helper()
	require.NoError(t, unix.Lstat(string(path), &st))
	return st
}

func wantDifference(t *testing.T, err error, prefix string) {
	t.Helper()
	if d, _ := errors.AsType[Difference](err); !strings.HasPrefix(string(d), prefix) {
		t.Errorf("got %v, want the difference %q", err, prefix)
	}
}

// Each kind of inode gets its mode, time and attributes, and a resumed restore keeps it.
func TestLocalKinds(t *testing.T) {
	l := begin(t)
	xattrs := []manifest.Xattr{readableByAll, {Name: "user.a", Value: []byte("a")}}
	if needs.Privileged(t) { // a copy by eggs get takes neither
		xattrs = append(xattrs, manifest.Xattr{Name: "trusted.a"}, manifest.Xattr{Name: "trusted.lov"})
	}
	symlink, fifo := ownEntry("symlink", unix.S_IFLNK|0o777), ownEntry("fifo", unix.S_IFIFO|0o640)
	symlink.Target = "nowhere"
	fifo.Device = 7 // which means nothing
	for _, e := range []*manifest.Entry{
		ownEntry("file", unix.S_IFREG|0o4444, xattrs...), ownEntry("dir", unix.S_IFDIR|0o2755, xattrs...), symlink, fifo,
	} {
		require.NoError(t, restore(t.Context(), l, e))
		if st := lstat(t, e.Path); st.Mode != e.Mode || st.Mtim.Nano() != e.Mtime {
			t.Errorf("%s has the mode %o and the time %v", e.Path, st.Mode, st.Mtim)
		}
		for _, x := range e.Xattrs {
			if _, err := unix.Getxattr(string(e.Path), string(x.Name), nil); err != nil {
				t.Errorf("%s of %s: %v", x.Name, e.Path, err)
			}
		}
		if e.IsDir() {
			continue
		}
		second := ownEntry(e.Path+"2", e.Mode)
		require.NoError(t, l.Link(t.Context(), e, second))
		if !l.Has(t.Context(), e) || lstat(t, second.Path).Ino != lstat(t, e.Path).Ino {
			t.Errorf("%s is incomplete, or not linked", e.Path)
		}
	}
}

// An inode without its owner or its ACL stays private. A resumed restore must report any loss of a file again.
func TestLocalLosses(t *testing.T) {
	for name, x := range map[string]struct {
		kind, wantMode uint32
		foreign        bool
		xattr          manifest.Xattr
		want           string
	}{
		"a file's owner":      {unix.S_IFREG, 0o600, true, readableByAll, "chown: "},
		"a FIFO's owner":      {unix.S_IFIFO, 0o600, true, readableByAll, "chown: "},
		"a directory's owner": {unix.S_IFDIR, 0o700, true, readableByAll, "chown: "},
		"an ACL": {
			unix.S_IFREG, 0o600, false,
			manifest.Xattr{Name: acl.Access, Value: []byte{1}},
			`set the attribute "system.posix_acl_access": `,
		},
		"another attribute": {
			unix.S_IFREG, 0o4444, false,
			manifest.Xattr{Name: "user.a", Value: make([]byte, 65<<10)},
			`set the attribute "user.a": `,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if needs.Privileged(t) {
				require.NoError(t, syscall.Seteuid(1000))
				t.Cleanup(func() { require.NoError(t, syscall.Seteuid(0)) })
			}
			l, e := begin(t), ownEntry("x", x.kind|0o4444, x.xattr)
			if x.foreign {
				e.UID++
			}
			wantDifference(t, restore(t.Context(), l, e), x.want)
			if mode := lstat(t, e.Path).Mode; mode != x.kind|x.wantMode {
				t.Errorf("the mode is %o", mode)
			}
			if l.Has(t.Context(), e) {
				t.Error("it counts as complete")
			}
		})
	}
}

// refusingInode refuses an owner and extended attributes, and ignores the mode and the times.
type refusingInode struct {
	fsnode.Inode
	cause error
}

func (refusingInode) Attrs() *fsnode.Attrs { return &fsnode.Attrs{} }

func (n refusingInode) Chown(context.Context, uint32, uint32) error {
	return fsnode.Refusal{Cause: n.cause}
}

func (n refusingInode) SetXattr(_ context.Context, name string, _ []byte) error {
	return fsnode.Refusal{Cause: n.cause, Xattr: name}
}

func (refusingInode) SetModeAndTimes(context.Context, uint32, time.Time, time.Time) error { return nil }

// A failure of the disk must stop a restore, which can then be continued. A limit of one inode must not, and a time
// that the file system rounds is no problem.
func TestLocalFailures(t *testing.T) {
	xattrs := map[string][]byte{"user.a": nil}
	for _, cause := range []error{unix.EIO, unix.EDQUOT} {
		for _, want := range []*fsnode.Attrs{{UID: 1}, {Xattrs: xattrs}} {
			if err := setAttrs(t.Context(), refusingInode{cause: cause}, want); !errors.Is(err, cause) {
				t.Errorf("got %v, want %v", err, cause)
			}
		}
	}
	full := refusingInode{cause: unix.ENOSPC}
	wantDifference(t, setAttrs(t.Context(), full, &fsnode.Attrs{Xattrs: xattrs}), "set the attribute")
	require.NoError(t, setAttrs(t.Context(), full, &fsnode.Attrs{Mtime: time.Unix(0, testMtime)}))
}

// A file gets its name only with all its content, and only if the name is free. Zeros become holes.
func TestLocalContent(t *testing.T) {
	l, e := begin(t), ownEntry("f", unix.S_IFREG|0o644)
	content := "text" + strings.Repeat("\x00", 16*pieceBytes-4)
	e.Size = int64(len(content))
	damaged := io.MultiReader(strings.NewReader(content), iotest.ErrReader(io.ErrUnexpectedEOF))
	if err := l.Create(t.Context(), e, damaged); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("with damaged content: %v", err)
	}
	require.NoError(t, l.Create(t.Context(), e, strings.NewReader(content)))
	wantDifference(t, l.Create(t.Context(), e, strings.NewReader("other")), "rename: file exists")
	if got, err := os.ReadFile("f"); string(got) != content {
		t.Errorf("it has %d bytes, or others: %v", len(got), err)
	}
	if used := lstat(t, "f").Blocks * 512; used > e.Size/2 {
		t.Errorf("it takes %d bytes", used)
	}
	if drafts, err := os.ReadDir(testMarker); err != nil || len(drafts) > 0 {
		t.Errorf("the marker has %v, %v", drafts, err)
	}
}
