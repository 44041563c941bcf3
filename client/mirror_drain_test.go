package client_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// drainTest has a volume, and a write-behind client on a host of its own with a pending file in it.
type drainTest struct {
	*testing.T
	net         *memnet.Network
	w           *memcluster.World
	admin, wb   *client.Client
	volume, dir eggs.InodeID
	mirror      *wire.Mirror

	mu  sync.Mutex
	log bytes.Buffer // of wb
}

func (x *drainTest) Write(p []byte) (int, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.log.Write(p)
}

func (x *drainTest) logged(text string) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return strings.Contains(x.log.String(), text)
}

func runDrainTest(t *testing.T, test func(x *drainTest)) {
	bubble.Run(t, func(t *testing.T) {
		x := &drainTest{T: t, net: memnet.New(seed.Get(t))}
		x.w = memcluster.New(t, memcluster.Config{Network: x.net.Host("127.0.0.1")})
		x.admin = x.w.Client()
		x.volume = memcluster.MakeVolume(t, x.admin, eggs.Root, "v", nil)
		x.mirror = &wire.Mirror{Volume: uint64(x.volume)}
		x.wb = x.w.ClientWith(client.Options{
			Lease: true, WriteBehind: true, Timeout: client.NoTimeout, Network: x.net.Host("127.0.0.9"),
			Logger: slog.New(slog.NewTextHandler(x, nil)),
		})
		defer x.net.Heal()
		x.dir = mkdir(t, x.wb, x.volume, "d")
		put(t, x.wb, x.dir, "pending", []byte("text"))
		if x.wb.Pending() != 1 {
			t.Fatal("the file is not pending")
		}
		test(x)
	})
}

func (x *drainTest) partition() {
	x.net.Set("127.0.0.9", "127.0.0.1", memnet.Path{Cut: true})
	x.net.Set("127.0.0.1", "127.0.0.9", memnet.Path{Cut: true})
}

func (x *drainTest) wantUnflushed(err error) {
	x.Helper()
	if u, ok := errors.AsType[*mirrors.UnflushedError](err); !ok || len(u.Clients) != 1 {
		x.Fatalf("got %v, want one client that has not responded", err)
	}
}

// wantFollow checks that Follow succeeds, and that the volume has the file.
func (x *drainTest) wantFollow() {
	x.Helper()
	_, err := mirrors.Follow(bg, x.admin, x.mirror)
	must(x, err)
	_, err = x.admin.Lookup(bg, x.dir, "pending")
	must(x, err)
}

// TestFollowWithSilentClient: Follow succeeded although a client had missed the recall, whose files were then refused.
// Here its lease has lapsed and its connection has ended long before. Another volume is not affected.
func TestFollowWithSilentClient(t *testing.T) {
	runDrainTest(t, func(x *drainTest) {
		x.partition()
		other := memcluster.MakeVolume(x, x.admin, eggs.Root, "other", nil)
		_, err := mirrors.Follow(bg, x.admin, &wire.Mirror{Volume: uint64(other)})
		must(x, err)
		time.Sleep(20 * time.Second)
		_, err = mirrors.Follow(bg, x.admin, x.mirror)
		x.wantUnflushed(err)
		mkdir(x.T, x.admin, x.volume, "still writable")
		x.net.Heal()
		x.wantFollow()
		must(x, x.wb.Sync(bg))
	})
}

// TestFollowAfterClientHasExited: a client that has closed keeps its leases and answers no recall, but is no obstacle.
func TestFollowAfterClientHasExited(t *testing.T) {
	runDrainTest(t, func(x *drainTest) {
		must(x, x.wb.Close())
		x.wantFollow()
	})
}

// TestForceFollow: the client is returned. When it continues, it logs and counts its loss, whoever has called Sync.
func TestForceFollow(t *testing.T) {
	runDrainTest(t, func(x *drainTest) {
		x.partition()
		_, skipped, err := mirrors.ForceFollow(bg, x.admin, x.mirror)
		if must(x, err); len(skipped) != 1 {
			x.Fatalf("it has skipped %v", skipped)
		}
		x.net.Heal()
		wantCause(x.T, x.wb.Sync(bg), eggs.IO, wire.IsReplica)
		if n := x.wb.Counters().LostChanges; n != 1 || !x.logged(`is lost" change="create pending"`) {
			x.Errorf("%d changes count as lost, or the log lacks the file", n)
		}
		wait.Until(x, "the log has the path", func() bool { return x.logged("path=/v/d") })
	})
}

// TestInterruptedFollowWithSilentClient: neither finishing nor undoing it refuses the client's changes.
func TestInterruptedFollowWithSilentClient(t *testing.T) {
	runDrainTest(t, func(x *drainTest) {
		x.partition()
		x.w.Refuse(wire.MethodShard, 1, eggs.E("test", eggs.Invalid, ""))
		_, err := mirrors.Follow(bg, x.admin, x.mirror)
		wantCause(x.T, err, eggs.Invalid, "Follow")
		_, err = mirrors.TakeOver(bg, x.admin, x.volume)
		x.wantUnflushed(err)
		must(x, mirrors.CancelFollow(bg, x.admin, x.volume))
		x.net.Heal()
		must(x, x.wb.Sync(bg))
		mkdir(x.T, x.admin, x.volume, "writable")
	})
}

// TestUnflushedNames: the message says where a mount runs, and a client's text cannot control the terminal.
func TestUnflushedNames(t *testing.T) {
	got := mirrors.Unflushed{{MountPoint: []byte("/mnt"), Host: "a\x1b", Pid: 7}, {Program: "0.1"}}.String()
	if !strings.HasPrefix(got, "/mnt on ") || !strings.Contains(got, "(pid 7), an unidentified") ||
		strings.Contains(got, "\x1b") {
		t.Errorf("got %q", got)
	}
}
