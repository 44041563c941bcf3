package filecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"syscall"
	"testing"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// A probe would make the mounts of other tests busy when they are unmounted.
func init() { cli.MountTable = os.DevNull }

// TestInterruptedCopy: a copy that is interrupted leaves whole files only, and the next one adds the others.
func TestInterruptedCopy(t *testing.T) {
	c, o, src := memcluster.New(t, memcluster.Config{}).Client(), &cli.Options{Quiet: true}, t.TempDir()
	for i := range 200 {
		require.NoError(t, os.WriteFile(filepath.Join(src, fmt.Sprint(i)), make([]byte, 20<<10), 0o644))
	}
	require.NoError(t, eggsfs.New(c).Mkdir("d", 0o755))
	dir, err := c.Walk(t.Context(), "/d")
	require.NoError(t, err)
	there := func() int {
		items, err := readItems(t.Context(), c, dir.ID, true)
		require.NoError(t, err)
		for _, i := range items {
			if i.Size != 20<<10 {
				t.Fatalf("half a file: %v", i)
			}
		}
		return len(items)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- putAll(ctx, o, c, []string{src + "/."}, "/d", false, copyFlags{recursive: true}) }()
	for there() == 0 && len(done) == 0 { // each call waits for the cluster's answer
	}
	cancel()
	if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	there()
	if err := putAll(t.Context(), o, c, []string{src + "/."}, "/d", false, copyFlags{recursive: true}); err != nil || there() != 200 {
		t.Errorf("the next copy: %v; %d files", err, there())
	}
	out := clitest.CaptureOutput(t, func() {
		flags := copyFlags{recursive: true, exclude: []string{"*.o", "a/x"}}
		sayHowToResume(&cli.Options{}, "put", flags, []string{"a"}, "/b", false)
	})
	if !strings.Contains(out, "eggs put -r --exclude '*.o' --exclude a/x --exclude /x a/. /b") {
		t.Errorf("the command to resume: %s", out)
	}
}

func TestLsShowsSpecialFiles(t *testing.T) {
	a := client.Attr{Mode: 0o640, Special: eggs.Special{Type: eggs.TypeFIFO}}
	if got := modeString(itemOf("pipe", a)); got != "prw-r-----" {
		t.Errorf("the mode of a FIFO is %s", got)
	}
}

// readItems returns the entries of a directory, sorted by name.
func readItems(ctx context.Context, c client.API, dir eggs.InodeID, attrs bool) ([]item, error) {
	items := []item{}
	for entries, err := range client.EntryPages(ctx, c, dir, 5000, attrs) {
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			items = append(items, itemOf(e.Name, *cmp.Or(e.Attr, &client.Attr{ID: e.Target})))
		}
	}
	sort.Slice(items, func(i, j int) bool { return items[i].Name < items[j].Name })
	return items, nil
}

// TestPutInterrupted: Ctrl-C ends "eggs put PIPE /x" also while nobody writes to the pipe.
func TestPutInterrupted(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, _, err := openLocal(ctx, pipe); !errors.Is(err, context.Canceled) {
		t.Fatalf("open: %v", err)
	}
	w, err := os.OpenFile(pipe, os.O_RDWR, 0) // lets go whoever waits
	require.NoError(t, err)
	defer w.Close()
	f, size, _, err := openLocal(t.Context(), pipe)
	if err != nil || size != -1 {
		t.Fatalf("a pipe with a writer: size %d, %v", size, err)
	}
	defer f.Close()
	ctx, cancel = context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := (&interruptible{ctx, f}).Read(make([]byte, 1))
		done <- err
	}()
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Fatalf("read: %v", err)
	}
}
