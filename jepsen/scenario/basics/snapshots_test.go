package basics

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// TestSnapshots restores changed files and a removed tree with each method in docs/guide/undelete.md. Other tests do so
// within one process; here times, names and bytes pass through the kernel and the binaries. Each method must restore
// exactly the tree of that time, not a newer one.
func TestSnapshots(t *testing.T) {
	t.Parallel()
	c := scenario.Start(t, 1)
	mnt, src := scenario.Mount(t, c), t.TempDir()
	scenario.Sh(t, `mkdir -p %[1]s/sub/deep; echo inline >%[1]s/small; : >%[1]s/empty; ln -s small %[1]s/link
		head -c 12000000 /dev/urandom >%[1]s/big; head -c 300000 /dev/urandom >%[1]s/sub/deep/blocks
		cp -a %[1]s %[2]s/tree; sleep 0.01`, src, mnt)
	at := time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
	scenario.Sh(t, `sleep 0.01; cd %s/tree; echo second >small; head -c 1000000 /dev/urandom >new; mv new big
		rm empty; mkdir empty; rm sub/deep/blocks; echo other >sub/deep/blocks; echo late >sub/late`, mnt)
	live := mnt + "/tree/.snapshot/" + at
	same(t, src, live)
	if got := scenario.Sh(t, "ls -A %s/tree", mnt); got != "big\nempty\nlink\nsmall\nsub" {
		t.Errorf("a listing shows\n%s", got)
	}
	scenario.Sh(t, "rm -r %s/tree", mnt)

	same(t, src, mnt+"/.snapshot/"+at+"/tree")
	then, err := c.Mount("--snapshot", at)
	require.NoError(t, err)
	same(t, src, then.Dir+"/tree")
	then.Close()

	// --at accepts the start time of a version, as eggs snapshots prints it.
	lines := strings.Split(scenario.Run(t, c, "snapshots", "/tree/small"), "\n")
	if len(lines) != 4 || !strings.HasPrefix(lines[1], "replaced") || !strings.HasPrefix(lines[2], "deleted") {
		t.Fatalf("eggs snapshots says\n%s", strings.Join(lines, "\n"))
	}
	for i, want := range []string{"inline\n", "second\n"} {
		since := strings.Fields(lines[i+1])[3]
		if got := scenario.Run(t, c, "cat", "--at", since, "/tree/small"); got != want {
			t.Errorf("version %d, since %s, is %q, want %q", i, since, got, want)
		}
	}

	undelete := []string{"undelete", "-r", "--at", at, "/tree"}
	would := scenario.Run(t, c, append(undelete, "--dry-run")...)
	if _, err := os.Lstat(mnt + "/tree"); !os.IsNotExist(err) {
		t.Fatalf("after a dry run the tree is there: %v", err)
	}
	scenario.Run(t, c, "undelete", "--at", at, "/tree/sub/deep/blocks")
	scenario.Sh(t, "cmp %s/sub/deep/blocks %s/tree/sub/deep/blocks; test ! -e %[2]s/tree/big", src, mnt)
	scenario.Sh(t, "rm -r %s/tree", mnt)
	back := scenario.Run(t, c, undelete...)
	restored, announced := slices.Sorted(strings.Lines(back)), slices.Sorted(strings.Lines(would)) // in any order
	if !slices.Equal(restored, announced) || len(restored) != 8 {
		t.Errorf("came back:\n%sthe dry run had said:\n%s", back, would)
	}
	same(t, src, mnt+"/tree")
	scenario.NothingIsLeft(t, c, mnt)
}
