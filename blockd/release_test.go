package blockd

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// isOpen reports whether the process has a descriptor of dir, or of a file in it.
func isOpen(dir string) bool {
	links, _ := filepath.Glob("/proc/self/fd/*")
	return slices.ContainsFunc(links, func(link string) bool {
		target, _ := os.Readlink(link)
		return strings.HasPrefix(target+"/", dir+"/")
	})
}

// TestFailedDiskReturns: a disk that had failed stayed open, so it could neither be unmounted nor be served again.
func TestFailedDiskReturns(t *testing.T) {
	r := newRig(t, 1)
	id, path := r.disk(0).id, r.config.Disks[0].Path
	require.NoError(t, r.dial().put(id, 1, pattern(1, pageSize)))
	for _, returnsAt := range []string{path, path + ".other"} {
		require.NoError(t, os.Rename(path, path+".away"))
		wait.Until(t, "the disk is closed", func() bool { return r.status(0).Error != "" && !isOpen(path+".away") })
		if got := r.server.Unopened(); !slices.Equal(got, []string{path}) {
			t.Fatalf("unopened: %q", got)
		}
		require.NoError(t, os.Rename(path+".away", returnsAt))
		_, err := r.server.Attach(DiskConfig{Path: returnsAt, Want: id})
		require.NoError(t, err)
		_, _, err = r.dial().get(id, 1, pageSize, 0, pageSize)
		require.NoError(t, err)
		if st := r.server.Stats(); len(st) != 1 || st[0].BytesIn != pageSize {
			t.Errorf("the counters must continue: %+v", st)
		}
	}
}

// TestReleaseAwaitsRequests: a request must not meet a closed descriptor, whose number another disk may have by then.
func TestReleaseAwaitsRequests(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var delay atomic.Int64
		r := newBubbleRig(t, 1, inFiles, delays(&delay, "open"))
		id, path, p := r.disk(0).id, r.config.Disks[0].Path, r.dial()
		require.NoError(t, p.put(id, 1, pattern(1, pageSize)))
		time.Sleep(time.Second)
		delay.Store(int64(2 * time.Second))
		time.AfterFunc(time.Second, func() { r.server.Release(func(eggs.DiskID) bool { return true }) })
		_, _, err := p.get(id, 1, pageSize, 0, pageSize)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		if isOpen(path) || len(r.server.Disks()) > 0 {
			t.Errorf("open: %v, listed: %v", isOpen(path), r.server.Disks())
		}
		if err := p.put(id, 2, pattern(2, pageSize)); !errors.Is(err, eggs.BadDisk) {
			t.Errorf("put to a released disk: %v", err)
		}
	})
}
