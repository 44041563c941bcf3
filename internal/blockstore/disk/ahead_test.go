package disk

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// Cached tells a page that was just written from a hole that was never read.
func TestCached(t *testing.T) {
	dir, err := Open(Options{Path: t.TempDir()})
	require.NoError(t, err)
	defer dir.Close()
	file, err := dir.OpenFile("f", os.O_RDWR|os.O_CREATE)
	require.NoError(t, err)
	defer file.Close()
	const page = 4 << 20 / eggs.PageSize // a boundary of the kernel's largest pages
	_, err = file.WriteAt(make([]byte, eggs.PageSize), page*eggs.PageSize)
	require.NoError(t, err)
	if got := dir.Cached(file, page-1, page+1); !slices.Equal(got, []bool{false, true}) {
		t.Errorf("a hole and a written page: %v", got)
	}
}

// The pieces of a sweep fit the device, also on a partition. The kernel silently cuts larger advice.
func TestAdviceLimit(t *testing.T) {
	for _, c := range []struct {
		sectors, ahead string
		want           int64
	}{
		{"128", "128", 128 << 10},
		{"512", "128", 512 << 10},
		{"128", "256", 256 << 10},
		{"64", "0", 64 << 10},
		{"32767", "128", maxAdvice},
		{"", "", defaultAdvice},
	} {
		root := t.TempDir()
		for _, dir := range []string{"sda/queue", "sda/sda1"} {
			require.NoError(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
		}
		require.NoError(t, os.WriteFile(root+"/sda/queue/max_sectors_kb", []byte(c.sectors+"\n"), 0o644))
		require.NoError(t, os.WriteFile(root+"/sda/queue/read_ahead_kb", []byte(c.ahead+"\n"), 0o644))
		require.NoError(t, os.Symlink("sda/sda1", root+"/8:1"))
		for _, device := range []string{"sda", "8:1"} {
			if got := adviceLimit(filepath.Join(root, device)); got != c.want {
				t.Errorf("%s with %+v: %d", device, c, got)
			}
		}
	}
}

// An update of the access time in mmap(2) once froze a whole node behind one hanging disk.
func TestCachedKeepsAccessTime(t *testing.T) {
	f, err := Open(Options{Path: t.TempDir()})
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, os.Chtimes(f.at(identityName), time.Unix(1, 0), time.Now()))
	file, err := f.OpenFile(identityName, os.O_RDONLY)
	require.NoError(t, err)
	defer file.Close()
	f.Cached(file, 0, 1)
	var st unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &st); err != nil || st.Atim.Sec != 1 {
		t.Errorf("the access time is %v: %v", st.Atim, err)
	}
}
