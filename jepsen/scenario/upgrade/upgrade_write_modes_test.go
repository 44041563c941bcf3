//go:build upgrade

package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

const (
	changeableDir = "/changeable"
	joinedDir     = "/joined"
	behindDir     = "/write-behind"
)

// writeModes is the part of an upgrade that uses changeable files, joined files, directories in byte order, keys with a
// role, and write-behind. Its first data is stored by released nodes only.
type writeModes struct {
	*upgrade
	behind  string // a released mount with --write-behind and a client key
	keys    string // the folder of the key files
	library *client.Client
	joined  eggs.InodeID // joinedDir
	names   []string     // in joinedDir
	random  *rand.ChaCha8
	files   map[string][]byte // the expected content, by path
	log     *os.File          // open on the released mount during the whole upgrade
}

func startWriteModes(u *upgrade) *writeModes {
	t := u.t
	t.Helper()
	p := &writeModes{
		upgrade: u, keys: t.TempDir(), library: scenario.Library(t, u.c), random: rand.NewChaCha8([32]byte{}),
		files: map[string][]byte{},
	}
	scenario.Run(t, u.c, "mkdir", changeableDir, joinedDir, behindDir)
	scenario.Run(t, u.c, "policy", "set", changeableDir, "files=changeable")
	for name, role := range map[string]string{"mount": "client", "reader": "reader", "revoked": "client"} {
		scenario.Run(t, u.c, "key", "make", "--role", role, name, "-o", filepath.Join(p.keys, name))
	}
	scenario.Run(t, u.c, "key", "revoke", "revoked")
	m, err := u.c.Mount("--write-behind", "--key-file", filepath.Join(p.keys, "mount"))
	require.NoError(t, err)
	p.behind = m.Dir
	dir, err := p.library.Walk(t.Context(), joinedDir)
	require.NoError(t, err)
	p.joined = dir.ID

	p.create(u.old, changeableDir+"/inline", 100)
	p.create(u.old, changeableDir+"/blocks", 3<<20)
	p.create(u.old, changeableDir+"/log", 10)
	// A file that only released binaries have changed and removed; end restores it.
	require.NoError(t, os.WriteFile(u.old+changeableDir+"/removed", []byte("first\n"), 0o644))
	scenario.Sh(t, "cd '%s'; echo second >>removed; rm removed", u.old+changeableDir)
	p.log, err = os.OpenFile(u.old+changeableDir+"/log", os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	t.Cleanup(func() { p.log.Close() }) // before the mounts are closed
	return p
}

func (p *writeModes) bytes(size int) []byte {
	data := make([]byte, size)
	_, _ = p.random.Read(data)
	return data
}

func (p *writeModes) create(mount, path string, size int) {
	p.t.Helper()
	p.files[path] = p.bytes(size)
	require.NoError(p.t, os.WriteFile(mount+path, p.files[path], 0o644))
}

// step uses each feature, and then reads all that was written so far through every mount.
func (p *writeModes) step(name string) {
	t := p.t
	t.Helper()
	mounts := []string{p.old, p.now, p.behind}
	for _, mount := range mounts {
		p.change(mount, changeableDir+"/inline")
		p.change(mount, changeableDir+"/blocks")
	}
	_, err := p.log.WriteString(name)
	require.NoError(t, err)
	require.NoError(t, p.log.Sync())
	p.files[changeableDir+"/log"] = append(p.files[changeableDir+"/log"], name...)

	for i := range 20 {
		p.create(p.behind, fmt.Sprintf("%s/%s %d", behindDir, name, i), 100*i)
	}
	scenario.Run(t, p.c, "sync", p.behind)
	p.join(name)
	p.checkKeys()

	for path, want := range p.files {
		for _, mount := range mounts {
			if got, err := os.ReadFile(mount + path); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("%s: %s differs: %d bytes, want %d (%v)", name, mount+path, len(got), len(want), err)
			}
		}
	}
}

// change overwrites a part of a changeable file, and appends to it.
func (p *writeModes) change(mount, path string) {
	t := p.t
	t.Helper()
	f, err := os.OpenFile(mount+path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	want, data := p.files[path], p.bytes(16)
	for _, offset := range []int{len(want) / 2, len(want)} {
		_, err := f.WriteAt(data, int64(offset))
		require.NoError(t, err)
	}
	require.NoError(t, f.Close())
	copy(want[len(want)/2:], data)
	p.files[path] = append(want, data...)
}

// join makes a file of two parts and lists its directory in byte order, as the gateway for S3 does.
func (p *writeModes) join(name string) {
	t, ctx := p.t, p.t.Context()
	t.Helper()
	var parts []client.Part
	var whole []byte
	for i, size := range []int{5 << 20, 1000} {
		part, data := fmt.Sprint("part", i), p.bytes(size)
		require.NoError(t, os.WriteFile(filepath.Join(p.old, joinedDir, part), data, 0o644))
		e, err := p.library.Lookup(ctx, p.joined, part)
		require.NoError(t, err)
		parts = append(parts, client.Part{Name: part, ID: e.Target, Size: int64(size)})
		whole = append(whole, data...)
	}
	_, err := p.library.Join(ctx, p.joined, name, parts, client.JoinOptions{
		Mode: 0o644,
	})
	require.NoError(t, err)
	p.files[joinedDir+"/"+name] = whole
	p.names = append(p.names, name)
	slices.Sort(p.names)

	entries, _, err := p.library.ReadDirByName(ctx, p.joined, "", 100)
	require.NoError(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name)
	}
	if !slices.Equal(got, p.names) {
		t.Fatalf("%s: %s lists %q, want %q", name, joinedDir, got, p.names)
	}
}

// checkKeys verifies that the keys which the release made or revoked keep their permissions.
func (p *writeModes) checkKeys() {
	p.t.Helper()
	for _, x := range []struct {
		key, line string
		allowed   bool
	}{
		{"reader", "ls /", true},
		{"reader", "mkdir /refused", false},
		{"mount", "cluster set replicas=3", false},
		{"revoked", "ls /", false},
	} {
		for _, bin := range []string{p.oldBin, scenario.Binaries()} {
			args := append(strings.Fields(x.line), "--key-file", filepath.Join(p.keys, x.key))
			_, err := p.c.EggsOf(p.t.Context(), bin, args...)
			var exit *exec.ExitError
			refused := errors.As(err, &exit) && exit.ExitCode() == 5 // permission
			if x.allowed && err != nil || !x.allowed && !refused {
				p.t.Errorf("%s/eggs %s with the key %q: %v; allowed: %t", bin, x.line, x.key, err, x.allowed)
			}
		}
	}
}

// end closes the log, and restores a file that was changed and removed before the upgrade.
func (p *writeModes) end() {
	t := p.t
	t.Helper()
	require.NoError(t, p.log.Close())
	scenario.Run(t, p.c, "undelete", changeableDir+"/removed")
	const want = "first\nsecond\n"
	if got, err := os.ReadFile(p.now + changeableDir + "/removed"); err != nil || string(got) != want {
		t.Errorf("the restored file has %q, want %q (%v)", got, want, err)
	}
}
