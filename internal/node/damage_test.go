package node

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// startSurviving starts a cluster of one node, which goes on after a fatal error.
func startSurviving(t *testing.T, data string) *Node {
	n, err := Start(Config{
		Data: data, Network: memnet.New(1).Host("127.0.0.1"), Listen: "127.0.0.1:3447", HTTP: "off", BlockServices: 6,
		Reserve: 1 << 20, Logger: slog.New(slog.DiscardHandler), Process: config.Process{Fatal: func(error) {}},
	})
	require.NoError(t, err)
	t.Cleanup(n.Close)
	return n
}

func startHealthy(t *testing.T, data string) *Node {
	n := startSurviving(t, data)
	wait.NoError(t, "the cluster is healthy", func() error {
		st, err := n.ClusterStatus(t.Context())
		if err == nil && (st.Health != client.Healthy || st.Safety == nil) {
			return fmt.Errorf("%s: %v", st.Health, st.Problems)
		}
		return err
	})
	return n
}

// TestDamageOutlastsRestart: a node that had exited on a corrupt table was healthy after its restart. An I/O error is
// forgotten once the files can be read.
func TestDamageOutlastsRestart(t *testing.T) {
	needs.Time(t)
	data := t.TempDir()
	n := startHealthy(t, data)
	expect := func(after string, want bool) {
		t.Helper()
		n.recheckDamage(t.Context())
		all := n.NodeStatus().Problems
		if slices.ContainsFunc(all, func(p *wire.Problem) bool { return p.Code == "state-damaged" }) != want {
			t.Fatalf("after %s: %v", after, all)
		}
	}
	unreadable := filepath.Join(data, "state", "x.sst")
	require.NoError(t, os.Mkdir(unreadable, 0o700))
	n.fatal(&eggs.Error{Kind: eggs.NoSpace, Err: syscall.ENOSPC})
	expect("a lack of space", false)
	n.fatal(&eggs.Error{Kind: eggs.IO, Err: syscall.EIO})
	expect("an I/O error that lasts", true)
	require.NoError(t, os.Remove(unreadable))
	n.Close()
	n = startHealthy(t, data)

	n.fatal(eggs.E("statestore.Get", eggs.Corrupt, "checksum mismatch"))
	n.fatal(&eggs.Error{Kind: eggs.IO, Err: syscall.EIO})
	n.Close()
	n = startSurviving(t, data)
	expect("corruption and a restart", true)
}

// TestStaleCopies: nothing said that a copy in an object store had stopped 20 days ago.
func TestStaleCopies(t *testing.T) {
	const day, stamp = int64(24 * time.Hour), "-20261201T080000.000000000Z"
	got := staleCopies([]*wire.NamedSnapshot{
		{Name: "rclone-my-data" + stamp, Time: day, Hold: wire.NamedSnapshot_BY_KEY},
		{Name: "rclone-recent" + stamp, Time: 19 * day, Hold: wire.NamedSnapshot_BY_KEY},
		{Name: "rclone-released" + stamp, Time: day},
		{Name: "rclone-by-hand", Time: day, Hold: wire.NamedSnapshot_BY_OPERATOR},
	}, eggs.Time(21*day))
	if len(got) != 1 || !strings.Contains(got[0].What, "job my-data in an object store is 20 days behind") {
		t.Errorf("the warnings are %v", got)
	}
}

// TestMarkerWarnings: incomplete copies and failed verifications never reached the status.
func TestMarkerWarnings(t *testing.T) {
	for name, want := range map[string]string{
		"store-copy-incomplete.j": "store-copy-stale", "store-copy-damaged.j": "verify-failed",
		"store-copy-failing.j": "store-copy-stale",
		"failed-mirror-verify": "verify-failed", "other.j": "",
	} {
		got := ""
		for _, w := range markerWarnings([]*wire.NamedSnapshot{{Name: name}}) {
			got += w.Code
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
