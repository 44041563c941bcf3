package transfer

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// TestLocalHoles: a file with holes comes out with holes. Without them a sparse image of a terabyte would fill the
// disk.
func TestLocalHoles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f, err := CreateLocal(name)
	require.NoError(t, err)
	defer f.Drop()
	want := append(make([]byte, 8<<20), "text"...)
	for _, part := range [][]byte{want, make([]byte, 8<<20), {1}, make([]byte, 8<<20)} {
		for piece := range slices.Chunk(part, 1<<20) {
			_, err := f.Write(piece)
			require.NoError(t, err)
		}
	}
	require.NoError(t, f.Finish(0o600, false))
	want = append(append(append(want, make([]byte, 8<<20)...), 1), make([]byte, 8<<20)...)
	got, err := os.ReadFile(name)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%v: %d bytes, want %d, or others", err, len(got), len(want))
	}
	var st unix.Stat_t
	if err := unix.Stat(name, &st); err != nil || st.Blocks*512 > 1<<20 {
		t.Errorf("%v: it takes %d bytes", err, st.Blocks*512)
	}
}

// TestLocalErrors: an error names the file that the user has asked for, not the hidden one that it is until it is
// complete.
func TestLocalErrors(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "no", "f")
	if _, err := CreateLocal(name); err == nil || err.Error() != "open "+name+": no such file or directory" {
		t.Errorf("without a folder: %v", err)
	}
	name = filepath.Join(dir, "f")
	f, err := CreateLocal(name)
	require.NoError(t, err)
	defer f.Drop()
	f.Close()
	if _, err := f.Write([]byte("x")); err == nil || err.Error() != "write "+name+": file already closed" {
		t.Errorf("a write that fails: %v", err)
	}
	f, err = CreateLocal(name)
	require.NoError(t, err)
	defer f.Drop()
	require.NoError(t, os.Mkdir(name, 0o755))
	if err := f.Finish(0o600, false); err == nil || err.Error() != "rename "+name+": file exists" {
		t.Errorf("a directory came to have the name: %v", err)
	}
}
