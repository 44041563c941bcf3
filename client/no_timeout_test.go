package client_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// everyDisk returns a fault of all disks.
func everyDisk(set func(d *memcluster.Disk, on bool)) func(*memcluster.World, bool) {
	return func(w *memcluster.World, on bool) {
		for _, d := range w.Disks() {
			set(d, on)
		}
	}
}

// stopNodes returns a fault that stops the nodes from first on. known: the cluster map shows them as down.
func stopNodes(first int, known bool) func(*memcluster.World, bool) {
	return func(w *memcluster.World, on bool) {
		for _, n := range w.Nodes[first:] {
			if n.Declare(!on || !known); on {
				n.Stop()
			} else {
				n.Start()
			}
		}
		if known {
			w.Publish()
		}
	}
}

// TestNoTimeoutOutlivesOutages: an outage of more than 30 s destroyed the files that were being written.
func TestNoTimeoutOutlivesOutages(t *testing.T) {
	needs.Time(t)
	for name, fault := range map[string]func(w *memcluster.World, on bool){
		"all nodes restart":          stopNodes(0, false),
		"only the leader is left":    stopNodes(1, true),
		"only the leader is reached": stopNodes(1, false),
		"all disks hang":             everyDisk((*memcluster.Disk).Stall),
		"the disks open late":        everyDisk(func(d *memcluster.Disk, on bool) { d.Node.Starting(on) }),
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w, other := smallSpans(t, memcluster.Config{Network: inMemory(t), Nodes: 6, Disks: 1})
				leadAll(w, 0)
				want := content(50_000)
				id := put(t, other, eggs.Root, "old", want)
				var log bytes.Buffer
				c := w.ClientWith(client.Options{
					Timeout: client.NoTimeout, Logger: slog.New(slog.NewTextHandler(&log, nil)),
				})
				r, err := c.Open(bg, id)
				must(t, err)
				fault(w, true)
				got, done := make([]byte, len(want)), make(chan error)
				go func() { _, err := r.ReadAt(got, 0); done <- err }()
				go func() { done <- writeFile(c, "new", want) }()
				select {
				case err := <-done:
					t.Fatalf("a call has ended during the outage: %v", err)
				case <-time.After(70 * time.Second):
				}
				stalled := c.Stalled()
				fault(w, false)
				must(t, <-done)
				must(t, <-done)
				e, err := other.Lookup(bg, eggs.Root, "new")
				must(t, err)
				wantContent(t, other, e.Target, want)
				if !bytes.Equal(got, want) || !stalled {
					t.Errorf("the read is correct: %v; stalled during the outage: %v", bytes.Equal(got, want), stalled)
				}
				must(t, c.Close())
				for _, line := range []string{`"waiting for the cluster"`, `"no longer waiting for the cluster"`} {
					if n := strings.Count(log.String(), line); n != 1 || c.Stalled() {
						t.Errorf("%s is logged %d times; still stalled: %v", line, n, c.Stalled())
					}
				}
			})
		})
	}
}

func writeFile(c *client.Client, name string, data []byte) error {
	f, err := c.Create(bg, eggs.Root, name, client.CreateOptions{})
	if err != nil {
		return err
	}
	_, _ = f.Write(data) // Close repeats the error
	_, err = f.Close(bg)
	return err
}

// TestNoTimeoutFailsWhatIsLost: a node that is down is no reason to wait if its disks would not help.
func TestNoTimeoutFailsWhatIsLost(t *testing.T) {
	for name, harm := range map[string]func(*memcluster.World, *client.Client, *memcluster.Disk){
		"broken": func(_ *memcluster.World, _ *client.Client, d *memcluster.Disk) { d.Fail(eggs.E("", eggs.IO, "broken")) },
		"retired": func(w *memcluster.World, c *client.Client, d *memcluster.Disk) {
			w.SetDisk(bg, c, d.ID, "retired")
			d.Node.Stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w, other := smallSpans(t, memcluster.Config{Network: inMemory(t), Nodes: 6, Disks: 1})
				leadAll(w, 0)
				id := put(t, other, eggs.Root, "old", content(50_000))
				w.SetDisk(bg, other, w.Disks()[0].ID, "draining")
				for _, d := range w.Disks()[1:5] {
					harm(w, other, d)
				}
				stopNodes(5, true)(w, true)
				c, begin := w.ClientWith(client.Options{Timeout: client.NoTimeout}), time.Now()
				r, err := c.Open(bg, id)
				must(t, err)
				_, err = r.ReadAt(make([]byte, 50_000), 0)
				wantKind(t, err, eggs.IO)
				wantKind(t, writeFile(c, "new", content(50_000)), eggs.NoSpace)
				if took := time.Since(begin); took > client.DefaultTimeout {
					t.Errorf("the failures took %v", took)
				}
			})
		})
	}
}

// TestNoTimeoutClose: Close gives up changes that it cannot commit.
func TestNoTimeoutClose(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, _ := newCluster(t, memcluster.Config{Network: inMemory(t)})
		c := w.ClientWith(client.Options{Timeout: client.NoTimeout, WriteBehind: true})
		dir := memcluster.Mkdir(t, c, eggs.Root, "d")
		put(t, c, dir, "first", nil)
		w.Hang(wire.MethodShard, 1<<30)
		defer w.Calm()
		put(t, c, dir, "pending", nil)
		wantKind(t, c.Close(), eggs.IO)
	})
}
