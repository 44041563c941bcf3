package mountpath

import (
	"os"
	"path"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestLocate: the path in the cluster follows from the mount that is visible. The symlinks named trap would change
// the result if Locate looked into a file system that can hang.
func TestLocate(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	require.NoError(t, os.Mkdir("m", 0o700))
	require.NoError(t, os.Mkdir("nfs", 0o700))
	for name, target := range map[string]string{
		"near": "m/a", "far": dir + "/sub", "loop": "loop", "m/trap": "/", "nfs/trap": "../m",
	} {
		require.NoError(t, os.Symlink(target, name))
	}
	table := Table{
		{ID: 1, Parent: 1, Mountpoint: "/", FSType: "ext4"},
		{ID: 2, Parent: 1, Mountpoint: dir + "/m", FSType: fsType, Source: "a,b", Root: "/"},
		{ID: 3, Parent: 1, Mountpoint: dir + "/sub", FSType: fsType, Source: "a/home", Root: "/"},
		{ID: 4, Parent: 1, Mountpoint: dir + "/bind", FSType: fsType, Source: "a/home", Root: "/ann//deleted"},
		{ID: 5, Parent: 2, Mountpoint: dir + "/m/tmp", FSType: "tmpfs"},
		{ID: 6, Parent: 1, Mountpoint: dir + "/nfs/hidden", FSType: fsType, Source: "a", Root: "/"},
		{ID: 7, Parent: 1, Mountpoint: dir + "/nfs", FSType: "nfs"},
		{ID: 8, Parent: 9, Mountpoint: dir + "/auto", FSType: fsType, Source: "c", Root: "/"},
		{ID: 9, Parent: 1, Mountpoint: dir + "/auto", FSType: "autofs"},
	}
	for p, want := range map[string]string{
		"m": "a,b/", "m//x/./y/": "a,b/x/y", "m2/x": "", "m/..": "", "m/../sub/x": "a/home/x",
		"bind/x": "a/home/ann/x", "m/tmp/x": "", "nfs/hidden/x": "", "auto/x": "c/x",
		"near/x": "a,b/a/x", "near/../x": "a,b/x", "far/x": "a/home/x", "loop/x": "",
		"m/trap/x": "a,b/trap/x", "nfs/trap/x": "",
	} {
		for _, p := range []string{p, dir + "/" + p} {
			at, ok := table.Locate(p)
			if got := at.Addresses + path.Join(at.Base, at.Below); got != want || ok != (want != "") {
				t.Errorf("%s is %q, want %q", p, got, want)
			}
		}
	}
}
