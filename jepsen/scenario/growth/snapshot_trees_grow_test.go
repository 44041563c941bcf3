//go:build grow

package growth

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// fillTree creates a directory with small files, perDir in each of its subdirectories.
func fillTree(t *testing.T, c *cluster.Cluster, name string, files, perDir int) {
	ctx, o := t.Context(), client.CreateOptions{Mode: 0o755, Unregistered: true}
	l, err := client.Open(ctx, client.Config{
		Addrs: c.Addrs(), KeyFile: c.Key(), Timeout: wait.Limit, WriteBehind: true,
	})
	require.NoError(t, err)
	defer l.Close()
	root, err := l.Mkdir(ctx, eggs.Root, name, o)
	require.NoError(t, err)
	var group errgroup.Group
	group.SetLimit(4)
	for first := 0; first < files; first += perDir {
		group.Go(func() error {
			dir, err := l.Mkdir(ctx, root.ID, fmt.Sprint("dir", first), o)
			for i := first; i < min(first+perDir, files) && err == nil; i++ {
				var w client.Writer
				if w, err = l.Create(ctx, dir.ID, fmt.Sprint("file", i), o); err == nil {
					fmt.Fprint(w, "content of file ", i) // Close returns the error
					_, err = w.Close(ctx)
				}
			}
			return err
		})
	}
	require.NoError(t, group.Wait())
	require.NoError(t, l.Sync(ctx))
}

// measureEggs runs eggs under time(1): the rusage of a direct child would include the peak memory of this process.
func measureEggs(t *testing.T, c *cluster.Cluster, line string) (out []byte, peakMiB int) {
	args := append([]string{"-f", "\n%M", filepath.Join(scenario.Binaries(), "eggs")}, c.ClientFlags()...)
	cmd := exec.CommandContext(t.Context(), "/usr/bin/time", append(args, strings.Fields(line)...)...)
	var messages bytes.Buffer
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("eggs %s: %v: %s", line, err, &messages)
	}
	words := strings.Fields(messages.String())
	kib, err := strconv.Atoi(words[len(words)-1])
	require.NoError(t, err)
	return out, kib >> 10
}

// TestMeasureSnapshotTrees: diff and restore of a snapshot of FILES (1,000,000) files, PER_DIR (1,000) in each directory,
// are complete within their memory limit. All directories are renamed, so that diff pairs every file.
func TestMeasureSnapshotTrees(t *testing.T) {
	const limitMiB = 256
	files, perDir := setting(t, "FILES", 1_000_000), setting(t, "PER_DIR", 1000)
	c := scenario.Start(t, 3)
	fillTree(t, c, "large", files, perDir)
	scenario.Run(t, c, "snapshot", "make", "/large", "s0")

	report := func(what, line string) []byte {
		out, peakMiB := measureEggs(t, c, line)
		if peakMiB > limitMiB {
			t.Errorf("%s has taken %d MiB, more than %d", what, peakMiB, limitMiB)
		}
		return out
	}
	if out := report("diff without changes", "snapshot diff /large s0"); len(out) > 0 {
		t.Errorf("it lists %.200s", out)
	}
	l := scenario.Library(t, c)
	root, err := l.Walk(t.Context(), "/large")
	require.NoError(t, err)
	for first := 0; first < files; first += perDir {
		from, to := fmt.Sprint("dir", first), fmt.Sprint("new", first)
		require.NoError(t, l.Rename(t.Context(), root.ID, from, root.ID, to, true))
	}
	if n := bytes.Count(report("diff of renamed files", "snapshot diff -0 /large s0"), []byte{0}); n != 2*files {
		t.Errorf("it lists %d paths, want %d", n, 2*files)
	}
	out := report("restore", "snapshot restore -o json --to /restored /large s0")
	if want := fmt.Sprintf(`"created": %d,`, files+(files+perDir-1)/perDir+1); !bytes.Contains(out, []byte(want)) {
		t.Errorf("it prints %s, want %s", out, want)
	}
}
