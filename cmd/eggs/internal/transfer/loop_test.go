package transfer

import (
	"io/fs"
	"os"
	"syscall"
	"testing"
	"testing/fstest"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestDestinations: a local directory is one of the cluster only if it is on a mount and has the number that mounts
// show. Those numbers are small, so a directory of a local disk can have one by chance, and must still be copied.
func TestDestinations(t *testing.T) {
	const mount, disk = 50, 51
	id := eggs.MakeInodeID(eggs.KindDirectory, 1000)
	for _, x := range []struct {
		say         string
		device, ino uint64
		same        bool
	}{
		{"on a mount", mount, id.Ino(), true},
		{"another directory of a mount", mount, id.Ino() + 4, false},
		{"the same number on a local disk", disk, id.Ino(), false},
	} {
		local, err := fstest.MapFS{"d": {Mode: fs.ModeDir, Sys: &syscall.Stat_t{Dev: x.device, Ino: x.ino}}}.Stat("d")
		require.NoError(t, err)
		isMount := func(device uint64) bool { return device == mount }
		put, get := destinations{isMount: isMount}, destinations{isMount: isMount}
		put.add(id)
		get.addLocal(local)
		if put.hasLocal(local) != x.same || get.has(id) != x.same {
			t.Errorf("%s: put %v, get %v, want %v", x.say, put.hasLocal(local), get.has(id), x.same)
		}
	}
	info, err := os.Stat(t.TempDir())
	require.NoError(t, err)
	if isEggsMount(info.Sys().(*syscall.Stat_t).Dev) {
		t.Error("the temporary directory counts as a mount")
	}
}
