package auth

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// rings are what nodes have while a key is replaced: before, in each phase, and afterwards.
func rings(t *testing.T, k *Key) []*Key {
	t.Helper()
	first, err := k.Rotate()
	require.NoError(t, err)
	return []*Key{k, first, first.In(Signing), first.In(Alone)}
}

// fromBefore shakes hands as a program does that knows no wantsKey.
func fromBefore(t *testing.T, client, server *Key) error {
	t.Helper()
	sc, err := server.ServerTLS(Identity{Node: 1}, "x/1")
	require.NoError(t, err)
	cc, err := client.ClientTLS(Identity{}, "x/1")
	require.NoError(t, err)
	cc.NextProtos = cc.NextProtos[:1]
	_, _, err, err2 := shakeWith(t, cc, sc)
	return errors.Join(err, err2)
}

// TestRotate: nodes in neighboring phases interoperate, and so do holders of the old key until the last one.
func TestRotate(t *testing.T) {
	old := newKey(t)
	all := rings(t, old)
	limited := limitedKey(t, old, Client, "ci")
	later := limitedKey(t, all[2], Client, "later")
	works := func(what string, from, to *Key, want bool) {
		t.Helper()
		if _, _, err, err2 := shake(t, from, Identity{}, to, 1); (errors.Join(err, err2) == nil) != want {
			t.Errorf("%s: %v, %v", what, err, err2)
		}
	}
	for i, k := range all {
		again, err := ParseKey(k.Text())
		if err != nil || !bytes.Equal(again.Text(), k.Text()) {
			t.Errorf("the file of phase %d is read otherwise: %v", i, err)
		}
		for _, other := range all[max(i-1, 0):min(i+2, len(all))] {
			if _, _, err, err2 := shake(t, k, Identity{Node: 7}, other, 1); err != nil || err2 != nil {
				t.Errorf("nodes in neighboring phases, one in %d: %v, %v", i, err, err2)
			}
			if !k.Blocks().CheckRead(BlockCert{Disk: 1}, other.Blocks().ReadMAC(BlockCert{Disk: 1})) {
				t.Errorf("blocks between neighboring phases, one in %d", i)
			}
		}
		good := i < len(all)-1
		works("the old key", old, k, good)
		works("a key of the old one", limited, k, good)
		works("a key that was made meanwhile", later, k, i > 0)
		if err := fromBefore(t, old, k); (err == nil) != good {
			t.Errorf("a program from before, in phase %d: %v", i, err)
		}
		if err := fromBefore(t, all[2], k); (err == nil) != (i > 0) {
			t.Errorf("a program from before with the new file, in phase %d: %v", i, err)
		}
	}
}

// TestReplace: every holder of a key follows its replacement. What was begun with the old key is finished.
func TestReplace(t *testing.T) {
	k := newKey(t)
	all := rings(t, k)
	c := BlockCert{Disk: 1, Block: 2}
	blocks := k.Blocks()
	cookie, proof, read := k.Cookie(5), blocks.WriteProof(c), blocks.ReadMAC(c)
	old, err := ParseKey(k.Text())
	require.NoError(t, err)
	sc, _ := k.ServerTLS(Identity{Node: 1}, "x/1")
	dial := func(from *Key) (err error) {
		cc, _ := from.ClientTLS(Identity{}, "x/1")
		_, _, err, err2 := shakeWith(t, cc, sc)
		return errors.Join(err, err2)
	}
	atServer, _, _, _ := shake(t, old, Identity{}, k, 1)
	for _, next := range all[1:] {
		if err := dial(old); err != nil || !k.Accepts(atServer) {
			t.Errorf("the old key is refused too early: %v", err)
		}
		k.Replace(next)
		if !k.CheckCookie(5, cookie) || !blocks.CheckWriteProof(c, proof) || !blocks.CheckRead(c, read) {
			t.Error("what was begun with the old key is refused")
		}
		if err := dial(k); err != nil {
			t.Errorf("the key itself: %v", err)
		}
	}
	if err := dial(old); !errors.Is(err, eggs.Permission) || k.Accepts(atServer) {
		t.Errorf("the old key is accepted: %v", err)
	}
	k.late.Store(0)
	if blocks.CheckRead(c, read) || !k.CheckCookie(5, cookie) || !blocks.CheckWriteProof(c, proof) {
		t.Error("a certificate for a block outlives its key, or a cookie does not")
	}
}

// TestStep: a node takes the next phase only, and never goes back.
func TestStep(t *testing.T) {
	k := newKey(t)
	a, b := rings(t, k), rings(t, k)
	next := rings(t, a[3])
	for _, row := range []struct {
		name      string
		has, told *Key
		want      *Key // nil: refused
	}{
		{"begins", a[0], a[1], a[1]},
		{"again", a[1], a[1], a[1]},
		{"goes on", a[1], a[2], a[2]},
		{"not back", a[2], a[1], a[2]},
		{"ends", a[2], a[3], a[3]},
		{"ended", a[3], a[1], a[3]},
		{"too early to sign", a[0], a[2], nil},
		{"too early to end", a[1], a[3], nil},
		{"another begins", a[1], b[1], nil},
		{"another goes on", a[2], b[2], nil},
		{"an old file", a[3], b[1], nil},
		{"the next one", a[3], next[1], next[1]},
		{"by hand", k.Ring(newKey(t)), a[1], nil},
		{"a key of others", a[0], rings(t, newKey(t))[1], nil},
	} {
		got, err := row.has.Step(row.told)
		if got != row.want || row.want == nil && !errors.Is(err, eggs.Conflict) {
			t.Errorf("%s: %v", row.name, err)
		}
	}
}

// TestSave replaces a key file as it is: behind its link, with its mode, and with nothing beside it.
func TestSave(t *testing.T) {
	dir := t.TempDir()
	file, link := filepath.Join(dir, "key"), filepath.Join(t.TempDir(), "link")
	k, err := CreateKey(file)
	require.NoError(t, err)
	require.NoError(t, errors.Join(os.Chmod(file, 0o640), os.Symlink(file, link)))
	next := rings(t, k)[1]
	require.NoError(t, next.Save(link))
	got, err := LoadKey(file)
	if err != nil || !bytes.Equal(got.Text(), next.Text()) {
		t.Errorf("read back: %v", err)
	}
	if st, _ := os.Lstat(link); st.Mode()&os.ModeSymlink == 0 {
		t.Error("the link is gone")
	}
	if st, _ := os.Stat(file); st.Mode().Perm() != 0o640 {
		t.Errorf("mode %v", st.Mode())
	}
	if all, _ := os.ReadDir(dir); len(all) != 1 {
		t.Errorf("left beside it: %v", all)
	}
	missing := filepath.Join(dir, "missing")
	if err := next.Save(missing); !errors.Is(err, eggs.IO) || !strings.Contains(err.Error(), missing) {
		t.Errorf("a file that is not there: %v", err)
	}
}

// A node's user may write its key in /etc/eggsfs, and not the directory.
func TestSaveInReadOnlyDirectory(t *testing.T) {
	dir, err := os.MkdirTemp("/var/tmp", "eggs-key-") // t.TempDir is below a directory that others can't enter
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "key")
	old := fixed(t, 1)
	next, err := old.Rotate()
	require.NoError(t, err)
	require.NoError(t, errors.Join(old.Create(path), os.Chmod(dir, 0o555)))
	defer os.Chmod(dir, 0o755)
	if os.Geteuid() == 0 { // root may write everywhere: be another user for a while
		const user = 65534
		require.NoError(t, os.Chown(path, user, user))
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		become := func(user uintptr) { syscall.RawSyscall(syscall.SYS_SETFSUID, user, 0, 0) } // this thread only
		become(user)
		defer become(0)
	}
	for _, k := range []*Key{next, next.In(Signing), next.In(Alone), old} {
		require.NoError(t, k.Save(path))
		got, err := LoadKey(path)
		if err != nil || !bytes.Equal(got.Text(), k.Text()) {
			t.Errorf("read back: %v", err)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("%d files, %v", len(files), err)
	}
}
