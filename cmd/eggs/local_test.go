package main

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/cmd/eggs/internal/commands/admincmd"
	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// copies are the commands that make a file of this machine; of backup it is only the end, since a backup needs real
// nodes.
func copies(t *testing.T, w *memcluster.World) map[string]func(ctx context.Context, to string) error {
	return map[string]func(ctx context.Context, to string) error{
		"get": func(ctx context.Context, to string) error {
			return execute(ctx, []string{"get", "-q", "/f", to, "--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)})
		},
		"backup": func(_ context.Context, to string) error {
			f, err := transfer.CreateLocal(to)
			if err != nil {
				return err
			}
			defer f.Drop()
			if _, err := f.WriteString("text"); err != nil {
				return err
			}
			return f.Finish(admincmd.BackupMode, true)
		},
	}
}

// TestCopyIntoPipe: "eggs get /big /dev/null" leaves /dev/null what it is. A pipe stands for it, since a test that
// fails must not take a device from the machine.
func TestCopyIntoPipe(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	clitest.Write(t, c, eggs.Root, "f", "text")
	for command, make := range copies(t, w) {
		pipe := filepath.Join(t.TempDir(), "pipe")
		require.NoError(t, unix.Mkfifo(pipe, 0o600))
		r, err := os.OpenFile(pipe, os.O_RDWR, 0) // so that nobody waits for the other end
		require.NoError(t, err)
		defer r.Close()
		require.NoError(t, make(t.Context(), pipe))
		if st, err := os.Lstat(pipe); err != nil || st.Mode().Type() != fs.ModeNamedPipe {
			t.Errorf("eggs %s made of a pipe %v, %v", command, st.Mode(), err)
			continue
		}
		if n, err := r.Read([]byte{3: 0}); n != 4 {
			t.Errorf("eggs %s wrote nothing to the pipe: %v", command, err)
		}
	}
}

// TestCopyIsPrivate: a copy may be read by those who may read the file, also where it replaces one that all could read;
// a backup, which has everything's names, by nobody else.
func TestCopyIsPrivate(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	clitest.Write(t, c, eggs.Root, "f", "text")
	a, err := c.Walk(t.Context(), "/f")
	require.NoError(t, err)
	for _, x := range []struct {
		command    string
		mode, want uint32
	}{{"get", 0o600, 0o600}, {"get", 0o4750, 0o750}, {"backup", 0o644, 0o600}} {
		_, err := c.SetAttr(t.Context(), a.ID, client.SetAttr{Mode: &x.mode})
		require.NoError(t, err)
		dir := t.TempDir()
		file, link := filepath.Join(dir, "file"), filepath.Join(dir, "link")
		require.NoError(t, os.WriteFile(file, nil, 0o644))
		require.NoError(t, os.Symlink("file", link))
		require.NoError(t, copies(t, w)[x.command](t.Context(), link))
		if st, err := os.Lstat(file); err != nil || st.Mode() != fs.FileMode(x.want) || st.Size() == 0 {
			t.Errorf("eggs %s of a file of mode %o made one of mode %v, %v", x.command, x.mode, st.Mode(), err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) != 2 {
			t.Errorf("eggs %s left %v, %v", x.command, left, err)
		}
	}
}
